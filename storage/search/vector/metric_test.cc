#include "storage/search/vector/metric.h"

#include <hwy/targets.h>

#include <cmath>

#include "gtest/gtest.h"
#include "storage/search/vector/quantizer.h"
#include "storage/search/vector/vector_testing.h"

namespace skein::storage::search::ann {
namespace {

constexpr VectorMetric kAllMetrics[] = {VectorMetric::kL2, VectorMetric::kInnerProduct, VectorMetric::kCosine};

double Measure(const VectorSpec& spec, std::string_view a, std::string_view b) {
  const Metric metric(spec);
  return metric.Distance(metric.Prepare(a).data(), metric.Prepare(b).data());
}

std::vector<double> CheckedDistances() {
  std::vector<double> distances;
  for (int type = 0; type < 6; ++type) {
    for (const VectorMetric metric : kAllMetrics) {
      for (const uint32_t dimension : {1, 3, 16, 31, 32, 77, 200}) {
        const VectorSpec spec = SmallSpec(dimension, metric, static_cast<VectorType>(type));
        const std::string a = SeededVector(spec, 1), b = SeededVector(spec, 2);
        const double expected = ReferenceDistance(spec, a, b);
        const double tolerance = (spec.type == VectorType::kFloat64 ? 1e-14 : 2e-6) * (1 + std::abs(expected));
        distances.push_back(Measure(spec, a, b));
        EXPECT_NEAR(distances.back(), expected, tolerance) << type << VectorMetricName(metric) << dimension;
      }
    }
  }
  return distances;
}

TEST(VectorDistances, EveryInstructionSetGivesTheSameCorrectResult) {
  const std::vector<double> best = CheckedDistances();
  std::set<const KernelTable*> tables;
  for (const int64_t target : hwy::SupportedAndGeneratedTargets()) {
    hwy::SetSupportedTargetsForTest(target);
    if (tables.insert(&ChooseKernels()).second) {
      EXPECT_EQ(CheckedDistances(), best) << hwy::TargetName(target);
    }
  }
  hwy::SetSupportedTargetsForTest(0);
#if defined(__x86_64__) && !defined(__SSSE3__)
  EXPECT_TRUE(tables.size() > 1 || (hwy::SupportedTargets() & HWY_SSE4) == 0);
#endif
}

TEST(VectorDistances, CosineHasTheDigitsOfRedis) {
  const VectorSpec spec = SmallSpec(2, VectorMetric::kCosine);
  EXPECT_NEAR(Measure(spec, VectorOf(spec, {1, 2}), VectorOf(spec, {1, 0})), 0.552786409855, 1e-12);
  EXPECT_NEAR(Measure(spec, VectorOf(spec, {1, 2}), VectorOf(spec, {1, 1})), 0.0513167381287, 1e-12);
}

TEST(VectorDistances, ExtremeValuesDoNotOverflow) {
  for (const VectorType type : {VectorType::kFloat32, VectorType::kBfloat16}) {
    for (const VectorMetric metric : kAllMetrics) {
      for (const double spread : {0.0, 1e-30, 1e38}) {
        const VectorSpec spec = SmallSpec(9, metric, type);
        const std::string a = SeededVector(spec, 1, 0, spread), b = SeededVector(spec, 2, 0, spread);
        const double expected = ReferenceDistance(spec, a, b);
        EXPECT_NEAR(Measure(spec, a, b), expected, 1e-6 * (1 + std::abs(expected)));
      }
    }
  }
  VectorSpec spec = SmallSpec(2, VectorMetric::kInnerProduct, VectorType::kFloat64);
  const std::string a = VectorOf(spec, {1e300, 1e300}), b = VectorOf(spec, {1e300, -1e300});
  EXPECT_FALSE(std::isnan(Measure(spec, a, b)));
  spec.metric = VectorMetric::kCosine;
  EXPECT_NEAR(Measure(spec, a, a), 0, 1e-15);
  spec = SmallSpec(kMaxVectorDimension, VectorMetric::kL2, VectorType::kInt8);
  EXPECT_EQ(Measure(spec, std::string(32768, '\x80'), std::string(32768, '\x7f')), 32768.0 * 255 * 255);
}

TEST(VectorCodes, TheLowerBoundHoldsAndIsTightForOrdinaryVectors) {
  const std::pair<double, double> shapes[] = {{0, 1},    {0, 0},     {100, 1},  {100, 0.01},
                                              {0, 1e-9}, {0, 1e-25}, {0, 1e14}, {0, 1e30}};
  for (const VectorMetric kind : kAllMetrics) {
    const VectorSpec spec = SmallSpec(70, kind);
    const Metric metric(spec);
    const Quantizer quantizer(spec);
    std::vector<std::string> vectors, codes;
    for (size_t i = 0; i < 40; ++i) {
      vectors.push_back(metric.Prepare(SeededVector(spec, i, shapes[i / 5].first, shapes[i / 5].second)));
      codes.push_back(quantizer.Encode(vectors[i]));
      for (size_t j = 0; j <= i; ++j) {
        const double exact = metric.Distance(vectors[i].data(), vectors[j].data());
        const double bound = quantizer.LowerBound(codes[i].data(), codes[j].data());
        ASSERT_LE(bound, exact) << i << " " << j;
        if (i >= 5 || i == j) continue;
        const double scale = kind == VectorMetric::kCosine ? 1 : 40;
        EXPECT_NEAR(bound, exact, 0.02 * scale);
        EXPECT_NEAR(quantizer.Estimate(codes[i].data(), codes[j].data()).value(), exact, 0.003 * scale);
      }
    }
    EXPECT_FALSE(quantizer.Estimate(codes[15].data(), codes[16].data()));
  }
}

}  // namespace
}  // namespace skein::storage::search::ann
