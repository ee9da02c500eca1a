#include "storage/modules/bloom/item_hash.h"

#include <bit>

#include "storage/base/murmur.h"

namespace skein::storage {
namespace {

// SipHash-1-3 (Aumasson and Bernstein) of the item's 64-bit length followed by the item. The key has 16 bytes.
uint64_t SipHashWithLength(const char* key, std::string_view item) {
  const auto k0 = LoadUnaligned<uint64_t>(key), k1 = LoadUnaligned<uint64_t>(key + 8);
  uint64_t v0 = k0 ^ 0x736f6d6570736575, v1 = k1 ^ 0x646f72616e646f6d;
  uint64_t v2 = k0 ^ 0x6c7967656e657261, v3 = k1 ^ 0x7465646279746573;
  const auto mix = [](uint64_t& sum, uint64_t& rotated, int by) {
    sum += rotated;
    rotated = std::rotl(rotated, by) ^ sum;
  };
  const auto absorb = [&](uint64_t word) {
    v3 ^= word;
    mix(v0, v1, 13);
    mix(v2, v3, 16);
    v0 = std::rotl(v0, 32);
    mix(v2, v1, 17);
    mix(v0, v3, 21);
    v2 = std::rotl(v2, 32);
    v0 ^= word;
  };
  uint64_t last = (sizeof(uint64_t) + item.size()) << 56;
  absorb(item.size());
  for (; item.size() >= 8; item.remove_prefix(8)) absorb(LoadUnaligned<uint64_t>(item.data()));
  for (size_t i = 0; i < item.size(); ++i) last |= uint64_t{static_cast<uint8_t>(item[i])} << 8 * i;
  absorb(last);
  v2 ^= 0xff;
  for (int round = 0; round < 3; ++round) absorb(0);
  return v0 ^ v1 ^ v2 ^ v3;
}

}  // namespace

BloomItemHash::BloomItemHash(const BloomHeader& header, std::string_view item) : valkey_(header.valkey()) {
  if (valkey_) {
    const BloomSeed seed = header.valkey_fields().seed;
    first_ = SipHashWithLength(seed.data(), item);
    second_ = SipHashWithLength(seed.data() + seed.size() / 2, item);
  } else if ((header.head().flags & BloomHead::kHash64) != 0) {
    first_ = MurmurHash64A(item, 0xc6a4a7935bd1e995);
    second_ = MurmurHash64A(item, first_);
  } else {
    first_ = MurmurHash32(item, 0x9747b28c);
    second_ = MurmurHash32(item, static_cast<uint32_t>(first_));
  }
}

}  // namespace skein::storage
