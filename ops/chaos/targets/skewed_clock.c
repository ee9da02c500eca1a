/* Sets the wall clock of one process: loaded with LD_PRELOAD, it adds the seconds that stand, as a 64-bit number, in
 * the file that SKEIN_CLOCK_CONTROL names. The monotonic clock is left alone, as it is when a machine's time is set.
 *
 * libfaketime does not start in servers with jemalloc, which reads the clock before any library is initialised.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static int (*real)(clockid_t, struct timespec*);
static const volatile int64_t* skew;

__attribute__((constructor)) static void Start(void) {
  *(void**)&real = dlsym(RTLD_NEXT, "clock_gettime");
  const char* const name = getenv("SKEIN_CLOCK_CONTROL");
  const int fd = name == NULL ? -1 : open(name, O_RDONLY | O_CLOEXEC);
  if (fd < 0) abort();
  skew = mmap(NULL, sizeof(*skew), PROT_READ, MAP_SHARED, fd, 0);
  if (skew == MAP_FAILED) abort();
  close(fd);
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = real != NULL ? real(clock, now) : (int)syscall(SYS_clock_gettime, clock, now);
  if (result == 0 && skew != NULL && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) now->tv_sec += *skew;
  return result;
}

int gettimeofday(struct timeval* out, void* zone) {
  struct timespec now;
  if (zone != NULL && syscall(SYS_gettimeofday, NULL, zone) != 0) return -1;
  if (clock_gettime(CLOCK_REALTIME, &now) != 0) return -1;
  TIMESPEC_TO_TIMEVAL(out, &now);
  return 0;
}

time_t time(time_t* out) {
  struct timespec now;
  if (clock_gettime(CLOCK_REALTIME, &now) != 0) return -1;
  if (out != NULL) *out = now.tv_sec;
  return now.tv_sec;
}
