#include "ops/admin/changes/line_output.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <string>
#include <utility>

#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/file.h"

namespace skein::admin {
namespace {

absl::Status LineOutputError(int error) {
  if (error == EPIPE) return absl::CancelledError("standard output has been closed");
  return storage::ErrnoStatus(error, "standard output");
}

}  // namespace

LineOutput::LineOutput(int fd) : fd_(fd) {
  struct stat facts {};
  if (fstat(fd, &facts) != 0) return;  // the first write reports it
  is_pipe_ = S_ISFIFO(facts.st_mode);
  is_file_ = S_ISREG(facts.st_mode);
}

absl::Status LineOutput::EndTornLine() {
  if (!is_file_) return absl::OkStatus();
  const auto file =
      storage::RealFileSystem()->Open("/proc/self/fd/" + std::to_string(fd_), storage::FileSystem::Mode::kRead);
  if (!file.ok()) return absl::OkStatus();  // an audit log may be writable only
  ASSIGN_OR_RETURN(const uint64_t size, (*file)->Size());
  char last = '\n';
  if (size != 0) RETURN_IF_ERROR((*file)->ReadAt(size - 1, &last, 1).status());
  return last == '\n' ? absl::OkStatus() : Write("\n");
}

absl::Status LineOutput::Write(std::string_view bytes) {
  constexpr int kWaitMs = 1000;
  while (!bytes.empty()) {
    pollfd writable{fd_, POLLOUT, 0};
    const int ready = poll(&writable, 1, kWaitMs);
    if (ready == 0) RETURN_IF_ERROR(CheckInterrupt());
    if (ready == 0) continue;
    // A longer write can block until a signal arrives.
    const size_t size = Interrupted() ? std::min<size_t>(bytes.size(), PIPE_BUF) : bytes.size();
    const ssize_t done = ready < 0 ? -1 : write(fd_, bytes.data(), size);
    if (done < 0 && errno != EINTR && errno != EAGAIN) return LineOutputError(errno);
    if (done < 0) continue;
    bytes.remove_prefix(static_cast<size_t>(done));
    written_ += static_cast<uint64_t>(done);
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> LineOutput::Delivered() {
  if (is_file_ && fdatasync(fd_) != 0) return LineOutputError(errno);
  if (!is_pipe_) return written_;
  int unread = 0;
  if (ioctl(fd_, FIONREAD, &unread) != 0) return LineOutputError(errno);
  const uint64_t taken = written_ - std::min(written_, static_cast<uint64_t>(unread));
  if (taken > read_) delivered_ = std::exchange(read_, taken);
  return delivered_;
}

absl::Status LineOutput::CheckOpen() const {
  pollfd state{fd_, 0, 0};
  return poll(&state, 1, 0) > 0 ? LineOutputError(EPIPE) : absl::OkStatus();
}

}  // namespace skein::admin
