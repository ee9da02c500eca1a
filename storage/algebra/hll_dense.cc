// Three bytes hold a group of four registers. The AVX2 loops process eight groups at a time.
#include "storage/algebra/hll_dense.h"

#include <algorithm>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace skein::storage::hll {
namespace {

constexpr size_t kRegisterGroups = kRegisterCount / 4;

// Both process the groups from `group` to the end.
void MergeRegisterGroups(const uint8_t* body, uint8_t* registers, size_t group) {
  for (; group < kRegisterGroups; ++group) {
    const uint8_t* const from = body + 3 * group;
    uint8_t* const to = registers + 4 * group;
    const uint32_t bits = from[0] | from[1] << 8 | from[2] << 16;
#pragma GCC unroll 4
    for (uint32_t i = 0; i < 4; ++i) to[i] = std::max<uint8_t>(to[i], bits >> kRegisterBits * i & 63);
  }
}

void PackRegisterGroups(const uint8_t* registers, uint8_t* body, size_t group) {
  for (; group < kRegisterGroups; ++group) {
    const uint8_t* const from = registers + 4 * group;
    const uint32_t bits = from[0] | from[1] << 6 | from[2] << 12 | from[3] << 18;
    for (uint32_t i = 0; i < 3; ++i) body[3 * group + i] = static_cast<uint8_t>(bits >> 8 * i);
  }
}

#if defined(__x86_64__)

// A vector step accesses four bytes beyond its groups, so the last eight groups are left to the portable loops.
constexpr size_t kVectorGroups = kRegisterGroups - 8;

[[gnu::target("avx2")]] void MergeGroupsAvx2(const uint8_t* body, uint8_t* registers) {
  const __m256i spread =
      _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 1, 2, -1, 3, 4, 5, -1, 6, 7, 8, -1, 9, 10, 11, -1));
  for (size_t group = 0; group < kVectorGroups; group += 8) {
    const uint8_t* const from = body + 3 * group;
    const __m256i groups = _mm256_shuffle_epi8(
        _mm256_loadu2_m128i(reinterpret_cast<const __m128i*>(from + 12), reinterpret_cast<const __m128i*>(from)),
        spread);
    // Each 24 bits are split into two pairs of registers, and then each pair into two bytes.
    const __m256i pairs =
        (groups & _mm256_set1_epi32(0x0000'0fff)) | (_mm256_slli_epi32(groups, 4) & _mm256_set1_epi32(0x0fff'0000));
    const __m256i ranks =
        (pairs & _mm256_set1_epi16(0x003f)) | (_mm256_slli_epi16(pairs, 2) & _mm256_set1_epi16(0x3f00));
    auto* const to = reinterpret_cast<__m256i*>(registers + 4 * group);
    _mm256_store_si256(to, _mm256_max_epu8(_mm256_load_si256(to), ranks));
  }
}

// Sixteen groups at a time, up to the last.
[[gnu::target("avx512f,avx512bw,avx512vbmi")]] void MergeGroupsAvx512(const uint8_t* body, uint8_t* registers) {
  constexpr __mmask64 kAll = ~uint64_t{0}, kSixteenGroups = kAll >> 16;
  constexpr int64_t kFirstSix = 0x0000'0504'0302'0100, kNextSix = 0x0000'0606'0606'0606;
  // Each lane of eight bytes gets six, and then picks its registers by their bit offsets.
  const __m512i spread = _mm512_set_epi64(kFirstSix + 7 * kNextSix, kFirstSix + 6 * kNextSix, kFirstSix + 5 * kNextSix,
                                          kFirstSix + 4 * kNextSix, kFirstSix + 3 * kNextSix, kFirstSix + 2 * kNextSix,
                                          kFirstSix + kNextSix, kFirstSix);
  const __m512i offsets = _mm512_set1_epi64(0x2a24'1e18'120c'0600);
  for (size_t group = 0; group < kRegisterGroups; group += 16) {
    const __m512i lanes =
        _mm512_maskz_permutexvar_epi8(kAll, spread, _mm512_maskz_loadu_epi8(kSixteenGroups, body + 3 * group));
    const __m512i ranks = _mm512_maskz_multishift_epi64_epi8(kAll, offsets, lanes) & _mm512_set1_epi8(63);
    uint8_t* const to = registers + 4 * group;
    _mm512_store_si512(to, _mm512_max_epu8(_mm512_load_si512(to), ranks));
  }
}

[[gnu::target("avx2")]] void PackGroupsAvx2(const uint8_t* registers, uint8_t* body) {
  const __m256i squeeze =
      _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, -1, -1, -1, -1));
  for (size_t group = 0; group < kVectorGroups; group += 8) {
    const __m256i ranks = _mm256_load_si256(reinterpret_cast<const __m256i*>(registers + 4 * group));
    // The multiplications shift the second of two neighbours by 6 bits, and then by 12.
    const __m256i pairs = _mm256_maddubs_epi16(ranks, _mm256_set1_epi16(0x4001));
    const __m256i packed = _mm256_shuffle_epi8(_mm256_madd_epi16(pairs, _mm256_set1_epi32(0x1000'0001)), squeeze);
    uint8_t* const to = body + 3 * group;
    _mm_storeu_si128(reinterpret_cast<__m128i*>(to), _mm256_castsi256_si128(packed));
    _mm_storeu_si128(reinterpret_cast<__m128i*>(to + 12), _mm256_extracti128_si256(packed, 1));
  }
}

// Registers cluster around one value, so it is fastest to count by comparison, eight values per pass, until a block is
// fully accounted for.
[[gnu::target("avx2")]] void CountRanksAvx2(const uint8_t* registers, Histogram* histogram) {
  constexpr uint32_t kBlockVectors = 128;  // a byte counter must not overflow
  constexpr uint32_t kRanksPerPass = 8;
  const __m256i zero = _mm256_setzero_si256();
  for (uint32_t first = 0; first < kRegisterCount; first += 32 * kBlockVectors) {
    const auto* const block = reinterpret_cast<const __m256i*>(registers + first);
    uint32_t uncounted = 32 * kBlockVectors;
    for (uint32_t base = 0; base < histogram->size() && uncounted > 0; base += kRanksPerPass) {
      __m256i counters[kRanksPerPass] = {};
      for (uint32_t i = 0; i < kBlockVectors; ++i) {
        const __m256i ranks = _mm256_sub_epi8(_mm256_load_si256(block + i), _mm256_set1_epi8(static_cast<char>(base)));
#pragma GCC unroll 8
        for (uint32_t k = 0; k < kRanksPerPass; ++k) {
          counters[k] = _mm256_sub_epi8(counters[k], _mm256_cmpeq_epi8(ranks, _mm256_set1_epi8(static_cast<char>(k))));
        }
      }
#pragma GCC unroll 8
      for (uint32_t k = 0; k < kRanksPerPass; ++k) {
        const __m256i sums = _mm256_sad_epu8(counters[k], zero);
        const auto count = static_cast<uint32_t>(sums[0] + sums[1] + sums[2] + sums[3]);
        (*histogram)[base + k] += count;
        uncounted -= count;
      }
    }
  }
}

#endif

}  // namespace

void MergeDense(std::string_view body, Registers* registers, [[maybe_unused]] Simd simd) {
  const auto* const bytes = reinterpret_cast<const uint8_t*>(body.data());
  size_t done = 0;
#if defined(__x86_64__)
  if (simd == Simd::kAvx512) return MergeGroupsAvx512(bytes, registers->data());
  if (simd >= Simd::kAvx2) {
    MergeGroupsAvx2(bytes, registers->data());
    done = kVectorGroups;
  }
#endif
  MergeRegisterGroups(bytes, registers->data(), done);
}

std::string EncodeDense(std::string_view header, const Registers& registers, [[maybe_unused]] Simd simd) {
  std::string value(kHeaderSize + kDenseBodySize, '\0');
  header.copy(value.data(), kHeaderSize);
  value[kEncodingOffset] = kDenseEncoding;
  auto* const body = reinterpret_cast<uint8_t*>(value.data() + kHeaderSize);
  size_t done = 0;
#if defined(__x86_64__)
  if (simd >= Simd::kAvx2) {
    PackGroupsAvx2(registers.data(), body);
    done = kVectorGroups;
  }
#endif
  PackRegisterGroups(registers.data(), body, done);
  return value;
}

Histogram HistogramOf(const Registers& registers, [[maybe_unused]] Simd simd) {
  Histogram histogram{};
#if defined(__x86_64__)
  if (simd >= Simd::kAvx2) {
    CountRanksAvx2(registers.data(), &histogram);
    return histogram;
  }
#endif
  for (const uint8_t rank : registers) ++histogram[rank];
  return histogram;
}

}  // namespace skein::storage::hll
