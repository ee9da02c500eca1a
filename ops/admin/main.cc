#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "ops/admin/base/interrupt.h"
#include "ops/admin/commands.h"
#include "storage/base/memory_threads.h"

int main(int argc, char** argv) {
  // A connection must not take the number of a closed standard stream. Using its placeholder still fails.
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd) {
    if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) != fd) return 1;
  }
  // A large cluster needs more connections and backup files than the usual soft limit allows. If this fails, opening
  // them reports it.
  if (rlimit limit{}; getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
  }
  skein::storage::StartAllocatorThread().IgnoreError();  // the tool works without it
  skein::admin::InstallSignalHandlers();
  // Keeps both streams in order, and loses nothing if a signal ends the program.
  std::setvbuf(stdout, nullptr, _IONBF, 0);
  skein::ops::StandardConsole console;
  const int code = skein::admin::RunAdmin({argv, argv + argc}, &console);
  const int error = console.Close();
  if (error == 0 || error == EPIPE) return code;
  std::fprintf(stderr, "skein-admin: standard output: %s\n", std::strerror(error));
  return code == 0 ? 1 : code;
}
