#include "storage/import/live_files.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "storage/base/runbook.h"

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
  // A writer that arrives during the lease causes a signal. Unlike SIGIO, SIGURG is ignored by default.
  return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
}

}  // namespace

absl::Status CheckNotBeingWritten(FileSystem* fs, const std::string& path) {
  std::vector<std::string> files = {path};
  for (const std::string& name : fs->List(path).value_or(std::vector<std::string>())) {
    files.push_back(JoinPath(path, name));
  }
  for (const std::string& file : files) {
    if (!IsOpenForWriting(file)) continue;
    return absl::FailedPreconditionError(
        file + ": is open for writing in another process; stop that server, or choose another dir" +
        SeeRunbook("folder-in-use"));
  }
  return absl::OkStatus();
}

}  // namespace skein::storage
