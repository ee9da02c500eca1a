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
#ifdef __x86_64__
  // Without -mprfchw the built-in function fetches for reading, which leaves the line shared with other cores.
  asm volatile("prefetchw (%0)" : : "r"(address));
#else
  __builtin_prefetch(address, /*rw=*/1);
  asm volatile("");
#endif
}

inline void PrefetchTo(bool write, const void* address) { write ? PrefetchToWrite(address) : PrefetchToRead(address); }

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_PREFETCH_H_
