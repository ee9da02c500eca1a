#include "node/log/log_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "node/config/text.h"

namespace skein::node {
namespace {

// These may name a socket, or belong to another user: what cannot be opened is there as a descriptor all the same.
int OpenStandard(const std::string& path) {
  if (path == "/dev/stdout") return fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
  if (path == "/dev/stderr") return fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
  return -1;
}

}  // namespace

absl::StatusOr<std::unique_ptr<LogFile>> LogFile::Open(std::string path) {
  std::unique_ptr<LogFile> file(new LogFile(std::move(path)));
  file->fd_ = OpenStandard(file->path_);
  if (file->fd_ >= 0 ? dup2(file->fd_, STDERR_FILENO) < 0 : !file->Reopen()) {
    return absl::FailedPreconditionError(strerror(errno));
  }
  return file;
}

LogFile::~LogFile() { close(fd_); }

bool LogFile::Reopen() {
  const int fd = open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
  if (fd < 0) return false;
  struct stat info;
  if (fstat(fd, &info) != 0 || dup2(fd, STDERR_FILENO) < 0) {
    const int why = errno;
    close(fd);
    errno = why;
    return false;
  }
  if (fd_ >= 0) close(fd_);
  fd_ = fd;
  device_ = info.st_dev;
  inode_ = info.st_ino;
  return true;
}

bool LogFile::Moved() const {
  if (inode_ == 0) return false;  // a standard stream
  struct stat info;
  return stat(path_.c_str(), &info) != 0 || info.st_dev != device_ || info.st_ino != inode_;
}

bool LogFile::Append(std::string_view text) {
  while (!text.empty()) {
    const ssize_t n = write(fd_, text.data(), text.size());
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return false;
    text.remove_prefix(static_cast<size_t>(n));
  }
  return true;
}

void LogFile::Write(std::string_view message, absl::FunctionRef<std::string(std::string_view)> format) {
  const int caller_errno = errno;  // LOG may stand between a failure and the question why
  if (Moved()) Reopen();
  if (lost_ != 0 && Append(format(Cat("(", lost_, " lines could not be written here: ", strerror(lost_why_), ")")))) {
    lost_ = 0;
  }
  if (!Append(format(message))) {
    ++lost_;
    lost_why_ = errno;
  }
  errno = caller_errno;
}

}  // namespace skein::node
