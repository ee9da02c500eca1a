#include "node/service/original_stderr.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <utility>

namespace skein::node {

OriginalStderr::OriginalStderr() : fd_(fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)) {}

void OriginalStderr::Refuse(const std::string& why) const {
  struct stat original, current;
  if (fstat(fd_, &original) != 0 || fstat(STDERR_FILENO, &current) != 0) return;
  if (original.st_dev == current.st_dev && original.st_ino == current.st_ino) return;
  dprintf(fd_, "skein-node: %s\n", why.c_str());
}

void OriginalStderr::Close() {
  if (fd_ >= 0) close(std::exchange(fd_, -1));
}

}  // namespace skein::node
