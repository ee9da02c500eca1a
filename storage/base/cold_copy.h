// Copies a value to memory that is probably in none of the processor's caches. Any thread.
#ifndef SKEIN_STORAGE_BASE_COLD_COPY_H_
#define SKEIN_STORAGE_BASE_COLD_COPY_H_

#include <cstddef>
#include <cstdint>

namespace skein::storage {

// An ordinary store first reads the cache line that it overwrites. There are two ways to avoid waiting for that read.
enum class ColdCopy : uint8_t {
  kStreamed,    // non-temporal stores, which bypass the caches; std::memcpy on processors without SSE2
  kPrefetched,  // ordinary stores to lines that were requested in advance
};

// As std::memcpy. A large copy uses the method that suits this processor.
void CopyToColdMemory(char* to, const char* from, size_t size);
// The same with a given method, for any size. Both methods work on every processor.
void CopyToColdMemory(char* to, const char* from, size_t size, ColdCopy method);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_COLD_COPY_H_
