#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/shard/shard.h"
#include "storage/shard/use_hints.h"

namespace skein::storage {
namespace {

constexpr UnixMillis kUseTime = 1'700'000'000'000;

TEST(KeyUse, AUseByAFasterClockIsRecent) {
  for (const bool counts : {false, true}) {
    const AccessRule rule{.counts = counts, .evicts_by_use = true};
    EXPECT_EQ(KeyUse::Of(FirstAccess(kUseTime + 120'000, rule), kUseTime, rule).value, counts ? kFirstFrequency : 0);
    const KeyUse extreme = counts ? KeyUse::Frequency(255) : KeyUse::Idle(UINT64_MAX);
    EXPECT_EQ(KeyUse::Of(extreme.ToAccess(kUseTime, rule), kUseTime, rule), extreme);
  }
}

TEST(UseHints, OnlyAReplacingHintMakesAKeyOlder) {
  Shard shard({}, nullptr);
  shard.access().set_rule({.evicts_by_use = true});
  shard.set_loading_time(kUseTime);
  shard.LoadItem({.key = "k", .use = KeyUse::Idle(50), .string = "v"});
  const auto idle_after = [&](const UseHint& hint) {
    UseHints hints;
    hints.Add(hint);
    EXPECT_TRUE(shard.access().ApplyHints(hints.Take().at(0), kUseTime));
    return shard.access().UseOf(*shard.Find(0, "k", Shard::Touch::kNo)).value;
  };
  const uint32_t clock = LruClock(kUseTime);
  EXPECT_EQ(idle_after({0, "k", clock - 90}), 50u);
  EXPECT_EQ(idle_after({0, "k", clock - 10}), 10u);
  EXPECT_EQ(idle_after({0, "k", clock - 90, false, true}), 90u);
  EXPECT_EQ(idle_after({0, "k", 7, true, true}), 90u);
  EXPECT_EQ(idle_after({999, "k", clock}), 90u);
}

TEST(UseHints, AreBoundedAndSurviveDamage) {
  std::mt19937 random(1);
  UseHints hints;
  const UseHint hint{3, "some key", 200, true, false};
  for (int i = 0; i < 10'000; ++i) hints.Add(hint);
  EXPECT_LE(hints.bytes(), UseHints::kMaxBytes + 16);
  const std::vector<std::string> batches = hints.Take();
  std::string_view rest = batches.at(1);
  for (UseHint read; ReadUseHint(&rest, &read);) ASSERT_EQ(read, hint);
  EXPECT_TRUE(rest.empty());
  Shard shard({}, nullptr);
  shard.access().set_rule({.counts = true, .evicts_by_use = true});
  shard.LoadItem({.db = 3, .key = "some key", .string = "v"});
  for (int i = 0; i < 2000; ++i) {
    std::string bytes = batches[0].substr(0, 1 + random() % 100);
    EXPECT_EQ(shard.access().ApplyHints(bytes, kUseTime), bytes.size() % 16 == 0);
    bytes[random() % bytes.size()] = static_cast<char>(random());
    shard.access().ApplyHints(bytes, kUseTime);
  }
  EXPECT_EQ(shard.KeyCount(3), 1u);
}

}  // namespace
}  // namespace skein::storage
