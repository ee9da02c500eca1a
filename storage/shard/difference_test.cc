#include "storage/shard/difference.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <random>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "gtest/gtest.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/shard/shard_testing.h"

namespace skein::storage {
namespace {

constexpr std::string_view kSources[] = {"missing", "source"};

// Each round gives the source or the destination a value, and stores a variation of it.
class Difference : public testing::Test {
 protected:
  Difference() { shard_.Begin(1000); }

  size_t Below(size_t n) { return random_() % n; }
  // Returns the key that is about to get a value.
  Key BeginRound() {
    for (const std::string_view key : {"source", "to"}) shard_.SetString(0, key, "old", kNoExpiry, "set");
    const Key base(std::string_view(Below(2) == 0 ? "source" : "to"));
    shard_.Delete(0, base, "del", /*lazy=*/false);
    return base;
  }
  // Returns what `store` returns, after checking what is common to all types.
  template <typename Store>
  bool Try(const Key& base, const Store& store) {
    if (Below(2) == 0) shard_.SetExpiry(0, base, 5000);
    Picture expected = PictureOf(shard_);
    const uint64_t changes = shard_.changes();
    const bool stored = store(StoreTarget{0, to_, kSources, "stored"});
    EXPECT_EQ(shard_.changes(), changes + (stored ? 1 : 0));
    const Picture after = PictureOf(shard_);
    if (stored) {
      const Held& result = expected[{0, "to"}] = after.at({0, "to"});
      EXPECT_EQ(result.expire_at, kNoExpiry);
    }
    EXPECT_TRUE(after == expected);
    shard_.End();
    EXPECT_TRUE(replica_.ApplyRecord(0, 1000, log_.records.back().body).ok());
    EXPECT_TRUE(PictureOf(replica_) == after);
    shard_.Begin(1000);
    ++(stored ? stored_ : declined_);
    return stored;
  }
  void TearDown() override { EXPECT_GT(std::min(stored_, declined_), 0); }
  const Entry& result() { return *shard_.Find(0, to_); }

  static constexpr int kRounds = 40;
  std::mt19937 random_{1};
  const Key to_{"to"};
  FakeLog log_;
  Shard shard_{{}, &log_}, replica_{{}, nullptr};
  int stored_ = 0, declined_ = 0;
};

TEST_F(Difference, OfSets) {
  for (int round = 0; round < kRounds; ++round) {
    const auto name = [this] { return (Below(2) == 0 ? "member" : "100000") + std::to_string(Below(100'000)); };
    std::set<std::string> wanted;
    while (wanted.size() < 700) wanted.insert(name());
    const Key base = BeginRound();
    shard_.SetAdd(0, base, std::vector<std::string_view>(wanted.begin(), wanted.end()), "sadd");
    for (size_t i = Below(2) * Below(150); i > 0; --i) wanted.erase(wanted.begin());
    for (size_t i = Below(2) * Below(300); i > 0; --i) wanted.insert(name());
    const std::vector<std::string_view> members(wanted.begin(), wanted.end());
    if (!Try(base, [&](const StoreTarget& to) { return StoreSetAsDifference(shard_, to, members); })) continue;
    std::set<std::string> found;
    Set(result()).ForEach([&found](std::string_view member) { found.emplace(member); });
    EXPECT_EQ(found, wanted);
  }
}

TEST_F(Difference, OfSortedSets) {
  using Scores = std::map<std::string, double>;
  const auto in_order = [](const Scores& scores) {
    std::vector<ScoredMember> members;
    for (const auto& [member, score] : scores) members.push_back({member, score});
    std::ranges::sort(members, {}, [](const ScoredMember& at) { return std::tie(at.score, at.member); });
    return members;
  };
  for (int round = 0; round < kRounds; ++round) {
    const auto score = [this] { return static_cast<double>(Below(50)) * (Below(2) == 0 ? 0.5 : -0.5); };
    Scores wanted;
    while (wanted.size() < 300) wanted[std::to_string(Below(1000))] = score();
    const Key base = BeginRound();
    shard_.SortedSetAdd(0, base, in_order(wanted), "zadd");
    for (size_t runs = Below(6); runs > 0; --runs) {
      const std::vector<ScoredMember> old = in_order(wanted);
      const size_t count = Below(20), first = Below(old.size() - count + 1);
      for (size_t i = first; i < first + count; ++i) wanted.erase(std::string(old[i].member));
    }
    for (size_t i = Below(2) * Below(100); i > 0; --i) wanted[std::to_string(Below(1000))] = score();
    for (auto& [member, value] : wanted) value = value == 0 && round % 4 == 0 ? -value : value;
    const std::vector<ScoredMember> members = in_order(wanted);
    if (!Try(base, [&](const StoreTarget& to) { return StoreSortedSetAsDifference(shard_, to, members); })) continue;
    Scores found;
    SortedSet(result()).ForEach([&](const ScoredMember& at) { found.emplace(at.member, at.score); });
    ASSERT_EQ(found, wanted);
    for (const auto& [member, value] : found) EXPECT_EQ(std::signbit(value), std::signbit(wanted[member]));
  }
}

TEST_F(Difference, OfStrings) {
  for (int round = 0; round < kRounds; ++round) {
    std::string wanted(round % 2 == 0 ? 5000 + Below(1000) : 70'000 + Below(1000), Below(3) == 0 ? '\0' : 'x');
    const auto scribble = [&] {
      for (size_t i = Below(10); i > 0; --i) {
        const size_t at = Below(4) == 0 ? wanted.size() - 1 : Below(wanted.size());
        std::fill_n(wanted.data() + at, std::min(Below(600), wanted.size() - at), static_cast<char>(Below(3)));
      }
    };
    scribble();
    const Key base = BeginRound();
    shard_.SetString(0, base, wanted, kNoExpiry, "set");
    if (Below(2) == 0) wanted.resize(wanted.size() - 100 + Below(600));
    scribble();
    if (!Try(base, [&](const StoreTarget& to) { return StoreStringAsDifference(shard_, to, wanted); })) continue;
    EXPECT_TRUE(ValueOf(result()) == wanted) << round;
  }
}

}  // namespace
}  // namespace skein::storage
