// Makes pthread_create fail with EAGAIN, as it does at a thread limit. Load it with LD_PRELOAD.
//
// The file that SKEIN_THREAD_RULE names is read at each call. It is empty, or has one of these rules:
//   all      Every call fails.
//   only N   The process's call number N fails. The first call has the number 1.
//   once     A call fails if no call with the same stack has failed before. Work that is retried therefore meets a
//            failure at each of its starts in turn, and then succeeds.
// Each failure appends a byte to the file that SKEIN_THREAD_FAILURES names.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { kFrames = 10, kStacks = 1024 };

static bool is_new_stack(void) {
  static _Atomic uint64_t seen[kStacks];
  void* frames[kFrames];
  uint64_t hash = 1;
  for (int i = 0, count = backtrace(frames, kFrames); i < count; ++i) hash = hash * 1000003 + (uintptr_t)frames[i];
  for (int i = 0; i < kStacks; ++i) {
    uint64_t found = 0;
    if (atomic_compare_exchange_strong(&seen[i], &found, hash)) return true;
    if (found == hash) break;
  }
  return false;
}

static bool must_fail(void) {
  static atomic_int calls;
  const int call = ++calls;
  char rule[32] = "";
  const int fd = open(getenv("SKEIN_THREAD_RULE"), O_RDONLY | O_CLOEXEC);
  if (fd < 0 || read(fd, rule, sizeof(rule) - 1) < 0) abort();
  close(fd);
  if (strncmp(rule, "only ", 5) == 0) return atoi(rule + 5) == call;
  return strcmp(rule, "all") == 0 || (strcmp(rule, "once") == 0 && is_new_stack());
}

int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*body)(void*), void* argument) {
  if (!must_fail()) {
    __typeof__(pthread_create)* const real = dlsym(RTLD_NEXT, "pthread_create");
    return real(thread, attributes, body, argument);
  }
  const int fd = open(getenv("SKEIN_THREAD_FAILURES"), O_WRONLY | O_APPEND | O_CLOEXEC);
  if (fd < 0 || write(fd, "x", 1) != 1) abort();
  close(fd);
  return EAGAIN;
}
