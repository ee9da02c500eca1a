// The two hashes of an item, from which its bits in every layer follow. Redis and Valkey compute them differently.
#ifndef SKEIN_STORAGE_MODULES_BLOOM_ITEM_HASH_H_
#define SKEIN_STORAGE_MODULES_BLOOM_ITEM_HASH_H_

#include <cstdint>
#include <string_view>

#include "storage/modules/bloom/header.h"

namespace skein::storage {

class BloomItemHash {
 public:
  BloomItemHash(const BloomHeader& header, std::string_view item);

  // The item's bit number `i` in a layer, before it is reduced by the layer's modulus.
  uint64_t Probe(uint32_t i) const {
    constexpr uint64_t kLargestPrime = UINT64_MAX - 58;
    if (!valkey_ || i == 0) return first_ + i * second_;
    return i == 1 ? second_ : (first_ + i * second_) % kLargestPrime;
  }

 private:
  uint64_t first_, second_;
  bool valkey_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_MODULES_BLOOM_ITEM_HASH_H_
