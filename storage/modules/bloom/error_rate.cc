#include "storage/modules/bloom/error_rate.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>

#include "storage/modules/bloom/paged_bits.h"

namespace skein::storage {

bool MeetsErrorRate(const BloomLayer& layer, double rate) {
  // A hundredth of the rate takes ten times the bits in a small layer, so lower rates are not enforced.
  constexpr double kLowestRate = 1e-9;
  // Probes wrap around at 2^64. That scatters them only if the size has a large odd factor.
  if (layer.bits >> std::countr_zero(layer.bits) <= layer.hashes) return false;
  const double bits = static_cast<double>(layer.bits), hashes = layer.hashes;
  // An item that is a false positive when it is added does not count toward the capacity.
  const double items = static_cast<double>(layer.capacity) * (1 + rate / 2);
  const double load = hashes * items / bits, empty = std::exp(-load);
  const double deviation = std::sqrt(std::max(0.0, empty * (1 - empty * (1 + load))) / bits);
  const double independent = std::pow(1 - empty + 3 * deviation, hashes);
  // Both hashes can collide with those of an added item. The factor is empirical, and is checked by bloom_test.cc.
  const double correlated = 3 * items / std::pow(bits * empty, 2);
  return independent + correlated <= std::max(rate, kLowestRate);
}

BloomLayer EnlargedLayer(BloomLayer layer, double rate) {
  uint64_t words = layer.bytes / 8;
  do {
    words = (words + 1 + words / 128) | 1;
    layer.bytes = words * 8;
    layer.bits = words * 64;
  } while (layer.bytes <= PagedBits::kMaxBytes && !MeetsErrorRate(layer, rate));
  return layer;
}

}  // namespace skein::storage
