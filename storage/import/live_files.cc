#include "storage/import/live_files.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "storage/base/runbook.h"
#include "storage/folder/layout.h"
#include "storage/folder/manifest.h"

namespace skein::storage {
namespace {

// The kernel refuses a read lease on such a file. Network file systems also refuse leases for other reasons.
bool IsOpenForWriting(const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return false;
  const absl::Cleanup ends_lease = [fd] { close(fd); };
  struct statfs system {};
  if (fstatfs(fd, &system) != 0) return false;
  const auto type = static_cast<uint32_t>(system.f_type);
  if (type == NFS_SUPER_MAGIC || type == CIFS_SUPER_MAGIC || type == SMB2_SUPER_MAGIC) return false;
  // Root in a container lacks CAP_LEASE, but may act as the file's owner. This affects only the calling thread.
  struct stat file {};
  const int previous = setfsuid(fstat(fd, &file) == 0 && geteuid() == 0 ? file.st_uid : geteuid());
  const absl::Cleanup restores_user = [previous] { setfsuid(static_cast<uid_t>(previous)); };
  // A writer that arrives during the lease causes a signal. Unlike SIGIO, SIGURG is ignored by default.
  return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
}

}  // namespace

absl::Status CheckNoLiveRedisLog(const DataSetOptions& options) {
  const std::string folder = AppendDir(options);
  std::vector<std::string> files;
  for (const std::string& name : FileSystemOf(options)->List(folder).value_or(std::vector<std::string>())) {
    if (name == kManifestName) return absl::OkStatus();  // This AOF is a node's, and has a lock.
    files.push_back(JoinPath(folder, name));
  }
  if (!options.append_file.empty()) files.push_back(JoinPath(options.dir, options.append_file));
  for (const std::string& file : files) {
    if (!IsOpenForWriting(file)) continue;
    return absl::FailedPreconditionError(
        file + ": is open for writing in another process; stop that server, or choose another dir" +
        SeeRunbook("folder-in-use"));
  }
  return absl::OkStatus();
}

}  // namespace skein::storage
