// Random changes, maintenance and queries, compared with a brute-force model.
#include <algorithm>
#include <map>
#include <memory>
#include <random>

#include "gtest/gtest.h"
#include "storage/search/vector/metric.h"
#include "storage/search/vector/vector_testing.h"

namespace skein::storage::search::ann {
namespace {

class ModelRun {
 public:
  ModelRun(const VectorSpec& spec, uint32_t seed)
      : spec_(spec), metric_(spec), random_(seed), index_(std::make_unique<VectorIndex>(spec)) {}

  void Run(int rounds) {
    for (int round = 0; round < rounds && !testing::Test::HasFailure(); ++round) {
      const auto plan = index_->PlanLinks(random_() % 3);
      for (int i = 0; i < 6; ++i) Change(/*shrinking=*/round % 60 >= 30);
      index_->Maintain(random_() % 20);
      if (plan) index_->ApplyLinks(*plan);
      if (round % 8 == 5) blocks_ = SaveBlocks(*index_);
      if (round % 8 == 7) Reload();
      index_->CheckInvariants();
      ASSERT_EQ(index_->Stats().documents, model_.size());
      Query();
    }
    for (const auto& [document, vectors] : model_) index_->Remove(document);
    index_->Maintain(SIZE_MAX);
    EXPECT_EQ(index_->Stats().bytes, VectorIndex(spec_).Stats().bytes);
  }

 private:
  static constexpr uint32_t kDocuments = 60;

  void Change(bool shrinking) {
    const uint32_t document = random_() % kDocuments;
    std::string vectors;
    for (int n = shrinking ? random_() % 8 == 0 : random_() % 3; n > 0; --n)
      vectors += SeededVector(spec_, random_() % 120);
    index_->Set(document, vectors);
    model_[document] = vectors;
    if (vectors.empty()) model_.erase(document);
  }

  void Reload() {
    index_ = std::make_unique<VectorIndex>(spec_);
    for (const auto& [document, vectors] : model_) index_->Set(document, vectors);
    for (const std::string& block : blocks_) ASSERT_TRUE(index_->LoadGraph(block).ok());
  }

  static bool Precedes(const VectorHit& a, const VectorHit& b) {
    return a.distance != b.distance ? a.distance < b.distance : a.document > b.document;
  }

  std::vector<VectorHit> AllHits(const VectorQuery& query) const {
    std::vector<VectorHit> hits;
    const std::string from = metric_.Prepare(query.vector);
    for (const auto& [document, vectors] : model_) {
      if (query.filter != nullptr && !query.filter->Contains(document)) continue;
      double best = 1e300;
      for (size_t at = 0; at < vectors.size(); at += query.vector.size()) {
        best = std::min(best,
                        metric_.Distance(from.data(), metric_.Prepare(vectors.substr(at, query.vector.size())).data()));
      }
      hits.push_back({document, best});
    }
    std::sort(hits.begin(), hits.end(), Precedes);
    return hits;
  }

  static void Compare(const VectorResult& result, std::vector<VectorHit> allowed, size_t count) {
    EXPECT_TRUE(std::is_sorted(result.hits.begin(), result.hits.end(), Precedes));
    EXPECT_TRUE(std::includes(allowed.begin(), allowed.end(), result.hits.begin(), result.hits.end(), Precedes));
    allowed.resize(count);
    EXPECT_TRUE(result.strategy == VectorStrategy::kWalk || result.hits == allowed);
  }

  void Query() {
    const std::string vector = SeededVector(spec_, random_() % 240);
    const SetFilter filter = EveryNth(1 << random_() % 5, kDocuments);
    VectorQuery query = {.vector = vector,
                         .filter = random_() % 2 ? &filter : nullptr,
                         .ef_runtime = random_() % 8,
                         .before = std::greater<>()};
    const std::vector<VectorHit> all = AllHits(query);
    const size_t k = random_() % 10, count = std::min(k, all.size());
    const double radius = count > 0 ? all[count - 1].distance : 0;
    std::vector<VectorHit> within = all;
    std::erase_if(within, [&](const VectorHit& hit) { return hit.distance > radius; });
    for (const auto strategy : {VectorStrategy::kAutomatic, VectorStrategy::kScan, VectorStrategy::kWalk}) {
      query.strategy = strategy;
      const VectorResult nearest = index_->Nearest(query, k).value();
      EXPECT_EQ(nearest.hits.size(), count);
      Compare(nearest, all, count);
      Compare(index_->Within(query, radius).value(), within, within.size());
    }
  }

  const VectorSpec spec_;
  const Metric metric_;
  std::mt19937 random_;
  std::unique_ptr<VectorIndex> index_;
  std::map<uint32_t, std::string> model_;
  std::vector<std::string> blocks_;
};

void RunModels(uint32_t seeds, int rounds) {
  for (uint32_t seed = 0; seed < seeds; ++seed) {
    SCOPED_TRACE(seed);
    VectorSpec spec = SmallSpec(seed % 6 < 2 ? 65 : 1 + seed % 5, static_cast<VectorMetric>(seed / 6 % 3),
                                static_cast<VectorType>(seed % 6));
    spec.m = 2 + seed % 4;
    if (seed % 7 == 2) spec.algorithm = VectorAlgorithm::kFlat;
    ModelRun(spec, seed).Run(rounds);
  }
}

TEST(VectorModel, EveryTypeAndMetricAgrees) { RunModels(18, 18); }
TEST(VectorsAtScale, LongHistoriesAgreeWithTheModel) { RunModels(54, 130); }

}  // namespace
}  // namespace skein::storage::search::ann
