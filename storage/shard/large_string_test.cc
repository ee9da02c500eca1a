#include <random>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/snapshot_fixture.h"
#include "storage/shard/string_effects.h"

namespace skein::storage {
namespace {

using LargeStringTest = SnapshotTest;

TEST_F(LargeStringTest, OverwritingLeavesSharesAsTheyWereAndNothingOfTheOldValue) {
  constexpr size_t kSizes[] = {kEmbedLimit, 9000, kBlobLimit, 100'000};
  std::mt19937 random(1);
  std::vector<std::pair<EntryPtr, std::string>> shares;
  IntText scratch;
  size_t size = 0;
  for (int i = 0; i < 1000; ++i) {
    if (i % 8 == 0) size = kSizes[random() % std::size(kSizes)];
    std::string text(size - 300 + random() % 600, static_cast<char>('a' + i % 26));
    text[random() % text.size()] = '!';
    const UnixMillis expire_at = random() % 4 == 0 ? kNow + i + 1 : kNoExpiry;
    Set(0, "key", text, expire_at);
    shard_.Begin(kNow);
    if (random() % 3 == 0) {
      SetRange(shard_.context(), 0, "key", text.size() + 200, "end");
      text += std::string(200, '\0') + "end";
    }
    const Entry& entry = *shard_.Find(0, "key");
    ASSERT_TRUE(entry.string(&scratch) == text) << i;
    ASSERT_EQ(entry.expire_at(), expire_at);
    ASSERT_EQ(shard_.ExpiringKeyCount(0), expire_at == kNoExpiry ? 0u : 1u);
    ASSERT_EQ(shard_.entry_bytes(), entry.memory_usage());
    if (random() % 5 == 0) shares.emplace_back(EntryOps::ShareString(&entry), text);
    shard_.End();
  }
  for (const auto& [share, text] : shares) EXPECT_TRUE(share->string(&scratch) == text);
}

}  // namespace
}  // namespace skein::storage
