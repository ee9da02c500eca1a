#include "storage/search/vector/vector_index.h"

#include <cmath>

#include "gtest/gtest.h"
#include "storage/search/vector/vector_testing.h"

namespace skein::storage::search::ann {
namespace {

class VectorQueries : public testing::Test {
 protected:
  static constexpr uint32_t kCount = 700;

  static const VectorIndex& Linked() {
    static const auto index = [] {
      auto built = std::make_unique<VectorIndex>(SmallSpec(4));
      Fill(built.get(), 0, kCount);
      built->Maintain(SIZE_MAX);
      return built;
    }();
    return *index;
  }

  const VectorIndex& index_ = Linked();
  const std::string vector_ = SeededVector(index_.spec(), kCount);
};

TEST_F(VectorQueries, InvalidArgumentsGiveErrors) {
  EXPECT_EQ(
      index_.Nearest({.vector = "abc"}, 0).status().message(),
      "Error parsing vector similarity query: query vector blob size (3) does not match index's expected size (16).");
  EXPECT_FALSE(index_.Nearest({.vector = std::string(16, '\xff')}, 1).ok());
  EXPECT_FALSE(index_.Within({.vector = vector_}, NAN).ok());
}

TEST_F(VectorQueries, HugeArgumentsReturnEverything) {
  const VectorQuery query = {.vector = vector_, .ef_runtime = UINT32_MAX, .strategy = VectorStrategy::kWalk};
  EXPECT_EQ(index_.Nearest(query, SIZE_MAX)->hits.size(), kCount);
  EXPECT_EQ(index_.Within({.vector = vector_}, INFINITY)->hits.size(), kCount);
}

TEST_F(VectorQueries, WideFiltersWalkAndNarrowOnesScan) {
  const SetFilter wide = EveryNth(2, kCount), narrow = EveryNth(20, kCount);
  EXPECT_EQ(index_.Nearest({.vector = vector_}, 10)->strategy, VectorStrategy::kWalk);
  EXPECT_EQ(index_.Nearest({.vector = vector_, .filter = &wide}, 10)->strategy, VectorStrategy::kWalk);
  EXPECT_EQ(index_.Nearest({.vector = vector_, .filter = &narrow}, 10)->strategy, VectorStrategy::kScan);
  EXPECT_GE(WalkRecall(index_, 10, &wide), 0.95);
  EXPECT_GE(WalkRecall(index_, 10, &narrow), 0.95);
}

TEST_F(VectorQueries, AWalkGivesUpIfTheFilterIsFarFromTheQuery) {
  const std::vector<VectorHit> all = index_.Nearest({.vector = vector_}, kCount)->hits;
  SetFilter far;
  for (size_t i = kCount / 2; i < kCount; ++i) far.documents.insert(all[i].document);
  const VectorResult result = index_.Nearest({.vector = vector_, .filter = &far}, 10).value();
  EXPECT_EQ(result.strategy, VectorStrategy::kScan);
  EXPECT_TRUE(result.hits == std::vector(&all[kCount / 2], &all[kCount / 2 + 10]));
}

TEST_F(VectorQueries, ARangeGrowsBeyondTheWindowUpToTheLimitOnHits) {
  const auto expected = index_.Nearest({.vector = vector_, .strategy = VectorStrategy::kScan}, 60)->hits;
  for (const auto strategy : {VectorStrategy::kScan, VectorStrategy::kWalk}) {
    VectorQuery query = {.vector = vector_, .strategy = strategy, .max_hits = 60};
    const VectorResult result = index_.Within(query, expected.back().distance).value();
    EXPECT_EQ(result.strategy, strategy);
    EXPECT_TRUE(result.hits == expected);
    query.max_hits = 59;
    EXPECT_TRUE(absl::IsResourceExhausted(index_.Within(query, expected.back().distance).status()));
    EXPECT_TRUE(absl::IsResourceExhausted(index_.Nearest(query, 60).status()));
  }
}

TEST_F(VectorQueries, ACancelledQueryStopsEarlyWithTheError) {
  struct CountingFilter : SetFilter {
    size_t Size() const override { return kCount; }
    bool Contains(uint32_t) const override { return ++calls > 0; }
    mutable size_t calls = 0;
  };
  for (const auto strategy : {VectorStrategy::kScan, VectorStrategy::kWalk}) {
    const CountingFilter filter;
    int charges = 0;
    const auto cancel = [&](size_t) { return ++charges == 1 ? absl::CancelledError() : absl::OkStatus(); };
    const auto result =
        index_.Nearest({.vector = vector_, .filter = &filter, .strategy = strategy, .charge = cancel}, 600);
    EXPECT_TRUE(absl::IsCancelled(result.status()));
    EXPECT_LT(filter.calls, kCount / 2);
  }
}

TEST(VectorChanges, AWalkSeesThemBeforeMaintenance) {
  VectorIndex index(SmallSpec(4));
  Fill(&index, 0, 100);
  EXPECT_TRUE(index.Maintain(99));
  EXPECT_EQ(index.Stats().unlinked, 1u);
  const std::string added = SeededVector(index.spec(), 99), removed = SeededVector(index.spec(), 5);
  const VectorResult result = index.Nearest({.vector = added, .strategy = VectorStrategy::kWalk}, 1).value();
  EXPECT_EQ(result.strategy, VectorStrategy::kWalk);
  EXPECT_EQ(result.hits[0].document, 99u);
  index.Remove(5);
  EXPECT_GT(index.Nearest({.vector = removed, .strategy = VectorStrategy::kWalk}, 1)->hits[0].distance, 0);
}

TEST(VectorChanges, EqualVectorsShareANodeAndNeedNoMaintenance) {
  VectorIndex index(SmallSpec(4));
  Fill(&index, 0, 50);
  index.Maintain(SIZE_MAX);
  const std::string vector = SeededVector(index.spec(), 7);
  index.Remove(7);
  EXPECT_TRUE(index.NeedsMaintenance());
  for (uint32_t document = 100; document < 400; ++document) index.Set(document, vector);
  EXPECT_FALSE(index.NeedsMaintenance());
  EXPECT_EQ(index.Stats().vectors, 50u);
  const auto result =
      index.Nearest({.vector = vector, .strategy = VectorStrategy::kWalk, .before = std::greater<>()}, 2);
  EXPECT_TRUE(result->hits == (std::vector<VectorHit>{{399, 0}, {398, 0}}));
}

TEST(VectorChanges, FlatReturnsMemoryAtOnceAcrossChunks) {
  VectorIndex index({.type = VectorType::kUint8, .dimension = 30000});
  for (uint32_t document = 0; document < 60; ++document) index.Set(document, std::string(30000, document));
  EXPECT_NEAR(index.Stats().bytes / 30000.0, 65, 5);
  for (uint32_t document = 0; document < 54; ++document) index.Remove(document);
  index.CheckInvariants();
  EXPECT_LT(index.Stats().bytes, 15 * 30000u);
  EXPECT_TRUE(index.Nearest({.vector = std::string(30000, 53)}, 1)->hits[0] == (VectorHit{54, 30000}));
}

}  // namespace
}  // namespace skein::storage::search::ann
