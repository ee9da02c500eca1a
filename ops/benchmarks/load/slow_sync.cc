// A library for LD_PRELOAD that adds a millisecond to each sync, as on network storage.
#include <sys/syscall.h>
#include <unistd.h>

namespace {

int Delayed(int call, int fd) {
  usleep(1000);
  return static_cast<int>(syscall(call, fd));
}

}  // namespace

extern "C" int fdatasync(int fd) { return Delayed(SYS_fdatasync, fd); }
extern "C" int fsync(int fd) { return Delayed(SYS_fsync, fd); }
