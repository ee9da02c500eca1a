// The inner loops of BITCOUNT, BITPOS and BITOP. Pure; no pointer needs to be aligned. `simd` must be supported.
#ifndef SKEIN_STORAGE_ALGEBRA_BIT_KERNELS_H_
#define SKEIN_STORAGE_ALGEBRA_BIT_KERNELS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "storage/base/simd.h"

namespace skein::storage {

// The number of set bits.
uint64_t CountBits(std::string_view bytes, Simd simd = SupportedSimd());

// The number of leading bytes that equal `filler`.
size_t CountLeadingBytes(std::string_view bytes, uint8_t filler);

enum class BitOperator : uint8_t {
  kAnd,     // left & source
  kOr,      // left | source
  kXor,     // left ^ source
  kAndNot,  // left & ~source
  kNot,     // ~source
};

// Writes source.size() bytes of the result to `target`, which may equal `left` but overlaps nothing else.
void CombineBits(BitOperator op, char* target, const char* left, std::string_view source, Simd simd = SupportedSimd());
inline void CombineBits(BitOperator op, char* target, std::string_view source, Simd simd = SupportedSimd()) {
  CombineBits(op, target, target, source, simd);
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_ALGEBRA_BIT_KERNELS_H_
