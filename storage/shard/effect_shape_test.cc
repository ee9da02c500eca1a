#include "storage/shard/effect_shape.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/log/record.h"
#include "storage/shard/parsed_effects.h"

namespace skein::storage {
namespace {

// Describes each key of an effect in database 1 as "database/name:access".
std::string DescribedKeys(const std::vector<std::string_view>& effect) {
  std::string body, text;
  AppendResp(effect, &body);
  ParsedEffects parsed;
  if (!ParseEffects({.databases = 4}, 1, body, &parsed).ok()) return "malformed";
  for (const EffectKey& key : parsed.KeysOf(parsed.effects.front())) {
    if (!text.empty()) text += ' ';
    text +=
        std::to_string(key.db) + "/" + std::string(key.name) + (key.read() ? ":r" : ":") + (key.written() ? "w" : "");
  }
  return text;
}

TEST(EffectShape, ListsTheKeysThatAnEffectReadsAndWrites) {
  EXPECT_EQ(DescribedKeys({"HSET", "a", "f", "v"}), "1/a:rw");
  EXPECT_EQ(DescribedKeys({"DEL", "a"}), "1/a:w");
  EXPECT_EQ(DescribedKeys({"RENAME", "a", "b"}), "1/a:rw 1/b:w");
  EXPECT_EQ(DescribedKeys({"MOVE", "a", "3"}), "1/a:rw 3/a:w");
  EXPECT_EQ(DescribedKeys({"COPY", "a", "b", "DB", "2", "REPLACE"}), "1/a:r 2/b:w");
  EXPECT_EQ(DescribedKeys({"SDIFFSTORE", "a", "b", "c"}), "1/a:w 1/b:r 1/c:r");
  EXPECT_EQ(DescribedKeys({"ZUNIONSTORE", "a", "2", "b", "c", "WEIGHTS", "1", "2"}), "1/a:w 1/b:r 1/c:r");
  EXPECT_EQ(DescribedKeys({"ZRANGESTORE", "a", "b", "0", "1"}), "1/a:w 1/b:r");
  EXPECT_EQ(DescribedKeys({"SORTSTORE", "a", "b", "LIMIT", "0", "1", "ASC"}), "1/a:w 1/b:r");
  EXPECT_EQ(DescribedKeys({"BITSTORE", "a", "AND", "b", "c"}), "1/a:w 1/b:r 1/c:r");
  EXPECT_EQ(DescribedKeys({"PFMERGE", "a"}), "1/a:rw");
  EXPECT_EQ(DescribedKeys({"PFMERGE", "a", "b"}), "1/a:rw 1/b:r");
  EXPECT_EQ(DescribedKeys({"SWAPDB", "0", "1"}), "");
  EXPECT_EQ(DescribedKeys({"LIBDEL", "a"}), "");
}

TEST(EffectShape, ACountOfKeysThatWasNotCheckedStaysWithinTheWords) {
  const std::string_view words[] = {"9", "b"};
  EXPECT_EQ(RowOf(Verb::kSortedSetUnion).shape.OtherNames(words).size(), 1u);
}

TEST(EffectShape, FindsTheExpiryOfAWholeValue) {
  const auto expiry = [](Verb verb, const std::vector<std::string_view>& words) {
    const EffectValue value = RowOf(verb).shape.NewValue(words).value();
    EXPECT_EQ(value.bytes, "v");
    return value.expire_at;
  };
  EXPECT_EQ(expiry(Verb::kSet, {"v"}), kNoExpiry);
  EXPECT_EQ(expiry(Verb::kSet, {"v", "PXAT", "7"}), 7);
  EXPECT_EQ(expiry(Verb::kSet, {"v", "KEEPTTL"}), std::nullopt);
  EXPECT_EQ(expiry(Verb::kRestore, {"0", "v"}), kNoExpiry);
  EXPECT_EQ(expiry(Verb::kRestoreGroups, {"7", "v"}), 7);
}

}  // namespace
}  // namespace skein::storage
