// Fields that go by themselves: effects, what is deleted when, and by whom.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "storage/keyspace/hash.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/hash_effects.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/shard.h"
#include "storage/shard/shard_testing.h"

namespace skein::storage {
namespace {

constexpr UnixMillis kNow = 1'700'000'000'000;

using Words = std::vector<std::string_view>;

class HashExpiryTest : public testing::Test, public MutationObserver {
 protected:
  HashExpiryTest() { shard_.notifier().AddObserver(this); }
  void OnChange(const Change& change) override {
    events_ += (events_.empty() ? "" : ", ") + std::string(change.event) + " " + std::string(change.key);
  }

  // A hash of `fields` fields f0, f1, …, the field i gone after now + first + i * step.
  void Make(const std::string& key, int fields, UnixMillis first, UnixMillis step, uint32_t db = 0) {
    shard_.Begin(kNow);
    for (int i = 0; i < fields; ++i) {
      const std::string field = "f" + std::to_string(i);
      HashSet(shard_.context(), db, key, Words{field, "value"}, "hset");
      HashExpire(shard_.context(), db, key, kNow + first + i * step, Words{field}, "hexpire");
    }
    shard_.End();
    events_.clear();
  }
  uint64_t Size(const std::string& key, uint32_t db = 0) {
    const Entry* const entry = shard_.keyspace().db(db).Find(key);
    return entry == nullptr ? 0 : Hash(*entry).size();
  }
  Expiration::Slice Expire(UnixMillis now, uint32_t most = 1000) {
    shard_.Begin(now);
    const Expiration::Slice slice = shard_.expiration().ExpireSome(most);
    shard_.End();
    return slice;
  }

  FakeLog log_;
  Shard shard_{{}, &log_};
  std::string events_;
};

TEST_F(HashExpiryTest, FieldsGoOnceTheirTimeHasPassedAndTheHashWithTheLast) {
  Make("h", 3, 10, 10);
  Expire(kNow + 10);
  EXPECT_EQ(Size("h"), 3u);
  Expire(kNow + 11);
  EXPECT_EQ(Size("h"), 2u);
  EXPECT_EQ(events_, "hexpired h");
  events_.clear();
  Expire(kNow + 1000);
  EXPECT_EQ(events_, "hexpired h, del h");
  EXPECT_EQ(shard_.KeyCount(0), 0u);
  EXPECT_EQ(shard_.expiration().stats().fields, 3u);
  EXPECT_EQ(shard_.expiration().stats().active_fields, 3u);
  EXPECT_EQ(shard_.expiration().stats().keys, 0u);
}

// However many hashes there are whose fields have time: what is due is found without looking at them.
TEST_F(HashExpiryTest, WhatWasDueFirstGoesFirstInBoundedSlices) {
  for (int i = 0; i < 2000; ++i) Make("later" + std::to_string(i), 1, 1'000'000 + i, 0);
  for (int i = 0; i < 30; ++i) Make("due" + std::to_string(i), 2, 100 - i, 0, /*db=*/static_cast<uint32_t>(i % 2));
  EXPECT_EQ(shard_.PartlyExpiringKeyCount(0), 2015u);
  EXPECT_TRUE(Expire(kNow + 200, 4).more_due);
  EXPECT_EQ(Size("due28") + Size("due26"), 0u);  // of database 0
  EXPECT_EQ(Size("due24"), 2u);
  // Databases take turns.
  EXPECT_TRUE(Expire(kNow + 200, 4).more_due);
  EXPECT_EQ(Size("due29", 1) + Size("due27", 1), 0u);
  EXPECT_FALSE(Expire(kNow + 200).more_due);
  EXPECT_EQ(shard_.PartlyExpiringKeyCount(0), 2000u);
  EXPECT_EQ(shard_.PartlyExpiringKeyCount(1), 0u);
  EXPECT_EQ(shard_.expiration().stats().fields, 60u);
}

TEST_F(HashExpiryTest, ALargeHashLosesThoseOfTheSecondsThatHavePassed) {
  constexpr int kFields = 5000;
  Make("h", kFields, 0, 1);
  ASSERT_EQ(shard_.keyspace().db(0).Find("h")->encoding(), Encoding::kHashTable);
  Expire(kNow + 999);
  EXPECT_EQ(Size("h"), kFields);
  Expire(kNow + 1500, 300);
  EXPECT_EQ(Size("h"), kFields - 300);
  while (Expire(kNow + 1500, 300).more_due) {
  }
  EXPECT_EQ(Size("h"), kFields - 1000);
  while (Expire(kNow + kFields + 1000, 300).more_due) {
  }
  EXPECT_EQ(shard_.KeyCount(0), 0u);
}

TEST_F(HashExpiryTest, OnlyWhoDecidesExpiryDeletes) {
  Make("h", 2, 10, 0);
  const std::string field = "f1";
  shard_.expiration().set_enabled(false);
  shard_.Begin(kNow + 20);
  shard_.expiration().ExpireFields(0, std::string("h"), Words{field, "none"});
  EXPECT_EQ(shard_.End(), 0u);
  EXPECT_EQ(Size("h"), 2u);
  shard_.expiration().set_enabled(true);
  shard_.Begin(kNow + 20);
  shard_.expiration().ExpireFields(0, std::string("h"), Words{field, "none"});
  shard_.End();
  EXPECT_EQ(log_.records.back().body, "*3\r\n$13\r\nHDEL:hexpired\r\n$1\r\nh\r\n$2\r\nf1\r\n");
  EXPECT_EQ(Size("h"), 1u);
  EXPECT_EQ(shard_.expiration().stats().fields, 1u);
  EXPECT_EQ(shard_.expiration().stats().active_fields, 0u);
}

TEST_F(HashExpiryTest, AKeyThatHasExpiredGoesAsAWhole) {
  Make("h", 3, 10, 10);
  shard_.Begin(kNow);
  SetKeyExpiry(shard_.context(), 0, std::string("h"), kNow + 5);
  shard_.End();
  events_.clear();
  Expire(kNow + 20);
  EXPECT_EQ(events_, "expired h");
  EXPECT_EQ(shard_.expiration().stats().fields, 0u);
}

// The times of fields follow whatever happens to the key, and are forgotten with it.
TEST_F(HashExpiryTest, TimesFollowTheKey) {
  Make("h", 1, 10, 0);
  shard_.Begin(kNow);
  CopyKey(shard_.context(), 0, std::string("h"), 1, std::string("copy"));
  RenameKey(shard_.context(), 0, std::string("h"), std::string("renamed"));
  CopyKey(shard_.context(), 0, std::string("renamed"), 0, std::string("persists"));
  HashPersist(shard_.context(), 0, std::string("persists"), Words{"f0"}, "hpersist");
  shard_.End();
  EXPECT_EQ(shard_.PartlyExpiringKeyCount(0), 1u);
  EXPECT_EQ(shard_.PartlyExpiringKeyCount(1), 1u);
  Expire(kNow + 20);
  EXPECT_EQ(shard_.KeyCount(0), 1u);
  EXPECT_EQ(shard_.KeyCount(1), 0u);
  EXPECT_EQ(Size("persists"), 1u);
  Make("h", 1, 10, 0);
  shard_.Begin(kNow);
  shard_.FlushAll(/*lazy=*/false);
  shard_.End();
  EXPECT_EQ(shard_.PartlyExpiringKeyCount(0), 0u);
  EXPECT_FALSE(Expire(kNow + 20).more_due);
}

TEST_F(HashExpiryTest, MemoryOfTheIndexIsCountedAndGivenBack) {
  const uint64_t before = shard_.used_bytes();
  for (int i = 0; i < 3000; ++i) Make("h" + std::to_string(i), 1, i, 0);
  const uint64_t timed = shard_.used_bytes();
  shard_.Begin(kNow);
  for (int i = 0; i < 3000; ++i) HashPersist(shard_.context(), 0, "h" + std::to_string(i), Words{"f0"}, "hpersist");
  shard_.End();
  // A hash's place in the index.
  EXPECT_GT(timed - shard_.used_bytes(), 3000u * 16);
  EXPECT_LT(timed - shard_.used_bytes(), 3000u * 40);
  for (int i = 0; i < 3000; ++i) {
    shard_.Begin(kNow);
    shard_.Delete(0, "h" + std::to_string(i), "del", /*lazy=*/false);
    shard_.End();
  }
  EXPECT_LE(shard_.used_bytes(), before + 4096);
}

}  // namespace
}  // namespace skein::storage
