// Starts the background threads of memory management. Without jemalloc, these functions do nothing.
#ifndef SKEIN_STORAGE_BASE_MEMORY_THREADS_H_
#define SKEIN_STORAGE_BASE_MEMORY_THREADS_H_

#include "absl/status/status.h"

namespace skein::storage {

// Makes sure that jemalloc's background thread runs, unless MALLOC_CONF disables it. After an error, jemalloc works
// without that thread. Call this at the start of every program and after a fork, before any other thread starts:
// jemalloc ignores a failure at its own start, but tries again for each new arena, and aborts if it fails then.
absl::Status StartAllocatorThread();

// Starts the thread that prepares pages for AllocateFromReserve, unless it runs already. Any thread.
absl::Status StartPageReserve();

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_MEMORY_THREADS_H_
