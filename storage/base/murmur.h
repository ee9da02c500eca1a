// Austin Appleby's MurmurHash2, which the HyperLogLog and Bloom filter formats of Redis require.
#ifndef SKEIN_STORAGE_BASE_MURMUR_H_
#define SKEIN_STORAGE_BASE_MURMUR_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace skein::storage {

static_assert(std::endian::native == std::endian::little);

inline uint64_t MurmurHash64A(std::string_view bytes, uint64_t seed) {
  constexpr uint64_t kMultiplier = 0xc6a4a7935bd1e995;
  const auto fold = [](uint64_t x) { return x ^ x >> 47; };
  uint64_t hash = seed ^ bytes.size() * kMultiplier;
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    uint64_t word;
    std::memcpy(&word, bytes.data(), 8);
    hash = (hash ^ fold(word * kMultiplier) * kMultiplier) * kMultiplier;
  }
  if (!bytes.empty()) {
    for (size_t i = 0; i < bytes.size(); ++i) hash ^= uint64_t{static_cast<uint8_t>(bytes[i])} << 8 * i;
    hash *= kMultiplier;
  }
  return fold(fold(hash) * kMultiplier);
}

inline uint32_t MurmurHash32(std::string_view bytes, uint32_t seed) {
  constexpr uint32_t kMultiplier = 0x5bd1e995;
  const auto fold = [](uint32_t x, int shift) { return x ^ x >> shift; };
  uint32_t hash = seed ^ static_cast<uint32_t>(bytes.size());
  for (; bytes.size() >= 4; bytes.remove_prefix(4)) {
    uint32_t word;
    std::memcpy(&word, bytes.data(), 4);
    hash = hash * kMultiplier ^ fold(word * kMultiplier, 24) * kMultiplier;
  }
  if (!bytes.empty()) {
    for (size_t i = 0; i < bytes.size(); ++i) hash ^= uint32_t{static_cast<uint8_t>(bytes[i])} << 8 * i;
    hash *= kMultiplier;
  }
  return fold(fold(hash, 13) * kMultiplier, 15);
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_MURMUR_H_
