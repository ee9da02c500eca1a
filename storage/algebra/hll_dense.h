// The dense encoding: registers of six bits, packed from the least significant bit of each byte. Pure.
// A body has kDenseBodySize bytes, and `simd` must be supported.
#ifndef SKEIN_STORAGE_ALGEBRA_HLL_DENSE_H_
#define SKEIN_STORAGE_ALGEBRA_HLL_DENSE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "storage/algebra/hll_format.h"
#include "storage/base/simd.h"

namespace skein::storage::hll {

// The location of one register in a dense value.
class DenseRegister {
 public:
  explicit DenseRegister(uint32_t index)
      : offset_(kHeaderSize + index * kRegisterBits / 8), shift_(index * kRegisterBits % 8) {}

  size_t offset() const { return offset_; }  // from the start of the header
  size_t bytes() const { return shift_ + kRegisterBits > 8 ? 2 : 1; }

  // `at` points to the byte at offset().
  uint8_t Load(const uint8_t* at) const { return static_cast<uint8_t>(Gather(at) >> shift_ & kMask); }
  void Store(uint8_t* at, uint8_t rank) const {
    const unsigned bits = (Gather(at) & ~(kMask << shift_)) | unsigned{rank} << shift_;
    at[0] = static_cast<uint8_t>(bits);
    if (bytes() == 2) at[1] = static_cast<uint8_t>(bits >> 8);
  }

 private:
  static constexpr unsigned kMask = (1u << kRegisterBits) - 1;

  // A register within one byte reads that byte twice, which avoids a branch.
  unsigned Gather(const uint8_t* at) const { return at[0] | unsigned{at[bytes() - 1]} << 8; }

  size_t offset_;
  unsigned shift_;
};

// Raises each register to at least its value in `body`.
void MergeDense(std::string_view body, Registers* registers, Simd simd);

// A dense value with these registers, and with the unused bytes and the cache of `header`.
std::string EncodeDense(std::string_view header, const Registers& registers, Simd simd);

Histogram HistogramOf(const Registers& registers, Simd simd);

}  // namespace skein::storage::hll

#endif  // SKEIN_STORAGE_ALGEBRA_HLL_DENSE_H_
