#include "storage/base/cold_copy.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include <algorithm>
#include <cstring>

#include "storage/base/prefetch.h"

namespace skein::storage {
namespace {

constexpr size_t kCopiedLine = 64;

// On the Xeons of the Skylake family, one core streams only about 4 GB/s, and a prefetched copy is almost twice as
// fast.
ColdCopy PreferredColdCopy() {
#ifdef __x86_64__
  if (__builtin_cpu_is("skylake-avx512") || __builtin_cpu_is("cascadelake") || __builtin_cpu_is("cooperlake")) {
    return ColdCopy::kPrefetched;
  }
#endif
  return ColdCopy::kStreamed;
}

void CopyStreamed(char* to, const char* from, size_t size) {
  size_t done = 0;
#ifdef __SSE2__
  done = std::min<size_t>(size, -reinterpret_cast<uintptr_t>(to) % kCopiedLine);
  std::memcpy(to, from, done);
  for (; size - done >= kCopiedLine; done += kCopiedLine) {
    for (size_t at = 0; at < kCopiedLine; at += sizeof(__m128i)) {
      _mm_stream_si128(reinterpret_cast<__m128i*>(to + done + at),
                       _mm_loadu_si128(reinterpret_cast<const __m128i*>(from + done + at)));
    }
  }
  _mm_sfence();
#endif
  std::memcpy(to + done, from + done, size - done);
}

void CopyPrefetched(char* to, const char* from, size_t size) {
  constexpr size_t kAhead = size_t{2} << 10;
  for (size_t at = 0; at < std::min(size, kAhead); at += kCopiedLine) PrefetchToWrite(to + at);
  size_t done = 0;
  for (; size - done > kAhead; done += kCopiedLine) {
    PrefetchToWrite(to + done + kAhead);
    PrefetchToRead(from + done + kAhead);
    std::memcpy(to + done, from + done, kCopiedLine);
  }
  std::memcpy(to + done, from + done, size - done);
}

}  // namespace

void CopyToColdMemory(char* to, const char* from, size_t size) {
  constexpr size_t kLarge = size_t{8} << 10;
  if (size >= kLarge) return CopyToColdMemory(to, from, size, PreferredColdCopy());
  std::memcpy(to, from, size);
}

void CopyToColdMemory(char* to, const char* from, size_t size, ColdCopy method) {
  method == ColdCopy::kStreamed ? CopyStreamed(to, from, size) : CopyPrefetched(to, from, size);
}

}  // namespace skein::storage
