#include "storage/algebra/hll_format.h"

#include <bit>
#include <cmath>
#include <cstring>
#include <limits>

#include "storage/base/murmur.h"

namespace skein::storage::hll {
namespace {

static_assert(std::endian::native == std::endian::little);

constexpr uint32_t kRankBits = 64 - kIndexBits;
constexpr uint64_t kElementSeed = 0xadc83b19;

// The two series of Otmar Ertl's estimator, summed until they stop changing. Sigma corrects for the share `x` of empty
// registers, and tau for the share `1 - x` of saturated ones.
double ErtlSigma(double x) {
  if (x == 1) return std::numeric_limits<double>::infinity();
  for (double sum = x, weight = 1;; weight *= 2) {
    x *= x;
    const double next = sum + x * weight;
    if (next == sum) return sum;
    sum = next;
  }
}

double ErtlTau(double x) {
  if (x == 0 || x == 1) return 0;
  for (double sum = 1 - x, weight = 0.5;; weight /= 2) {
    x = std::sqrt(x);
    const double next = sum - (1 - x) * (1 - x) * weight;
    if (next == sum) return sum / 3;
    sum = next;
  }
}

}  // namespace

Observation Observe(std::string_view element) {
  const uint64_t hash = MurmurHash64A(element, kElementSeed);
  return {static_cast<uint32_t>(hash % kRegisterCount),
          static_cast<uint8_t>(std::countr_zero(hash >> kIndexBits | uint64_t{1} << kRankBits) + 1)};
}

uint64_t Estimate(const Histogram& histogram) {
  constexpr double kAlpha = 0.721347520444481703680;  // 1 / (2 ln 2)
  constexpr double kCount = kRegisterCount;
  double sum = kCount * ErtlTau((kCount - histogram[kRankBits + 1]) / kCount);
  for (uint32_t rank = kRankBits; rank >= 1; --rank) sum = (sum + histogram[rank]) / 2;
  sum += kCount * ErtlSigma(histogram[0] / kCount);
  const double estimate = kAlpha * kCount * kCount / sum;
  // Only a forged value is out of range. Redis reports the same number for it on x86-64.
  return estimate < 0x1p63 ? static_cast<uint64_t>(std::llround(estimate)) : uint64_t{1} << 63;
}

std::string_view EmptyValue() {
  static constexpr char kBytes[] = "HYLL\x01\0\0\0\0\0\0\0\0\0\0\x80\x7f\xff";
  return {kBytes, sizeof(kBytes) - 1};
}

bool HasValidHeader(std::string_view value) {
  if (value.size() < kHeaderSize || !value.starts_with("HYLL")) return false;
  return IsDense(value) ? value.size() == kHeaderSize + kDenseBodySize : value[kEncodingOffset] == kSparseEncoding;
}

std::optional<uint64_t> CachedCardinality(std::string_view value) {
  if ((value[kStaleOffset] & kStaleBit) != 0) return std::nullopt;
  uint64_t cardinality;
  std::memcpy(&cardinality, value.data() + kCacheOffset, sizeof(cardinality));
  return cardinality;
}

}  // namespace skein::storage::hll
