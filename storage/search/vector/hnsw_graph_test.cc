// The quality of the graph. All data is seeded and distances are reproducible, so recall does not vary between runs.
#include "storage/search/vector/hnsw_graph.h"

#include <thread>

#include "gtest/gtest.h"
#include "storage/search/vector/vector_testing.h"

namespace skein::storage::search::ann {
namespace {

void CheckRecallAfterDeletions(const VectorSpec& spec, uint32_t count, uint32_t ef) {
  VectorIndex index(spec), fresh(spec);
  Fill(&fresh, count, 2 * count);
  fresh.Maintain(SIZE_MAX);
  const double recall = WalkRecall(fresh, ef);
  EXPECT_GE(recall, 0.9);
  Fill(&index, 0, count);
  for (uint32_t document = 0; document < count; ++document) {
    if (document % (count / 10) == 0) index.Maintain(SIZE_MAX);
    index.Remove(document);
    Fill(&index, count + document, count + document + 1);
  }
  index.Maintain(SIZE_MAX);
  EXPECT_GE(WalkRecall(index, ef), recall - 0.02);
  EXPECT_LT(index.Stats().bytes, 1.1 * fresh.Stats().bytes);

  for (uint32_t document = count; document < 2 * count; ++document) {
    if (document % 10 != 0) index.Remove(document);
  }
  EXPECT_GT(index.Stats().reclaimable_bytes, 0.8 * index.Stats().bytes);
  EXPECT_GE(WalkRecall(index, ef), recall - 0.02);
  index.Maintain(SIZE_MAX);
  index.CheckInvariants();
  EXPECT_GE(WalkRecall(index, ef), recall - 0.02);
  EXPECT_LT(index.Stats().bytes, 0.2 * fresh.Stats().bytes);
}

TEST(VectorGraph, DeletionsKeepRecallAndReturnMemory) { CheckRecallAfterDeletions(SmallSpec(8), 400, 20); }

TEST(VectorsAtScale, DeletionsKeepRecallUnderEveryMetric) {
  for (const auto metric : {VectorMetric::kL2, VectorMetric::kInnerProduct, VectorMetric::kCosine}) {
    SCOPED_TRACE(VectorMetricName(metric));
    VectorSpec spec = SmallSpec(16, metric);
    spec.m = 12;
    spec.ef_construction = 80;
    CheckRecallAfterDeletions(spec, 3000, 24);
  }
}

TEST(VectorGraph, RecallHoldsWhereCodesAreTooCoarse) {
  for (const double centre : {0, 1000}) {
    VectorIndex index(SmallSpec(64));
    for (uint32_t document = 0; document < 250; ++document)
      index.Set(document, SeededVector(index.spec(), document, centre));
    index.Maintain(SIZE_MAX);
    EXPECT_GE(WalkRecall(index, 40, nullptr, centre), 0.85) << centre;
    EXPECT_GE(WalkRecall(index, 40, nullptr, centre + 300), 0.7) << centre;
  }
}

TEST(VectorGraph, DifferentLengthsDoNotCostLinksUnderTheInnerProduct) {
  const auto links_of_last = [](const std::vector<std::vector<double>>& vectors) {
    VectorIndex index(SmallSpec(2, VectorMetric::kInnerProduct));
    for (uint32_t i = 0; i < 3; ++i) index.Set(i, VectorOf(index.spec(), vectors[i]));
    index.Maintain(2);
    return index.PlanLinks(0)->levels[0].size();
  };
  EXPECT_EQ(links_of_last({{0.6, 0.8}, {0.8, 0.6}, {1, 0}}), 1u);
  EXPECT_EQ(links_of_last({{0.6, 0.8}, {8, 6}, {1, 0}}), 2u);
  EXPECT_EQ(links_of_last({{0.6, 0.8}, {0.8, 0.6}, {10, 0}}), 2u);
}

TEST(VectorGraph, EveryNodeKeepsASource) {
  VectorSpec spec = SmallSpec(24);
  spec.m = 2;
  VectorStore store(spec);
  HnswGraph graph(store);
  const auto link_and_check = [&] {
    while (const auto plan = graph.PlanLinks(0)) graph.ApplyLinks(*plan);
    for (Node node = 0; node < store.size(); ++node) ASSERT_FALSE(graph.links().Sources(node, 0).empty()) << node;
  };
  for (uint32_t document = 0; document < 150; ++document) store.Set(document, SeededVector(spec, document));
  graph.AppendNewNodes();
  link_and_check();
  for (uint32_t document = 0; document < 75; ++document) store.Set(document, {});
  while (!store.deleted().empty()) {
    if (graph.TryRemove(store.LastDeleted())) store.FreeLastDeleted();
  }
  link_and_check();
}

TEST(VectorGraph, AHubIsRemovedInStepsAndMayReturnBetweenThem) {
  VectorSpec spec = SmallSpec(48);
  spec.m = 32;
  VectorIndex index(spec);
  const std::string centre = SeededVector(spec, 0, 0, 0);
  index.Set(0, centre);
  Fill(&index, 1, 100);
  index.Maintain(SIZE_MAX);
  index.Remove(0);
  index.Maintain(1);
  EXPECT_EQ(index.Stats().deleted, 1u);
  index.Set(0, centre);
  EXPECT_EQ(index.Stats().unlinked, 1u);
  index.Maintain(SIZE_MAX);
  index.CheckInvariants();
  index.Remove(0);
  index.Maintain(SIZE_MAX);
  EXPECT_GE(WalkRecall(index, 30), 0.95);
}

TEST(VectorGraph, ThreadsPlanBesideQueries) {
  VectorIndex index(SmallSpec(6));
  Fill(&index, 0, 260);
  index.Maintain(200);
  int applied = 0, planned = 0;
  while (index.NeedsMaintenance()) {
    std::optional<VectorLinkPlan> plans[4];
    std::thread threads[4];
    for (size_t lane = 0; lane < 4; ++lane)
      threads[lane] = std::thread([&, lane] { plans[lane] = index.PlanLinks(lane); });
    EXPECT_EQ(index.Nearest({.vector = SeededVector(index.spec(), 0)}, 5)->hits.size(), 5u);
    for (std::thread& thread : threads) thread.join();
    for (const auto& plan : plans) {
      planned += plan.has_value();
      applied += plan && index.ApplyLinks(*plan);
    }
  }
  EXPECT_EQ(applied, 60);
  EXPECT_LT(planned, 70);
  index.CheckInvariants();
  EXPECT_GE(WalkRecall(index, 20), 0.97);

  Fill(&index, 260, 263);
  const VectorLinkPlan outdated = index.PlanLinks(0).value();
  index.Remove(3);
  index.Maintain(1);
  EXPECT_FALSE(index.ApplyLinks(outdated));
}

}  // namespace
}  // namespace skein::storage::search::ann
