#include "storage/algebra/bit_kernels.h"

#include <algorithm>
#include <bit>
#include <cstring>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace skein::storage {
namespace {

// Always inlined, so that it is compiled with the instructions of its caller.
[[gnu::always_inline]] inline uint64_t CountBitsByWords(const char* at, size_t size) {
  uint64_t count = 0;
  for (; size >= 8; at += 8, size -= 8) {
    uint64_t word;
    std::memcpy(&word, at, 8);
    count += std::popcount(word);
  }
  for (; size > 0; ++at, --size) count += std::popcount(static_cast<uint8_t>(*at));
  return count;
}

// Processes as many whole `Lane`s as fit, from `done` on. Returns the new `done`.
template <BitOperator kOp, typename Lane>
[[gnu::always_inline]] inline size_t CombineLanes(char* target, const char* left, std::string_view source,
                                                  size_t done) {
  for (; done + sizeof(Lane) <= source.size(); done += sizeof(Lane)) {
    Lane a, b;
    std::memcpy(&a, left + done, sizeof(Lane));
    std::memcpy(&b, source.data() + done, sizeof(Lane));
    if constexpr (kOp == BitOperator::kAnd) a &= b;
    if constexpr (kOp == BitOperator::kOr) a |= b;
    if constexpr (kOp == BitOperator::kXor) a ^= b;
    if constexpr (kOp == BitOperator::kAndNot) a &= ~b;
    if constexpr (kOp == BitOperator::kNot) a = ~b;
    std::memcpy(target + done, &a, sizeof(Lane));
  }
  return done;
}

template <BitOperator kOp, typename Lane>
[[gnu::always_inline]] inline void CombineAll(char* target, const char* left, std::string_view source) {
  CombineLanes<kOp, uint8_t>(target, left, source, CombineLanes<kOp, Lane>(target, left, source, 0));
}

template <typename Lane>
[[gnu::always_inline]] inline void CombineWith(BitOperator op, char* target, const char* left,
                                               std::string_view source) {
  switch (op) {
    case BitOperator::kAnd:
      return CombineAll<BitOperator::kAnd, Lane>(target, left, source);
    case BitOperator::kOr:
      return CombineAll<BitOperator::kOr, Lane>(target, left, source);
    case BitOperator::kXor:
      return CombineAll<BitOperator::kXor, Lane>(target, left, source);
    case BitOperator::kAndNot:
      return CombineAll<BitOperator::kAndNot, Lane>(target, left, source);
    case BitOperator::kNot:
      return CombineAll<BitOperator::kNot, Lane>(target, left, source);
  }
}

#if defined(__x86_64__)

[[gnu::target("avx2")]] void CombineAvx2(BitOperator op, char* target, const char* left, std::string_view source) {
  CombineWith<uint64_t __attribute__((vector_size(32)))>(op, target, left, source);
}

[[gnu::target("avx512f")]] void CombineAvx512(BitOperator op, char* target, const char* left, std::string_view source) {
  CombineWith<uint64_t __attribute__((vector_size(64)))>(op, target, left, source);
}

// Looks up the count of each nibble with a byte shuffle.
[[gnu::target("avx2,popcnt")]] uint64_t CountBitsAvx2(const char* at, size_t size) {
  constexpr size_t kVectorsPerRound = 31;  // each adds up to 8 to a byte counter
  const __m256i table = _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4));
  const __m256i nibble = _mm256_set1_epi8(0x0f), zero = _mm256_setzero_si256();
  __m256i total = zero;
  while (size >= 32) {
    __m256i counts = zero;
    for (size_t left = std::min(size / 32, kVectorsPerRound); left > 0; --left, at += 32, size -= 32) {
      const __m256i bytes = _mm256_loadu_si256(reinterpret_cast<const __m256i*>(at));
      const __m256i low = _mm256_shuffle_epi8(table, bytes & nibble);
      const __m256i high = _mm256_shuffle_epi8(table, _mm256_srli_epi16(bytes, 4) & nibble);
      counts = _mm256_add_epi8(counts, _mm256_add_epi8(low, high));
    }
    total += _mm256_sad_epu8(counts, zero);
  }
  return static_cast<uint64_t>(total[0] + total[1] + total[2] + total[3]) + CountBitsByWords(at, size);
}

[[gnu::target("avx512f,avx512vpopcntdq,popcnt")]] uint64_t CountBitsAvx512(const char* at, size_t size) {
  __m512i total = _mm512_setzero_si512();
#pragma GCC unroll 4
  for (; size >= 64; at += 64, size -= 64) total += _mm512_popcnt_epi64(_mm512_loadu_si512(at));
  uint64_t count = CountBitsByWords(at, size);
  for (int lane = 0; lane < 8; ++lane) count += static_cast<uint64_t>(total[lane]);
  return count;
}

#endif

}  // namespace

uint64_t CountBits(std::string_view bytes, [[maybe_unused]] Simd simd) {
#if defined(__x86_64__)
  if (simd == Simd::kAvx512 && bytes.size() >= 256) return CountBitsAvx512(bytes.data(), bytes.size());
  if (simd >= Simd::kAvx2) return CountBitsAvx2(bytes.data(), bytes.size());
#endif
  return CountBitsByWords(bytes.data(), bytes.size());
}

size_t CountLeadingBytes(std::string_view bytes, uint8_t filler) {
  const uint64_t pattern = filler * uint64_t{0x0101'0101'0101'0101};
  size_t count = 0;
  for (; count + 32 <= bytes.size(); count += 32) {
    uint64_t words[4];
    std::memcpy(words, bytes.data() + count, sizeof(words));
    if (((words[0] ^ pattern) | (words[1] ^ pattern) | (words[2] ^ pattern) | (words[3] ^ pattern)) != 0) break;
  }
  while (count < bytes.size() && static_cast<uint8_t>(bytes[count]) == filler) ++count;
  return count;
}

void CombineBits(BitOperator op, char* target, const char* left, std::string_view source, [[maybe_unused]] Simd simd) {
#if defined(__x86_64__)
  if (simd == Simd::kAvx512) return CombineAvx512(op, target, left, source);
  if (simd >= Simd::kAvx2) return CombineAvx2(op, target, left, source);
#endif
  CombineWith<uint64_t>(op, target, left, source);
}

}  // namespace skein::storage
