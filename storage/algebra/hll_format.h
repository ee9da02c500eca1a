// The string format of a HyperLogLog, which is that of Redis, and the estimator. Pure.
//
//   4 bytes  "HYLL"
//   1 byte   encoding: 0 dense (hll_dense.h), 1 sparse (hll_sparse.h)
//   3 bytes  unused
//   8 bytes  cached cardinality, little-endian; the top bit is set while it is stale
//   the body: 16384 registers in that encoding
#ifndef SKEIN_STORAGE_ALGEBRA_HLL_FORMAT_H_
#define SKEIN_STORAGE_ALGEBRA_HLL_FORMAT_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace skein::storage::hll {

inline constexpr uint32_t kIndexBits = 14;
inline constexpr uint32_t kRegisterCount = 1u << kIndexBits;
inline constexpr uint32_t kRegisterBits = 6;

inline constexpr size_t kEncodingOffset = 4, kCacheOffset = 8, kStaleOffset = 15, kHeaderSize = 16;
inline constexpr char kDenseEncoding = 0, kSparseEncoding = 1;
inline constexpr uint8_t kStaleBit = 0x80;
inline constexpr size_t kDenseBodySize = kRegisterCount * kRegisterBits / 8;

// One byte per register, each below 64.
struct alignas(64) Registers : std::array<uint8_t, kRegisterCount> {};
// How many registers have each value.
using Histogram = std::array<uint32_t, 1u << kRegisterBits>;

// What an element contributes: register `index` must be at least `rank`, which is 1 to 51.
struct Observation {
  uint32_t index;
  uint8_t rank;
};
Observation Observe(std::string_view element);

uint64_t Estimate(const Histogram& histogram);

// A HyperLogLog without elements: sparse, with a stale cache.
std::string_view EmptyValue();

// Whether the header is valid, and a dense body has the right size. A sparse body may still be corrupt. The functions
// below require this.
bool HasValidHeader(std::string_view value);
inline bool IsDense(std::string_view value) { return value[kEncodingOffset] == kDenseEncoding; }
inline std::string_view BodyOf(std::string_view value) { return value.substr(kHeaderSize); }
std::optional<uint64_t> CachedCardinality(std::string_view value);
inline void InvalidateCache(std::string* value) { (*value)[kStaleOffset] |= static_cast<char>(kStaleBit); }

}  // namespace skein::storage::hll

#endif  // SKEIN_STORAGE_ALGEBRA_HLL_FORMAT_H_
