#include "storage/search/vector/saved_graph.h"

#include "gtest/gtest.h"
#include "storage/search/vector/vector_testing.h"

namespace skein::storage::search::ann {
namespace {

constexpr uint32_t kSaved = 1000;

const std::vector<std::string>& SavedBlocks() {
  static const std::vector<std::string> blocks = [] {
    VectorIndex index(SmallSpec(6));
    Fill(&index, 0, kSaved);
    index.Maintain(SIZE_MAX);
    return SaveBlocks(index);
  }();
  return blocks;
}

void LoadBlocks(const std::vector<std::string>& blocks, VectorIndex* index) {
  for (const std::string& block : blocks) ASSERT_TRUE(index->LoadGraph(block).ok());
  index->CheckInvariants();
}

TEST(SavedGraphs, LoadingRestoresEveryLink) {
  VectorIndex index(SmallSpec(6));
  Fill(&index, 0, kSaved);
  LoadBlocks(SavedBlocks(), &index);
  EXPECT_FALSE(index.Maintain(4));
  EXPECT_TRUE(SaveBlocks(index) == SavedBlocks());
}

TEST(SavedGraphs, AnOutdatedGraphServesOtherDocumentNumbers) {
  VectorIndex index(SmallSpec(6));
  for (uint32_t i = 0; i < kSaved; ++i) index.Set(i, SeededVector(index.spec(), kSaved + 49 - i));
  LoadBlocks(SavedBlocks(), &index);
  EXPECT_GE(index.Stats().unlinked, 50u);
  EXPECT_GE(WalkRecall(index, 20), 0.95);
  EXPECT_FALSE(index.Maintain(kSaved / 4));
  EXPECT_GE(WalkRecall(index, 20), 0.97);
}

TEST(SavedGraphs, AMissingBlockOnlyCostsTime) {
  ASSERT_EQ(SavedBlocks().size(), 2u);
  for (const std::string& block : SavedBlocks()) {
    VectorIndex index(SmallSpec(6));
    Fill(&index, 0, kSaved);
    LoadBlocks({block}, &index);
    index.Maintain(SIZE_MAX);
    EXPECT_GE(WalkRecall(index, 20), 0.97);
  }
}

TEST(SavedGraphs, SavingMissesNoNodeThatIsRenumberedMeanwhile) {
  VectorIndex index(SmallSpec(6)), copy(SmallSpec(6));
  Fill(&index, 0, kSaved);
  LoadBlocks(SavedBlocks(), &index);
  GraphSaveCursor cursor;
  std::vector<std::string> blocks = {index.SaveGraph(&cursor)};
  for (uint32_t document = 0; document < 10; ++document) index.Remove(document);
  index.Maintain(SIZE_MAX);
  while (!cursor.done()) blocks.push_back(index.SaveGraph(&cursor));
  Fill(&copy, 0, kSaved);
  LoadBlocks(blocks, &copy);
  EXPECT_EQ(copy.Stats().unlinked, 10u);
}

TEST(SavedGraphs, ADamagedOrForeignBlockChangesNothing) {
  VectorIndex index(SmallSpec(6));
  Fill(&index, 0, kSaved);
  const std::string& good = SavedBlocks().back();
  for (size_t at = 0; at < good.size(); at = at * 2 + 1) {
    std::string flipped = good;
    flipped[at] ^= 4;
    EXPECT_TRUE(absl::IsDataLoss(index.LoadGraph(flipped)));
    EXPECT_TRUE(absl::IsDataLoss(index.LoadGraph(good.substr(0, at))));
  }
  std::string cut = good.substr(0, good.size() - 9);
  SealGraphBlock(&cut);
  EXPECT_EQ(index.LoadGraph(cut).message(), "a block of the saved graph has a malformed record");
  EXPECT_EQ(index.Stats().unlinked, kSaved);
  EXPECT_TRUE(absl::IsFailedPrecondition(VectorIndex(SmallSpec(6, VectorMetric::kInnerProduct)).LoadGraph(good)));
}

}  // namespace
}  // namespace skein::storage::search::ann
