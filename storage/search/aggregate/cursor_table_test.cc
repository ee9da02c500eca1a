#include "storage/search/aggregate/cursor_table.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "fmt/format.h"
#include "gtest/gtest.h"
#include "storage/search/schema/schema_testing.h"

namespace skein::storage::search::aggregate {
namespace {

const CursorOwner kAnn{1, "ann"}, kBob{1, "bob"}, kAnnElsewhere{2, "ann"};

absl::StatusOr<CursorPage> OpenNumbers(CursorTable& table, const CursorOwner& owner, size_t rows, int64_t now = 0) {
  Result result{std::make_shared<Output>(), rows, {}};
  for (size_t i = 0; i < rows; ++i) result.rows.push_back({"", {Value::Number(i)}, {}});
  return table.Open(owner, std::move(result), {.count = 2, .max_idle_ms = 100}, now);
}

std::string DescribePage(const absl::StatusOr<CursorPage>& page) {
  if (!page.ok()) return std::string(page.status().message());
  std::string text;
  for (const Row& row : page->result.rows) text += row.values[0].ToText();
  return page->id == 0 ? text : text + "+";
}

TEST(CursorTable, GivesEachRowOnce) {
  CursorTable table(7, 0);
  const auto first = OpenNumbers(table, kAnn, 10);
  ASSERT_EQ(DescribePage(first), "01+");
  const size_t memory = table.memory();
  EXPECT_EQ(DescribePage(table.Read(kAnn, first->id, 0, 0)), "23+");
  EXPECT_LT(table.memory(), memory);
  EXPECT_EQ(DescribePage(table.Read(kAnn, first->id, 3, 0)), "456+");
  EXPECT_EQ(DescribePage(table.Read(kAnn, first->id, 0, 0)), "789");
  EXPECT_EQ(DescribePage(table.Read(kAnn, first->id, 0, 0)), fmt::format("Cursor not found, id: {}", first->id));
  EXPECT_EQ(table.memory(), 0u);
}

TEST(CursorTable, IdsNameTheNodeAndFitIntoADouble) {
  for (const uint32_t tag : {0u, CursorTable::kNodeTags - 1}) {
    CursorTable table(tag, UINT64_MAX - 1);
    for (int i = 0; i < 3; ++i) {
      const uint64_t id = OpenNumbers(table, kAnn, 3).value().id;
      EXPECT_TRUE(id > 0 && id < uint64_t{1} << 53) << id;
      EXPECT_EQ(CursorTable::NodeTagOf(id), tag);
    }
  }
}

TEST(CursorTable, BelongsToOneUserAndIndex) {
  CursorTable table(0, 0);
  const uint64_t id = OpenNumbers(table, kAnn, 9).value().id;
  for (const CursorOwner& other : {kBob, kAnnElsewhere}) {
    EXPECT_FALSE(table.Read(other, id, 0, 0).ok());
    EXPECT_FALSE(table.Erase(other, id, 0).ok());
  }
  ASSERT_TRUE(OpenNumbers(table, kAnnElsewhere, 9).ok());
  table.EraseIndex(kAnnElsewhere.index);
  EXPECT_TRUE(table.Erase(kAnn, id, 0).ok());
  EXPECT_EQ(table.size(), 0u);
}

TEST(CursorTable, ExpiresWhenIdle) {
  CursorTable table(0, 0);
  const uint64_t id = OpenNumbers(table, kAnn, 9).value().id;
  EXPECT_TRUE(table.Read(kAnn, id, 0, 100).ok());
  table.EraseIdle(200);
  EXPECT_TRUE(table.Read(kAnn, id, 0, 200).ok());
  EXPECT_FALSE(table.Read(kAnn, id, 0, 301).ok());
  table.EraseIdle(301);
  EXPECT_EQ(table.size(), 0u);
}

TEST(CursorTable, HasLimits) {
  CursorTable table(0, 0, {.per_index = 1, .total = 2, .memory = 5000});
  const auto refused = [&](const CursorOwner& owner, size_t rows, const std::string& limit) {
    return DescribePage(OpenNumbers(table, owner, rows)).starts_with("Too many cursors: the limit is " + limit);
  };
  EXPECT_TRUE(refused(kAnn, 100, "5000 bytes"));
  ASSERT_TRUE(OpenNumbers(table, kAnn, 3).ok());
  EXPECT_TRUE(refused(kBob, 3, "1 for each index"));
  ASSERT_TRUE(OpenNumbers(table, kAnnElsewhere, 3).ok());
  EXPECT_TRUE(refused({3, "ann"}, 3, "2 for each node"));
  EXPECT_EQ(DescribePage(OpenNumbers(table, kAnn, 2)), "01");
  EXPECT_EQ(DescribePage(OpenNumbers(table, kAnn, 3, 101)), "01+");
}

TEST(CursorTable, ParsesArguments) {
  const auto definition = DefineIndex("i SCHEMA n NUMERIC");
  const auto options = [&](std::string_view text) {
    return *ParseRequest(*definition, SplitAtSpaces(text)).value().cursor;
  };
  EXPECT_EQ(options("* WITHCURSOR MAXIDLE 5 COUNT 7").count, 7u);
  EXPECT_EQ(options("* WITHCURSOR COUNT 0").count, 1000u);
  EXPECT_EQ(options("* WITHCURSOR MAXIDLE 5").max_idle_ms, 5);
  EXPECT_EQ(options("* WITHCURSOR MAXIDLE 999999999").max_idle_ms, kMaxCursorIdleMs);
  EXPECT_EQ(ParseCursorRequest(SplitAtSpaces("read i 1 count 4")).value().count, 4u);
  for (const char* bad : {"", "GC i 1", "READ i", "READ i x", "READ i 1 COUNT", "DEL i 1 COUNT 1"})
    EXPECT_FALSE(ParseCursorRequest(SplitAtSpaces(bad)).ok()) << bad;
}

}  // namespace
}  // namespace skein::storage::search::aggregate
