/* Prepares a process for a simulated power loss; power.py has the other half. Loaded with LD_PRELOAD, it records in an
 * extended attribute of each file how many of its bytes have been synced. While the file that SKEIN_POWER_CONTROL names
 * exists, no sync completes.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

static const char kAttribute[] = "user.skein.synced";
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* of all attributes */
static const char* control;

static void Lock(void) { pthread_mutex_lock(&mutex); }
static void Unlock(void) { pthread_mutex_unlock(&mutex); }

__attribute__((constructor)) static void Start(void) {
  const char* const name = getenv("SKEIN_POWER_CONTROL");
  control = name == NULL ? NULL : strdup(name); /* Redis overwrites its environment with its process title. */
  if (control == NULL || pthread_atfork(Lock, Unlock, Unlock) != 0) abort();
}

/* A sync can only raise the recorded size, and a truncation can only lower it. */
static void Record(int fd, int64_t size, int raise) {
  const int before = errno;
  int64_t recorded = 0;
  Lock();
  if (fgetxattr(fd, kAttribute, &recorded, sizeof(recorded)) < 0) recorded = 0;
  if ((raise ? size > recorded : size < recorded) && fsetxattr(fd, kAttribute, &size, sizeof(size), 0) != 0) abort();
  Unlock();
  errno = before;
}

/* Skein writes its records into zeros at the end of a log, which therefore do not count. */
static off_t UsedSize(int fd, off_t size) {
  static const char zeros[16384];
  char block[sizeof(zeros)];
  if (pread(fd, block, 8, 0) != 8 || memcmp(block, "SKEINAOF", 8) != 0) return size;
  while (size > 0) {
    const off_t from = size > (off_t)sizeof(block) ? size - (off_t)sizeof(block) : 0;
    ssize_t length = pread(fd, block, (size_t)(size - from), from);
    if (length > 0 && memcmp(block, zeros, (size_t)length) == 0) length = 0;
    while (length > 0 && block[length - 1] == 0) --length;
    if (length > 0) return from + length;
    size = from;
  }
  return 0;
}

static int Sync(const char* name, int fd) {
  int (*real)(int);
  *(void**)&real = dlsym(RTLD_NEXT, name);
  struct stat status; /* What is written during the sync does not count. */
  const int regular = fstat(fd, &status) == 0 && S_ISREG(status.st_mode);
  const off_t size = regular ? UsedSize(fd, status.st_size) : 0;
  while (access(control, F_OK) == 0) usleep(10000);
  const int result = real(fd);
  if (result == 0 && regular) Record(fd, size, 1);
  return result;
}

int fsync(int fd) { return Sync("fsync", fd); }

int fdatasync(int fd) { return Sync("fdatasync", fd); }

int ftruncate(int fd, off_t size) {
  int (*real)(int, off_t);
  *(void**)&real = dlsym(RTLD_NEXT, "ftruncate");
  const int result = real(fd, size);
  if (result == 0) Record(fd, size, 0);
  return result;
}

int ftruncate64(int fd, off64_t size) { return ftruncate(fd, size); }
