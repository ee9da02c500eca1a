// Import and restore to a time handle an effect that they have never heard of, from its row alone.
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <set>
#include <string>

#include "ops/admin/archive/key_partition.h"
#include "ops/admin/archive/replay_shard.h"
#include "ops/admin/feed/key_feed.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/record.h"
#include "storage/shard/string_effects.h"

namespace skein::admin {
namespace {

// "POUR from INTO to" appends the string `from` to `to`, and deletes `from`. No real effect writes a key in that place.
void ApplyPour(storage::Shard& shard, const storage::AppliedEffect& e) {
  const storage::Entry* const from = shard.keyspace().db(e.db).Find(e.key);
  if (from == nullptr) return;
  storage::IntText scratch;
  storage::AppendString(shard.context(), e.db, storage::Key(e.words[1]), std::string(from->string(&scratch)));
  shard.Delete(e.db, e.key, "del", /*lazy=*/false);
}

constexpr storage::EffectShape kPourShape{.others = storage::KeyAccess::kReadWrite, .first_other = 1};
constexpr storage::EffectRow kPourRow{"POUR", "", 1, kPourShape, 2, 2, nullptr, ApplyPour};

class NewEffect : public testing::Test {
 protected:
  void SetUp() override {
    storage::SetEffectForTest(&kPourRow);
    storage::AppendResp({"POUR", "jug", "INTO", "cup"}, &body_);
    ASSERT_TRUE(storage::ParseEffects({}, 0, body_, &parsed_).ok());
  }
  void TearDown() override { storage::SetEffectForTest(nullptr); }

  std::string body_;
  storage::ParsedEffects parsed_;
};

TEST_F(NewEffect, ImportCopiesBothKeysAgain) {
  std::set<std::string> changed;
  KeyFeed::Listener listener;
  listener.on_key = [&changed](uint32_t, std::string_view key) { changed.emplace(key); };
  listener.Report(parsed_);
  EXPECT_EQ(changed, (std::set<std::string>{"cup", "jug"}));
}

TEST_F(NewEffect, RestoreReplaysBothKeysInOneBin) {
  KeyPartition partition(SIZE_MAX);
  const storage::Key jug("jug"), cup("cup");
  ASSERT_NE(partition.BinOf(jug), partition.BinOf(cup));
  partition.Link(parsed_.effects[0], parsed_.WordsOf(parsed_.effects[0]));
  EXPECT_EQ(partition.BinOf(jug), partition.BinOf(cup));
}

TEST_F(NewEffect, RestoreDecodesBothStoredValues) {
  struct Restored : storage::RdbVisitor {
    absl::Status OnItem(const storage::RdbItem& item) override {
      storage::IntText scratch;
      strings.emplace(item.key, storage::StringOf(item, &scratch));
      return absl::OkStatus();
    }
    std::map<std::string, std::string> strings;
  } restored;
  setenv("TMPDIR", testing::TempDir().c_str(), /*overwrite=*/1);
  const auto values = ScratchFile::Create();
  ASSERT_TRUE(values.ok()) << values.status();
  ASSERT_TRUE((*values)->Append("\4milk\4tea ").ok());
  ReplayShard shard({}, values->get());
  ASSERT_TRUE(shard.Put(0, "jug", {.offset = 0, .size = 5}).ok());
  ASSERT_TRUE(shard.Put(0, "cup", {.offset = 5, .size = 5}).ok());
  ASSERT_TRUE(shard.Apply(0, 1, body_).ok());
  ASSERT_TRUE(shard.Visit(&restored).ok());
  EXPECT_EQ(restored.strings, (std::map<std::string, std::string>{{"cup", "tea milk"}}));
}

}  // namespace
}  // namespace skein::admin
