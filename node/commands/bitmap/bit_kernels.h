// The inner loops of BITCOUNT, BITPOS and BITOP. Pure; no pointer needs to be aligned. `simd` must be supported.
#ifndef SKEIN_NODE_COMMANDS_BITMAP_BIT_KERNELS_H_
#define SKEIN_NODE_COMMANDS_BITMAP_BIT_KERNELS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "node/commands/simd.h"

namespace skein::node {

// The number of set bits.
uint64_t CountBits(std::string_view bytes, Simd simd = SupportedSimd());

// The number of leading bytes that equal `filler`.
size_t CountLeadingBytes(std::string_view bytes, uint8_t filler);

enum class BitOperator : uint8_t {
  kAnd,     // target & source
  kOr,      // target | source
  kXor,     // target ^ source
  kAndNot,  // target & ~source
  kNot,     // ~source
};

// Replaces source.size() bytes at `target`, which must not overlap `source`, with the result of the operator.
void CombineBits(BitOperator op, char* target, std::string_view source, Simd simd = SupportedSimd());

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_BITMAP_BIT_KERNELS_H_
