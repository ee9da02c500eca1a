#include <algorithm>
#include <random>
#include <string>

#include "gtest/gtest.h"
#include "storage/algebra/hll_dense.h"
#include "storage/algebra/hll_sparse.h"

namespace skein::storage {
namespace {

TEST(HllDense, EveryInstructionSetAgreesWithSingleRegisterAccess) {
  std::mt19937 random(1);
  for (const Simd simd : {Simd::kPortable, Simd::kAvx2, Simd::kAvx512}) {
    if (simd > SupportedSimd()) continue;
    for (const unsigned values : {1, 9, 64}) {
      hll::Registers registers, merged, expected;
      hll::Histogram histogram{};
      std::string dense = std::string("HYLL").append(hll::kHeaderSize - 4 + hll::kDenseBodySize, '\0');
      for (uint32_t i = 0; i < hll::kRegisterCount; ++i) {
        registers[i] = static_cast<uint8_t>(random() % values);
        merged[i] = static_cast<uint8_t>(random() % values);
        expected[i] = std::max(registers[i], merged[i]);
        ++histogram[registers[i]];
        const hll::DenseRegister where(i);
        where.Store(reinterpret_cast<uint8_t*>(&dense[where.offset()]), registers[i]);
      }
      EXPECT_TRUE(hll::EncodeDense(dense, registers, simd) == dense);
      hll::MergeDense(hll::BodyOf(dense), &merged, simd);
      EXPECT_TRUE(merged == expected);
      EXPECT_EQ(hll::HistogramOf(registers, simd), histogram);
    }
  }
}

TEST(HllSparse, AResumedSearchGivesTheSameBytesAsAFreshOne) {
  std::mt19937 random(2);
  hll::SparseEditor resumed(hll::EmptyValue(), SIZE_MAX);
  std::string fresh(hll::EmptyValue());
  for (uint32_t i = 0, index = 0; i < 2000; ++i) {
    index = (index + random() % 4) % 700;
    const hll::Observation observation{index, static_cast<uint8_t>(1 + i / 700 + random() % 2)};
    hll::SparseEditor editor(fresh, SIZE_MAX);
    ASSERT_EQ(resumed.Raise(observation), editor.Raise(observation));
    fresh = std::string(editor.value());
    ASSERT_EQ(resumed.value(), fresh) << i;
  }
}

}  // namespace
}  // namespace skein::storage
