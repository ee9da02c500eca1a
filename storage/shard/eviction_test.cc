// Which keys go when there is no room: the right ones, and no others.
#include "storage/shard/eviction.h"

#include <cmath>
#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/shard.h"
#include "storage/shard/shard_testing.h"
#include "storage/shard/string_effects.h"

namespace skein::storage {
namespace {

using First = EvictionRule::First;

constexpr UnixMillis kNow = 1'700'000'000'000;
constexpr int kKeys = 1000;

std::string Name(int i) { return "key:" + std::to_string(i); }

// The first half of its keys is the worse one to lose.
class EvictionTest : public testing::Test {
 protected:
  void Set(int i, UnixMillis expire_at = kNoExpiry) {
    SetString(shard_.context(), 0, Name(i), "value", expire_at, "set");
  }
  // Of the better half and of the other.
  std::pair<int, int> Left() {
    std::pair<int, int> left;
    for (int i = 0; i < kKeys; ++i) {
      if (shard_.Find(0, Name(i), Shard::Touch::kNo) != nullptr) ++(i < kKeys / 2 ? left.first : left.second);
    }
    return left;
  }
  Evicted Evict(const EvictionRule& rule, uint64_t keys) {
    shard_.Begin(now_);
    const Evicted gone = shard_.eviction().EvictSome(rule, UINT64_MAX, keys);
    shard_.End();
    return gone;
  }
  // Of 400 that go most are of the worse half, though only a few are looked at.
  void ExpectWorseToGo(const EvictionRule& rule) {
    const Evicted gone = Evict(rule, 400);
    EXPECT_EQ(gone.keys, 400u);
    EXPECT_GT(gone.bytes, 400u * 16);
    const auto [better, worse] = Left();
    EXPECT_EQ(better + worse, kKeys - 400);
    EXPECT_GT(better, kKeys / 2 * 8 / 10);
  }

  FakeLog log_;
  Shard shard_{ShardOptions{}, &log_};
  UnixMillis now_ = kNow;
};

TEST_F(EvictionTest, TheLeastRecentlyUsedGoFirst) {
  shard_.Begin(now_);
  for (int i = 0; i < kKeys; ++i) Set(i);
  shard_.End();
  now_ += 100'000;
  shard_.Begin(now_);
  for (int i = 0; i < kKeys / 2; ++i) shard_.Find(0, Name(i));
  shard_.End();
  ExpectWorseToGo({.first = First::kLeastRecent});
  EXPECT_EQ(shard_.eviction().evicted_keys(), 400u);
}

TEST_F(EvictionTest, AVictimThatHasExpiredCountsOnlyAsExpired) {
  shard_.Begin(now_);
  Set(0, now_ + 1);
  Set(1);
  shard_.End();
  now_ += 2;
  EXPECT_EQ(Evict({.first = First::kAny}, 2).keys, 2u);
  EXPECT_EQ(shard_.expiration().stats().keys, 1u);
  EXPECT_EQ(shard_.eviction().evicted_keys(), 1u);
}

TEST_F(EvictionTest, KeysBelowTheFloorStay) {
  const EvictionRule rule{.first = First::kSoonestGone, .only_expiring = true};
  shard_.Begin(now_);
  for (int i = 0; i < kKeys; ++i) Set(i, now_ + (i < kKeys / 2 ? 9000 : 1000));
  const Evicted none = shard_.eviction().EvictSome(rule, UINT64_MAX, kKeys, kAboveEveryScore);
  EXPECT_TRUE(none.keys == 0 && none.more && none.spared);
  const EvictionSurvey survey = shard_.eviction().survey();
  EXPECT_EQ(survey.keys, uint64_t{kKeys});
  EXPECT_EQ(survey.scores.front() - survey.scores.back(), 8000u);
  EXPECT_TRUE(shard_.eviction().EvictSome(rule, UINT64_MAX, kKeys, survey.scores.front()).spared);
  shard_.End();
  const auto [better, worse] = Left();
  EXPECT_EQ(better, kKeys / 2);
  EXPECT_LT(worse, kKeys / 4);
}

TEST_F(EvictionTest, TheLeastOftenUsedGoFirst) {
  shard_.access().set_rule({.counts = true});
  shard_.Begin(now_);
  for (int i = 0; i < kKeys; ++i) Set(i);
  for (int use = 0; use < 100; ++use) {
    for (int i = 0; i < kKeys / 2; ++i) shard_.Find(0, Name(i));
  }
  // The last use says nothing.
  for (int i = kKeys / 2; i < kKeys; ++i) shard_.Find(0, Name(i));
  shard_.End();
  ExpectWorseToGo({.first = First::kLeastUsed});
}

TEST_F(EvictionTest, ThoseThatExpireSoonestGoFirst) {
  shard_.Begin(now_);
  for (int i = 0; i < kKeys; ++i) Set(i, kNow + (i < kKeys / 2 ? 1'000'000 : 1000 + i));
  shard_.End();
  ExpectWorseToGo({.first = First::kSoonestGone, .only_expiring = true});
}

TEST_F(EvictionTest, KeysWithoutATimeToLiveStay) {
  for (const First first : {First::kLeastRecent, First::kLeastUsed, First::kSoonestGone, First::kAny}) {
    shard_.Begin(now_);
    for (int i = 0; i < kKeys; ++i) Set(i, i < kKeys / 2 ? kNoExpiry : kNow + 1'000'000);
    shard_.End();
    const Evicted gone = Evict({.first = first, .only_expiring = true}, kKeys);
    EXPECT_EQ(gone.keys, kKeys / 2u);
    EXPECT_FALSE(gone.more);
    EXPECT_EQ(Left(), std::pair(kKeys / 2, 0));
  }
}

TEST_F(EvictionTest, AllGoInTheEndAndAreLogged) {
  shard_.Begin(now_);
  for (int i = 0; i < kKeys; ++i)
    SetString(shard_.context(), static_cast<uint32_t>(i % 3), Name(i), "value", kNoExpiry, "set");
  shard_.End();
  log_.records.clear();
  EXPECT_EQ(Evict({.first = First::kAny}, UINT64_MAX).keys, uint64_t{kKeys});
  EXPECT_EQ(shard_.entry_bytes(), 0u);
  ASSERT_EQ(log_.records.size(), 1u);
  EXPECT_NE(log_.records[0].body.find("DEL:evicted"), std::string::npos);
  EXPECT_EQ(Evict({.first = First::kNone}, UINT64_MAX).keys, 0u);
}

TEST_F(EvictionTest, OnlyDatabasesInUseAreVisited) {
  const Keyspace& keyspace = shard_.keyspace();
  const auto used = [&] {
    uint64_t bytes = 0;
    for (uint32_t db = 0; db < keyspace.databases(); ++db) bytes += keyspace.db(db).bytes();
    EXPECT_EQ(keyspace.live_bytes(), bytes);
    return std::vector(keyspace.used_databases().begin(), keyspace.used_databases().end());
  };
  using List = std::vector<uint32_t>;
  EXPECT_EQ(used(), List());
  shard_.Begin(now_);
  for (const uint32_t db : {9, 2}) SetString(shard_.context(), db, "key", "value", kNow + 1000, "set");
  EXPECT_EQ(used(), (List{2, 9}));
  SwapDb(shard_.context(), 2, 11);
  EXPECT_EQ(used(), (List{9, 11}));
  shard_.FlushDb(9, /*lazy=*/false);
  EXPECT_EQ(used(), List{11});
  SetString(shard_.context(), 9, "key", "value", kNoExpiry, "set");
  EXPECT_EQ(used(), (List{9, 11}));
  shard_.End();
  EXPECT_EQ(Evict({.first = First::kLeastRecent}, UINT64_MAX).keys, 2u);
  used();
}

// A cache that asks for keys as people do: few of them most of the time. What it finds is near what a cache finds that
// keeps the best keys by knowing the future.
TEST_F(EvictionTest, ACacheFindsMostOfWhatItIsAskedFor) {
  constexpr int kRange = 20'000;
  constexpr uint64_t kRoom = 4000;
  std::vector<double> sums;
  double sum = 0;
  for (int i = 1; i <= kRange; ++i) sums.push_back(sum += 1.0 / i);
  const double best = sums[kRoom - 1] / sum;
  for (const First first : {First::kLeastRecent, First::kLeastUsed}) {
    shard_.access().set_rule({.counts = first == First::kLeastUsed});
    std::mt19937_64 random(1);
    int found = 0;
    int asked = 0;
    for (int i = 0; i < 400'000; ++i) {
      now_ += 20;
      const double at = std::uniform_real_distribution<double>(0, sum)(random);
      const auto key = static_cast<int>(std::lower_bound(sums.begin(), sums.end(), at) - sums.begin());
      shard_.Begin(now_);
      const bool hit = shard_.Find(0, Name(key)) != nullptr;
      if (!hit) {
        if (shard_.KeyCount(0) >= kRoom) shard_.eviction().EvictSome({.first = first}, 1, 1);
        Set(key);
      }
      shard_.End();
      log_.records.clear();
      if (i < 100'000) continue;
      ++asked;
      found += hit ? 1 : 0;
    }
    EXPECT_GT(static_cast<double>(found) / asked, best - (0.12)) << best;
  }
}

}  // namespace
}  // namespace skein::storage
