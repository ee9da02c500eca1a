#include "ops/admin/data/search_indexes.h"

#include "gtest/gtest.h"

namespace skein::admin {
namespace {

std::string IndexPlanText(const std::vector<storage::IndexDefinition>& present,
                          const std::vector<storage::IndexDefinition>& wanted, OtherIndexes others) {
  storage::IndexDefinitions from, to;
  for (const storage::IndexDefinition& index : present) storage::PutIndexDefinition(index, &from);
  for (const storage::IndexDefinition& index : wanted) storage::PutIndexDefinition(index, &to);
  std::string text;
  for (const std::vector<std::string>& command : PlanIndexCommands(from, to, others)) {
    for (const std::string& word : command) text.append(word).append(" ");
    text.back() = ';';
  }
  return text;
}

TEST(IndexPlan, AnAliasMovesWithoutARebuild) {
  EXPECT_EQ(IndexPlanText({{{"a"}, {"y"}}, {{"b"}, {"x"}}}, {{{"a"}, {"x", "y"}}, {{"b"}, {}}}, OtherIndexes::kDrop),
            "FT.ALIASDEL x;FT.ALIASUPDATE x a;");
}

TEST(IndexPlan, AChangedIndexIsCreatedAgainWithItsAliases) {
  const storage::IndexDefinition before{{"a", "old"}, {"x"}}, after{{"a", "new"}, {"x"}};
  EXPECT_EQ(IndexPlanText({before}, {after}, OtherIndexes::kKeep),
            "FT.DROPINDEX a;FT.CREATE a new;FT.ALIASUPDATE x a;");
}

TEST(IndexPlan, OtherIndexesAreDroppedOnlyOnRequest) {
  const storage::IndexDefinition other{{"a"}, {"x"}};
  EXPECT_EQ(IndexPlanText({other}, {}, OtherIndexes::kKeep), "");
  EXPECT_EQ(IndexPlanText({other}, {}, OtherIndexes::kDrop), "FT.DROPINDEX a;");
}

}  // namespace
}  // namespace skein::admin
