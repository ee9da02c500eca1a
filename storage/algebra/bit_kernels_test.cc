#include "storage/algebra/bit_kernels.h"

#include <bit>
#include <random>
#include <string>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

std::string RandomBitmap(std::mt19937& random, size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  return bytes;
}

TEST(BitKernels, EveryInstructionSetAgreesWithABytewiseLoop) {
  std::mt19937 random(1);
  for (const Simd simd : {Simd::kPortable, Simd::kAvx2, Simd::kAvx512}) {
    if (simd > SupportedSimd()) continue;
    EXPECT_EQ(CountBits(std::string(5000, '\xff'), simd), 40000u);
    for (size_t size = 0; size < 2100; size += 1 + size / 20) {
      const std::string padded = RandomBitmap(random, size + 3), old = RandomBitmap(random, size + 2);
      const std::string_view source = std::string_view(padded).substr(3);
      uint64_t count = 0;
      for (const char byte : source) count += std::popcount(static_cast<uint8_t>(byte));
      ASSERT_EQ(CountBits(source, simd), count) << size;
      for (int op = 0; op <= static_cast<int>(BitOperator::kNot); ++op) {
        std::string actual = old, expected = old;
        for (size_t i = 0; i < size; ++i) {
          const uint8_t a = old[i + 1], b = source[i];
          const int results[] = {a & b, a | b, a ^ b, a & ~b, ~b};
          expected[i + 1] = static_cast<char>(results[op]);
        }
        CombineBits(static_cast<BitOperator>(op), &actual[1], source, simd);
        ASSERT_EQ(actual, expected) << size << " bytes, operator " << op;
      }
    }
  }
}

}  // namespace
}  // namespace skein::storage
