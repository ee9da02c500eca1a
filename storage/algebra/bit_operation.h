// The operations of BITOP. Pure.
#ifndef SKEIN_STORAGE_ALGEBRA_BIT_OPERATION_H_
#define SKEIN_STORAGE_ALGEBRA_BIT_OPERATION_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "storage/keyspace/entry.h"

namespace skein::storage {

struct BitopBlock;

// Strings. Null stands for a missing key.
using BitopSources = std::span<const Entry* const>;

struct BitOperation {
  enum Arity : uint8_t { kAny, kOne, kTwoOrMore };

  std::string_view name;  // in upper case
  Arity arity;
  void (*compute_block)(const BitopBlock&, BitopSources);

  bool Takes(size_t sources) const { return arity == kOne ? sources == 1 : sources >= (arity == kTwoOrMore ? 2 : 1); }
  // Writes the `size` bytes of the result. A shorter source is padded with zeros.
  void Compute(BitopSources sources, char* result, size_t size) const;
};

std::span<const BitOperation> BitOperations();

// The size of the result: that of the longest source.
size_t BitopSize(BitopSources sources);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_ALGEBRA_BIT_OPERATION_H_
