// Expiry and eviction take bounded steps and are fair across databases and slots.
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "storage/keyspace/keyspace.h"
#include "storage/shard/eviction.h"
#include "storage/shard/hash_effects.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/shard.h"
#include "storage/shard/string_effects.h"

namespace skein::storage {
namespace {

class BackgroundWorkTest : public testing::Test {
 protected:
  static constexpr UnixMillis kStart = 1'700'000'000'000, kLater = kStart + 100'000, kFar = kLater * 2;
  static constexpr uint32_t kStep = 32;

  BackgroundWorkTest() { shard_.Begin(kStart); }

  void Fill(uint32_t db, const std::string& prefix, int keys, UnixMillis expire_at = kNoExpiry) {
    for (int i = 0; i < keys; ++i) SetString(shard_.context(), db, prefix + std::to_string(i), "v", expire_at, "set");
  }
  void FillHashes(const std::string& prefix, int keys, UnixMillis field_expires_at) {
    for (int i = 0; i < keys; ++i) {
      const std::string key = prefix + std::to_string(i);
      HashSet(shard_.context(), 0, key, std::array<std::string_view, 2>{"f", "v"}, "hset");
      HashExpire(shard_.context(), 0, key, field_expires_at, std::array<std::string_view, 1>{"f"}, "hexpire");
    }
  }
  void Hide(std::string_view tag) {
    shard_.migration().pinned_slots().set_hidden(std::make_shared<SlotSet>(SlotSet().set(KeySlot(tag))));
  }
  // What the loop does after one tick.
  void ExpireCycle() {
    shard_.Begin(kLater);
    for (int steps = 0; shard_.expiration().ExpireSome(kStep).more_due; ++steps) ASSERT_LT(steps, 1000);
  }
  uint64_t Evict(EvictionRule::First first, uint64_t keys) {
    return shard_.eviction().EvictSome({.first = first}, UINT64_MAX, keys).keys;
  }

  Shard shard_{{.databases = 40}, nullptr};
};

TEST_F(BackgroundWorkTest, LongLivedKeysDoNotDelayExpiryInOtherDatabases) {
  for (uint32_t db = 0; db < 39; ++db) Fill(db, "session", 200, kFar);
  Fill(39, "timer", 1000, kStart + 1);
  for (int tick = 0; tick < 3; ++tick) ExpireCycle();
  EXPECT_EQ(shard_.KeyCount(39), 0U);
}

TEST(ExpiryBounds, TheWorkDependsOnTheExpiredKeysOnly) {
  constexpr uint32_t kKeys = 20'000, kDue = 20;
  Database db(0, 1);
  for (uint32_t i = 0; i < kKeys; ++i) {
    const std::string name = std::to_string(i);
    db.Insert(name, EntryOps::NewString(name, StringValue::Of("v"), i < kKeys - kDue ? 1000 : 10, 0));
  }
  std::vector<const Entry*> due;
  EXPECT_EQ(db.SweepExpired(10, kKeys, &due).work, 0U);
  EXPECT_LT(db.SweepExpired(11, kKeys, &due).work, 10 * kDue);
  EXPECT_EQ(due.size(), kDue);
  EXPECT_EQ(db.SweepExpired(1000, kKeys, &due).work, 0U);
}

TEST_F(BackgroundWorkTest, NoExpiredKeyIsMissedWhileTheIndexGrowsAndShrinks) {
  std::mt19937 random(1);
  std::map<std::string, UnixMillis> model;
  UnixMillis now = kStart;
  for (const int writes : {12'000, 2000, 0, 500, 0, 0, 10, 0, 0, 0, 300, 0}) {
    for (int i = 0; i < writes; ++i) {
      const std::string key = std::to_string(random() % 20'000);
      SetString(shard_.context(), 0, key, "v", model[key] = now + 1 + static_cast<UnixMillis>(random() % 3000), "set");
      if (i % 50 != 0) continue;
      shard_.Begin(++now);
      shard_.expiration().ExpireSome(4);
    }
    shard_.Begin(now += 1000);
    // The first sweep may have begun earlier.
    for (int sweeps = 0; sweeps < 2;) sweeps += shard_.expiration().ExpireSome(kStep).more_due ? 0 : 1;
    std::erase_if(model, [now](const auto& key) { return key.second < now; });
    ASSERT_EQ(shard_.KeyCount(0), model.size());
  }
}

TEST_F(BackgroundWorkTest, KeysThatExpireDuringAnImportGoAfterIt) {
  Fill(0, "{import}", 500, kStart + 1);
  Hide("import");
  ExpireCycle();
  EXPECT_EQ(shard_.KeyCount(0), 500U);
  shard_.migration().pinned_slots().set_hidden(nullptr);
  shard_.Begin(kLater + 2000);
  EXPECT_EQ(shard_.expiration().ExpireSome(1000).expired, 500U);
}

TEST_F(BackgroundWorkTest, MassExpiryDoesNotDelayOtherDatabases) {
  Fill(0, "many", 5000, kStart + 1);
  shard_.Begin(kStart + 2);
  ASSERT_TRUE(shard_.expiration().ExpireSome(kStep).more_due);
  Fill(1, "few", 10, kStart + 3);
  shard_.Begin(kLater);
  for (int step = 0; step < 2; ++step) shard_.expiration().ExpireSome(kStep);
  EXPECT_EQ(shard_.KeyCount(1), 0U);
}

TEST_F(BackgroundWorkTest, AnImportDoesNotDelayExpiryInOtherSlots) {
  Fill(0, "{import}key", 5000, kFar);
  FillHashes("{import}hash", 100, kStart + 1);
  Fill(0, "{own}key", 200, kStart + 2);
  FillHashes("{own}hash", 100, kStart + 2);
  Hide("import");
  for (int tick = 0; tick < 15; ++tick) ExpireCycle();
  EXPECT_EQ(shard_.KeyCount(0), 5100U);
  shard_.migration().pinned_slots().set_hidden(nullptr);
  ExpireCycle();
  EXPECT_EQ(shard_.KeyCount(0), 5000U);
}

TEST_F(BackgroundWorkTest, ExpiredHashesWithDueFieldsGoInSteps) {
  FillHashes("h", 1000, kStart + 1);
  for (int i = 0; i < 1000; ++i) SetKeyExpiry(shard_.context(), 0, "h" + std::to_string(i), kStart + 1);
  shard_.Begin(kLater);
  EXPECT_TRUE(shard_.expiration().ExpireSome(kStep).more_due);
  EXPECT_GT(shard_.KeyCount(0), 850U);
}

TEST_F(BackgroundWorkTest, RandomEvictionTakesTheSameShareOfEachDatabase) {
  Fill(0, "k", 1000);
  Fill(1, "k", 3000);
  EXPECT_EQ(Evict(EvictionRule::First::kAny, 2000), 2000U);
  EXPECT_NEAR(static_cast<double>(shard_.KeyCount(0)), 500, 100);
}

TEST_F(BackgroundWorkTest, OlderKeysOfAnImportDoNotStopEviction) {
  Fill(0, "{import}", 2000);
  shard_.Begin(kLater);
  Fill(0, "{own}", 1000);
  Hide("import");
  EXPECT_EQ(Evict(EvictionRule::First::kLeastRecent, 500), 500U);
  EXPECT_EQ(shard_.KeyCountInSlot(0, KeySlot("import")), 2000U);
}

}  // namespace
}  // namespace skein::storage
