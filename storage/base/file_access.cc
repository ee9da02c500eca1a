#include "storage/base/file_access.h"

#include <sys/stat.h>
#include <unistd.h>

#include <atomic>

#include "glog/logging.h"
#include "storage/base/file.h"

namespace skein::storage {
namespace {

std::atomic<bool> inherits_folder_owners = false;

}  // namespace

void InheritFolderOwners() { inherits_folder_owners = geteuid() == 0; }

void SetOwnerOfNewPath(const std::string& path) {
  struct stat folder {};
  if (!inherits_folder_owners || stat(DirName(path).c_str(), &folder) != 0 || folder.st_uid == 0) return;
  if (lchown(path.c_str(), folder.st_uid, folder.st_gid) != 0) {
    PLOG(WARNING) << "cannot give " << path << " to the owner of its folder";
  }
}

}  // namespace skein::storage
