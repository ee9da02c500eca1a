#include "storage/search/vector/vector_spec.h"

#include <cmath>

#include "gtest/gtest.h"
#include "storage/search/vector/elements.h"
#include "storage/search/vector/vector_testing.h"

namespace skein::storage::search::ann {
namespace {

// Returns the bits of the element, or -1 if the number is refused.
int BitsOf(VectorType type, double number) {
  uint16_t bits = 0;
  return EncodeElement(type, number, reinterpret_cast<char*>(&bits)) ? bits : -1;
}

TEST(VectorSpecs, NamesIgnoreCase) {
  EXPECT_EQ(ParseVectorAlgorithm("hnsw"), VectorAlgorithm::kHnsw);
  EXPECT_EQ(ParseVectorType("BFloat16"), VectorType::kBfloat16);
  EXPECT_EQ(ParseVectorMetric("ip"), VectorMetric::kInnerProduct);
  EXPECT_FALSE(ParseVectorType("FLOAT"));
  EXPECT_EQ(VectorAlgorithmName(VectorAlgorithm::kFlat), "FLAT");
  EXPECT_EQ(VectorTypeName(VectorType::kUint8), "UINT8");
  EXPECT_EQ(VectorMetricName(VectorMetric::kCosine), "COSINE");
}

TEST(VectorSpecs, AParameterOutOfRangeIsNamed) {
  const auto error = [](uint32_t VectorSpec::*parameter, uint32_t value) {
    VectorSpec spec = SmallSpec(4);
    spec.*parameter = value;
    return std::string(ValidateVectorSpec(spec).message());
  };
  EXPECT_EQ(error(&VectorSpec::dimension, 32768), "");
  EXPECT_EQ(error(&VectorSpec::dimension, 32769), "DIM must be between 1 and 32768");
  EXPECT_EQ(error(&VectorSpec::m, 1), "M must be between 2 and 512");
  EXPECT_EQ(error(&VectorSpec::ef_construction, 0), "EF_CONSTRUCTION must be between 1 and 4096");
  EXPECT_TRUE(error(&VectorSpec::ef_runtime, 0).starts_with("EF_RUNTIME"));
  EXPECT_FALSE(ValidateVectorSpec({.algorithm = VectorAlgorithm::kHnsw, .dimension = 1, .epsilon = NAN}).ok());
}

TEST(VectorSpecs, MalformedVectorsAreRefused) {
  EXPECT_FALSE(ValidateVector(SmallSpec(2), "1234567").ok());
  EXPECT_EQ(ValidateVector(SmallSpec(2), "1234\xff\xff\xff\x7f").message(), "vector element 1 is not a finite number");
  EXPECT_FALSE(ValidateVector({.type = VectorType::kFloat16, .dimension = 1}, {"\x00\x7c", 2}).ok());
  EXPECT_FALSE(EncodeVector(SmallSpec(2), std::vector{1.0}).ok());
  EXPECT_EQ(EncodeVector(SmallSpec(1), std::vector{1e39}).status().message(),
            "vector element 0 does not fit the type FLOAT32");
}

TEST(VectorSpecs, NarrowTypesRoundToEvenAndRefuseWhatDoesNotFit) {
  using enum VectorType;
  const struct {
    VectorType type;
    double number;
    int bits;
  } cases[] = {{kFloat16, 0, 0},
               {kFloat16, -2, 0xc000},
               {kFloat16, 1 + 0x1p-11, 0x3c00},
               {kFloat16, 1 + 0x3p-11, 0x3c02},
               {kFloat16, 0x1p-24, 1},
               {kFloat16, 65519, 0x7bff},
               {kFloat16, 65520, -1},
               {kBfloat16, 1.999, 0x4000},
               {kBfloat16, 1e300, -1},
               {kInt8, -128, 0x80},
               {kInt8, 128, -1},
               {kInt8, 0.5, -1},
               {kUint8, 255, 255},
               {kUint8, -1, -1}};
  for (const auto& c : cases) EXPECT_EQ(BitsOf(c.type, c.number), c.bits) << c.number;
  for (const VectorType type : {kFloat16, kBfloat16}) {
    for (int bits = 0; bits < 65536; bits += 31) {
      const double number = DecodeElements(type, {reinterpret_cast<const char*>(&bits), 2})[0];
      ASSERT_EQ(BitsOf(type, number), std::isfinite(number) ? bits : -1);
    }
  }
}

}  // namespace
}  // namespace skein::storage::search::ann
