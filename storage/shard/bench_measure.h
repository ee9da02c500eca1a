// Clocks and counters for the benchmarks of a shard.
#ifndef SKEIN_STORAGE_SHARD_BENCH_MEASURE_H_
#define SKEIN_STORAGE_SHARD_BENCH_MEASURE_H_

#include <fcntl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>

namespace skein::storage {

inline uint64_t Nanoseconds(clockid_t clock) {
  timespec t;
  clock_gettime(clock, &t);
  return static_cast<uint64_t>(t.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(t.tv_nsec);
}

// CPU time of this thread.
inline uint64_t CpuNanoseconds() { return Nanoseconds(CLOCK_THREAD_CPUTIME_ID); }

// The page faults of this thread.
inline uint64_t PageFaults() {
  rusage usage;
  getrusage(RUSAGE_THREAD, &usage);
  return static_cast<uint64_t>(usage.ru_minflt);
}

inline uint64_t ResidentBytes() {
  char text[128] = {};
  const int fd = open("/proc/self/statm", O_RDONLY);
  const ssize_t n = read(fd, text, sizeof(text) - 1);
  close(fd);
  unsigned long pages = 0;
  if (n <= 0 || std::sscanf(text, "%*u %lu", &pages) != 1) std::abort();
  return pages * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_BENCH_MEASURE_H_
