// Asks the processor to load a cache line that will be used soon. The address need not be valid.
//
// Use these instead of the compiler's built-in function. GCC considers a function that only prefetches to have no
// effect, and removes calls to it; the empty statement prevents that.
#ifndef SKEIN_STORAGE_BASE_PREFETCH_H_
#define SKEIN_STORAGE_BASE_PREFETCH_H_

namespace skein::storage {

inline void PrefetchToRead(const void* address) {
  __builtin_prefetch(address);
  asm volatile("");
}

inline void PrefetchToWrite(const void* address) {
  __builtin_prefetch(address, /*rw=*/1);
  asm volatile("");
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_PREFETCH_H_
