#include "node/replication/send/spill_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "glog/logging.h"
#include "storage/base/file.h"

namespace skein::node {
namespace {

// The step in which free space is checked, and the space of what has been read is freed.
constexpr uint64_t kSpaceStep = uint64_t{4} << 20;

}  // namespace

SpillFile::~SpillFile() {
  if (fd_ >= 0) close(fd_);
}

absl::Status SpillFile::Peek(uint64_t offset, std::span<char> bytes) const {
  for (size_t done = 0; done < bytes.size();) {
    const ssize_t n = pread(fd_, bytes.data() + done, bytes.size() - done, static_cast<off_t>(offset + done));
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return storage::ErrnoStatus(n == 0 ? EIO : errno, "reading the temporary file in " + dir_);
    done += static_cast<size_t>(n);
  }
  return absl::OkStatus();
}

absl::Status SpillFile::Read(uint64_t offset, std::vector<char>* bytes) {
  if (absl::Status status = Peek(offset, *bytes); !status.ok()) return status;
  const uint64_t from = freed_.load(), to = (offset + bytes->size()) / kSpaceStep * kSpaceStep;
  if (to > from && fallocate(fd_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(from),
                             static_cast<off_t>(to - from)) == 0) {
    freed_.store(to);
  }
  return absl::OkStatus();
}

absl::Status SpillFile::Write(uint64_t offset, std::span<const char> bytes) {
  if (fd_ < 0) {
    std::string path = storage::JoinPath(dir_, "temp-replica-XXXXXX");
    fd_ = mkostemp(path.data(), O_CLOEXEC);
    if (fd_ < 0 || unlink(path.c_str()) != 0) return storage::ErrnoStatus(errno, "creating it");
  }
  if (offset == 0 || offset / kSpaceStep != (offset + bytes.size()) / kSpaceStep) {
    struct statvfs disk {};
    if (fstatvfs(fd_, &disk) == 0 && uint64_t{disk.f_bavail} * disk.f_frsize < offset - freed_.load() + 2 * kSpaceStep)
      return absl::ResourceExhaustedError("it would take more than half of the free space");
  }
  for (size_t done = 0; done < bytes.size();) {
    const ssize_t n = pwrite(fd_, bytes.data() + done, bytes.size() - done, static_cast<off_t>(offset + done));
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return storage::ErrnoStatus(n == 0 ? EIO : errno, "writing it");
    done += static_cast<size_t>(n);
  }
  return absl::OkStatus();
}

void SpillFile::Discard() {
  if (fd_ >= 0 && ftruncate(fd_, 0) != 0) PLOG(WARNING) << "truncating a temporary file in " << dir_;
}

}  // namespace skein::node
