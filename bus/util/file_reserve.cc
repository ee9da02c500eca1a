#include "bus/util/file_reserve.h"

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <utility>

namespace skein::bus {
namespace {

// The descriptor table belongs to the process, so the reserve does too.
std::atomic<int> file_reserve{0};

bool RenumberFrom(int lowest, int* fd) {
  if (*fd >= lowest) return true;
  const int moved = fcntl(*fd, F_DUPFD_CLOEXEC, lowest);
  if (moved < 0) {
    if (errno == EINVAL) errno = EMFILE;  // `lowest` is not below the limit
    return false;
  }
  close(std::exchange(*fd, moved));
  return true;
}

}  // namespace

void SetFileReserve(int count) { file_reserve.store(count, std::memory_order_relaxed); }

bool LeaveFileReserve(int* fd) { return RenumberFrom(file_reserve.load(std::memory_order_relaxed), fd); }

bool LeaveRoomForFiles(int* fd) {
  constexpr int kRoom = 16;
  // A new descriptor has the lowest free number, so the next files get the numbers that follow it.
  return LeaveFileReserve(fd) || RenumberFrom(*fd + kRoom, fd);
}

}  // namespace skein::bus
