// What a snapshot costs those who go on, and what it leaves behind. That it is right: snapshot_model_test.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "storage/base/background_free.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/snapshot_fixture.h"
#include "storage/shard/string_effects.h"

namespace skein::storage {
namespace {

TEST_F(SnapshotTest, TellsItsLsnAndWhatThereIs) {
  Fill(0, 10);
  Fill(2, 5);
  Set(2, "expiring", "x", kNow + 1000);
  const absl::StatusOr<SnapshotStart> start = Begin();
  ASSERT_TRUE(start.ok());
  EXPECT_EQ(start->lsn, log_.end());
  ASSERT_EQ(start->databases.size(), 2u);
  EXPECT_EQ(start->databases[0].db, 0u);
  EXPECT_EQ(start->databases[0].keys, 10u);
  EXPECT_EQ(start->databases[0].expiring, 0u);
  EXPECT_EQ(start->databases[1].db, 2u);
  EXPECT_EQ(start->databases[1].keys, 6u);
  EXPECT_EQ(start->databases[1].expiring, 1u);
  EXPECT_EQ(shard_.snapshots().Begin({budget_, sink_}).status().code(), absl::StatusCode::kFailedPrecondition);
  Finish();
  EXPECT_FALSE(shard_.snapshots().running());
  EXPECT_EQ(shard_.snapshots().Step(1), SnapshotStep::kNone);
}

TEST_F(SnapshotTest, OfNothingIsWholeAtOnce) {
  ASSERT_TRUE(Begin().ok());
  Set(0, "later", "x");
  EXPECT_EQ(shard_.snapshots().Step(1), SnapshotStep::kDone);
  Check();
}

TEST_F(SnapshotTest, AnEffectSavesNoMoreThanTheBucketsItTouches) {
  constexpr int kKeys = 20'000;
  Fill(0, kKeys);
  Fill(1, 100);
  ASSERT_TRUE(Begin().ok());
  // A key is in one bucket; where it comes or goes, one bucket splits or two merge. Chains are short.
  constexpr uint64_t kBuckets = 3, kLongestChain = 4 * Bucket::kEntries;
  uint64_t saved = 0;
  const auto most = [&](uint64_t keys) {
    EXPECT_LE(shard_.snapshots().saved_keys() - saved, keys * kBuckets * kLongestChain);
    saved = shard_.snapshots().saved_keys();
  };
  for (int i = 0; i < kKeys; i += 7) {
    shard_.Begin(kNow);
    const Key key(TaggedKey(i));
    const std::string text = TaggedKey(i);
    switch (i % 9) {
      case 0:
        SetString(shard_.context(), 0, Key(text), "new", kNoExpiry, "set");
        most(1);
        break;
      case 1:
        shard_.Delete(0, Key(text), "del", false);
        most(1);
        break;
      case 2:
        SetKeyExpiry(shard_.context(), 0, Key(text), kNow + 5000);
        most(1);
        break;
      case 3:
        AppendString(shard_.context(), 0, Key(text), "suffix");
        most(1);
        break;
      case 4:
        SetRange(shard_.context(), 0, Key(text), 2, "range");
        most(1);
        break;
      case 5:
        RenameKey(shard_.context(), 0, Key(text), Key(TaggedKey(i + kKeys)));
        most(2);
        break;
      case 6:
        CopyKey(shard_.context(), 0, Key(text), 1, Key(TaggedKey(i + kKeys)));
        most(2);
        break;
      case 7:
        MoveKey(shard_.context(), 0, Key(text), 1);
        most(2);
        break;
      default:
        SetString(shard_.context(), 0, Key(TaggedKey(i + kKeys)), "more", kNoExpiry, "set");
        most(1);
    }
    shard_.End();
  }
  EXPECT_GT(saved, 0u);
  // A read saves nothing, even if it updates access data.
  shard_.Begin(kNow + 60'000);
  for (int i = 0; i < kKeys; ++i) shard_.Find(0, Key(TaggedKey(i)));
  shard_.End();
  // (Keys that had expired meanwhile have been deleted.)
  EXPECT_LT(shard_.snapshots().saved_keys(), static_cast<uint64_t>(kKeys));
  // Nor does any effect on all keys.
  saved = shard_.snapshots().saved_keys();
  shard_.Begin(kNow);
  SwapDb(shard_.context(), 0, 1);
  shard_.FlushDb(0, false);
  shard_.FlushAll(false);
  shard_.End();
  EXPECT_EQ(shard_.snapshots().saved_keys(), saved);
  Finish();
}

TEST_F(SnapshotTest, MemoryFallsWhileWhatWasFlushedIsSaved) {
  Fill(0, 20'000);
  Set(0, TaggedKey(7), std::string(1u << 20, 'L'));
  Set(0, TaggedKey(8), "x", kNow + 1000);
  const uint64_t before = shard_.used_bytes();
  ASSERT_TRUE(Begin().ok());
  ASSERT_EQ(shard_.snapshots().Step(2000), SnapshotStep::kMore);
  shard_.Begin(kNow);
  shard_.FlushAll(true);
  shard_.End();
  EXPECT_EQ(shard_.KeyCount(0), 0u);
  // A fresh database in its place costs next to nothing; the rest is kept, and counted.
  EXPECT_GE(shard_.used_bytes(), before);
  EXPECT_GT(shard_.snapshots().kept_bytes(), before - (64u << 10));
  Set(0, "new", "not in the snapshot");
  uint64_t last = shard_.used_bytes();
  int falls = 0;
  while (shard_.snapshots().Step(500) == SnapshotStep::kMore) {
    sink_->ReadAll();
    falls += shard_.used_bytes() < last;
    last = shard_.used_bytes();
  }
  EXPECT_GT(falls, 20);
  Check();
  while (shard_.Housekeep()) {
  }
  EXPECT_EQ(shard_.KeyCount(0), 1u);
}

TEST_F(SnapshotTest, WhatIsFlushedWhenItIsSavedIsFreed) {
  Fill(0, 5000);
  Fill(1, 5000);
  ASSERT_TRUE(Begin().ok());
  // Database 0 is done first.
  while (shard_.snapshots().saved_keys() <= 5000) ASSERT_EQ(shard_.snapshots().Step(10), SnapshotStep::kMore);
  const uint64_t chunk = shard_.snapshots().kept_bytes();
  shard_.Begin(kNow);
  shard_.FlushDb(0, true);
  shard_.End();
  EXPECT_EQ(shard_.snapshots().kept_bytes(), chunk);
  Finish();
}

TEST_F(SnapshotTest, LongStringsAreSharedUntilTheyChange) {
  const std::string value(1u << 20, 'v');
  Set(0, "long", value);
  Set(0, "longer", value + value);
  Set(0, "short of it", std::string(4096, 's'));
  // Where a byte of the long one stands.
  const auto place_of = [&](size_t offset) {
    const char* place = nullptr;
    shard_.Find(0, Key("long"))->ForEachPart(offset, 1, [&place](std::string_view part) { place = part.data(); });
    return place;
  };
  const size_t last = value.size() - 1;
  shard_.Begin(kNow);
  const char* const first_at = place_of(0);
  const char* const last_at = place_of(last);
  shard_.End();
  const uint64_t used = shard_.used_bytes();
  ASSERT_TRUE(Begin().ok());
  // Saved by the effect, not copied by that: but then changed in place, and so copied there.
  shard_.Begin(kNow);
  EXPECT_EQ(AppendString(shard_.context(), 0, "long", "!"), value.size() + 1);
  EXPECT_EQ(place_of(0), first_at);
  EXPECT_NE(place_of(last), last_at);
  EXPECT_EQ(SetRange(shard_.context(), 0, "long", 0, "V"), value.size() + 1);
  const char* const now_at = place_of(0);
  EXPECT_NE(now_at, first_at);
  EXPECT_EQ(SetRange(shard_.context(), 0, "long", 1, "V"), value.size() + 1);
  EXPECT_EQ(place_of(0), now_at) << "nobody shares the new one";
  EXPECT_TRUE(shard_.Delete(0, "longer", "del", false));
  shard_.End();
  while (shard_.Housekeep()) {
  }
  EXPECT_LT(shard_.used_bytes() - shard_.snapshots().kept_bytes(), used);
  ASSERT_EQ(shard_.snapshots().Step(100), SnapshotStep::kDone);
  EXPECT_GE(budget_->bytes(), 3 * value.size()) << "held by the chunk alone";
  Check();
}

TEST_F(SnapshotTest, AStringIsFreedByWhoeverDropsItLast) {
  const std::string value(1u << 20, 'v');
  for (int i = 0; i < 20; ++i) Set(0, TaggedKey(i), value);
  const uint64_t used = shard_.used_bytes();
  ASSERT_TRUE(Begin().ok());
  ASSERT_EQ(shard_.snapshots().Step(1000), SnapshotStep::kDone);
  EXPECT_EQ(shard_.used_bytes(), used) << "sharing costs nothing";
  shard_.Begin(kNow);
  for (int i = 0; i < 20; i += 2) shard_.Delete(0, Key(TaggedKey(i)), "del", true);
  shard_.End();
  while (shard_.Housekeep()) {
  }
  EXPECT_LT(shard_.used_bytes(), used - 10 * value.size() + (64u << 10));
  EXPECT_GE(budget_->bytes(), 20 * value.size());
  Check();  // drops the chunks: sanitizers would tell of a leak or of a second free
  shard_.Begin(kNow);
  IntText scratch;
  for (int i = 1; i < 20; i += 2) EXPECT_EQ(shard_.Find(0, Key(TaggedKey(i)))->string(&scratch), value);
  shard_.End();
}

// A bucket's version has 16 bits. However many snapshots have been cancelled since it was saved, it must not look
// saved.
TEST_F(SnapshotTest, VersionsThatComeRoundAreNotTakenForSaved) {
  constexpr int kKeys = 3000, kRound = 1 << 16;
  Fill(0, kKeys);
  ASSERT_TRUE(Begin().ok());
  Finish();
  const auto sink = std::make_shared<HoldingSink>();
  for (const int rounds : {kRound - 1, kRound, kRound + 1, 2 * kRound - 1}) {
    for (int i = 0; i < rounds; ++i) {
      ASSERT_TRUE(shard_.snapshots().Begin({budget_, sink}).ok());
      if (i % 1000 == 0) {
        Set(0, TaggedKey(i % kKeys), "touched " + std::to_string(i));
        shard_.snapshots().Step(20);
      }
      shard_.snapshots().Cancel();
      if (i % 1000 == 0) sink->ReadAll();
    }
    ASSERT_TRUE(Begin().ok());
    Finish();
  }
}

TEST_F(SnapshotTest, L12_ACancelledOneLeavesTheShardAsItWas) {
  Fill(0, 5000);
  Fill(1, 5000);
  const Picture before = PictureOf(shard_);
  ASSERT_TRUE(Begin().ok());
  shard_.snapshots().Step(3000);
  shard_.snapshots().Cancel();
  EXPECT_FALSE(shard_.snapshots().running());
  EXPECT_EQ(sink_->ends(), 1);
  EXPECT_EQ(sink_->end()->code(), absl::StatusCode::kCancelled);
  EXPECT_EQ(shard_.snapshots().kept_bytes(), 0u);
  EXPECT_EQ(PictureOf(shard_), before);
  shard_.snapshots().Cancel();
  EXPECT_EQ(sink_->ends(), 1);
  // What was kept for it alone is freed in steps.
  const uint64_t empty = Shard({0, 1, 4}, nullptr).used_bytes();
  ASSERT_TRUE(Begin().ok());
  shard_.Begin(kNow);
  shard_.FlushAll(false);
  shard_.End();
  shard_.snapshots().Cancel();
  EXPECT_GT(shard_.used_bytes(), empty + (200u << 10));
  while (shard_.Housekeep()) {
  }
  EXPECT_EQ(shard_.used_bytes(), empty);
}

TEST_F(SnapshotTest, TheShardMayGoWhileOneRuns) {
  auto shard = std::make_unique<Shard>(ShardOptions{0, 1, 4}, nullptr);
  shard->Begin(kNow);
  for (int i = 0; i < 1000; ++i)
    SetString(shard->context(), 0, Key(TaggedKey(i)), std::string(5000, 'x'), kNoExpiry, "set");
  shard->End();
  const auto sink = std::make_shared<HoldingSink>();
  const auto budget = std::make_shared<SnapshotBudget>(kPlenty, nullptr);
  ASSERT_TRUE(shard->snapshots().Begin({budget, sink}).ok());
  shard->snapshots().Step(500);
  shard->Begin(kNow);
  shard->FlushAll(true);
  shard->End();
  shard.reset();
  EXPECT_EQ(sink->end()->code(), absl::StatusCode::kCancelled);
  sink->ReadAll();
  EXPECT_GT(sink->collected().contents().size(), 400u);
  EXPECT_EQ(budget->bytes(), 0u);
}

TEST(Snapshot, TheSinkMayBeginTheNextOneAtTheEnd) {
  class Chain final : public SnapshotSink {
   public:
    explicit Chain(Shard* shard) : shard_(*shard) {}
    void Take(uint32_t, std::unique_ptr<SnapshotChunk> chunk) override { keys += chunk->keys(); }
    void End(uint32_t, absl::Status status) override {
      ASSERT_TRUE(status.ok());
      if (next != nullptr) {
        ASSERT_TRUE(shard_.snapshots().Begin({std::make_shared<SnapshotBudget>(kPlenty, nullptr), next}).ok());
      }
    }
    uint64_t keys = 0;
    std::shared_ptr<Chain> next;

   private:
    Shard& shard_;
  };
  Shard shard({0, 1, 1}, nullptr);
  shard.Begin(kNow);
  for (int i = 0; i < 100; ++i) SetString(shard.context(), 0, Key(TaggedKey(i)), "x", kNoExpiry, "set");
  shard.End();
  const auto first = std::make_shared<Chain>(&shard), second = std::make_shared<Chain>(&shard);
  first->next = second;
  ASSERT_TRUE(shard.snapshots().Begin({std::make_shared<SnapshotBudget>(kPlenty, nullptr), first}).ok());
  EXPECT_EQ(shard.snapshots().Step(1000), SnapshotStep::kDone);
  EXPECT_TRUE(shard.snapshots().running());
  EXPECT_EQ(shard.snapshots().Step(1000), SnapshotStep::kDone);
  EXPECT_EQ(first->keys, 100u);
  EXPECT_EQ(second->keys, 100u);
}

TEST(SnapshotChunk, MayBeReadTwice) {
  Shard shard({0, 1, 1}, nullptr);
  shard.Begin(kNow);
  for (int i = 0; i < 50; ++i)
    SetString(shard.context(), 0, Key(TaggedKey(i)), std::to_string(i * 1000), kNow + i, "set");
  shard.End();
  class Twice final : public SnapshotSink {
   public:
    void Take(uint32_t, std::unique_ptr<SnapshotChunk> chunk) override {
      // All views of a reading are valid together.
      std::vector<RdbItem> items, again;
      chunk->ForEach([&](const RdbItem& item) { items.push_back(item); });
      chunk->ForEach([&](const RdbItem& item) { again.push_back(item); });
      ASSERT_EQ(items.size(), 50u);
      ASSERT_EQ(again.size(), 50u);
      for (size_t i = 0; i < items.size(); ++i) {
        EXPECT_EQ(items[i].string, again[i].string);
        const int n = std::stoi(std::string(items[i].key.substr(3)));
        EXPECT_EQ(items[i].string, std::to_string(n * 1000));
        EXPECT_EQ(items[i].expire_at, kNow + n);
        EXPECT_EQ(items[i].use, KeyUse());
      }
    }
    void End(uint32_t, absl::Status) override {}
  };
  const SnapshotOptions options{std::make_shared<SnapshotBudget>(kPlenty, nullptr), std::make_shared<Twice>()};
  ASSERT_TRUE(shard.snapshots().Begin(options).ok());
  EXPECT_EQ(shard.snapshots().Step(1000), SnapshotStep::kDone);
}

TEST(Changes, CountEffectsAndEachKeyThatIsFlushed) {
  Shard shard({0, 1, 4}, nullptr);
  shard.Begin(kNow);
  for (int i = 0; i < 10; ++i) SetString(shard.context(), 0, Key(TaggedKey(i)), "x", kNow + 1000, "set");
  EXPECT_EQ(shard.effect_log().changes(), 10u);
  shard.Delete(0, "absent", "del", false);
  shard.Find(0, Key(TaggedKey(1)));
  EXPECT_EQ(shard.effect_log().changes(), 10u);
  shard.Delete(0, Key(TaggedKey(0)), "del", false);
  RenameKey(shard.context(), 0, Key(TaggedKey(1)), Key(TaggedKey(20)));
  EXPECT_EQ(shard.effect_log().changes(), 12u);
  const uint64_t before = shard.effect_log().changes();
  shard.FlushAll(false);
  EXPECT_EQ(shard.effect_log().changes(), before + 9 + 1) << "its keys, and itself";
  shard.End();
}

}  // namespace
}  // namespace skein::storage
