#include "storage/keyspace/sorted_set.h"

#include <gtest/gtest.h>

#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/entry_ops.h"

namespace skein::storage {
namespace {

using Members = std::vector<std::pair<std::string, double>>;

Members MembersOf(const Entry& entry) {
  Members members;
  SortedSet(entry).ForEach([&](const ScoredMember& m) { members.emplace_back(m.member, m.score); });
  return members;
}

class SortedSetTest : public testing::Test {
 protected:
  bool Set(const std::string& member, double score, const SortedSetLimits& limits = {}) {
    bool added;
    entry_.reset(SortedSetOps::Set(entry_.release(), {member, score}, limits, &added));
    return added;
  }
  bool Erase(const std::string& member) {
    bool erased;
    entry_.reset(SortedSetOps::Erase(entry_.release(), member, &erased));
    return erased;
  }

  EntryPtr entry_{SortedSetOps::New("key", 5000, 7)};
};

TEST_F(SortedSetTest, IsAListpackUntilItOutgrowsTheLimits) {
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(Set(std::string(64, 'm') + std::to_string(i), i, {100, 66}));
  EXPECT_FALSE(Set(std::string(64, 'm') + "7", 0.5, {100, 66}));
  EXPECT_EQ(entry_->encoding(), Encoding::kListPack);
  EXPECT_TRUE(Set("one more", 1, {100, 66}));
  EXPECT_EQ(entry_->encoding(), Encoding::kSkipList);
  EXPECT_EQ(SortedSet(*entry_).size(), 101u);
  NumberText scratch;
  EXPECT_EQ(SortedSet(*entry_).At(1, &scratch).member, std::string(64, 'm') + "7");
  EXPECT_EQ(entry_->key(), "key");
  EXPECT_EQ(entry_->expire_at(), 5000);
  EXPECT_EQ(entry_->access(), 7u);
}

TEST_F(SortedSetTest, IsASkiplistOnceAMemberHasBeenTooLong) {
  Set(std::string(64, 'm'), 1);
  EXPECT_EQ(entry_->encoding(), Encoding::kListPack);
  Set(std::string(65, 'm'), 1);
  EXPECT_EQ(entry_->encoding(), Encoding::kSkipList);
  EXPECT_TRUE(Erase(std::string(65, 'm')));
  EXPECT_EQ(entry_->encoding(), Encoding::kSkipList);
}

TEST_F(SortedSetTest, CopiesAreOfTheirOwn) {
  for (const int members : {3, 3000}) {
    for (int i = 0; i < members; ++i) Set(std::to_string(i) + std::string(i % 100 == 0 ? 2000 : 0, 'x'), i);
    const EntryPtr copy(EntryOps::CopyAs(entry_.get(), "copy"));
    const Members before = MembersOf(*entry_);
    EXPECT_TRUE(Erase("1"));
    EXPECT_FALSE(Set("2", 7.5));
    entry_.reset(SortedSetOps::EraseRange(entry_.release(), {0, 1}));
    EXPECT_EQ(MembersOf(*copy), before);
    double score;
    ASSERT_TRUE(SortedSet(*copy).Find("2", &score));
    EXPECT_EQ(score, 2);
    EXPECT_EQ(copy->key(), "copy");
  }
}

// Of what a snapshot has taken nothing changes, and it can be read in order.
TEST_F(SortedSetTest, PackedEntriesStayAsTheyWere) {
  for (const int members : {3, 3000}) {
    for (int i = 0; i < members; ++i) Set(std::to_string(i) + std::string(i % 100 == 0 ? 2000 : 0, 'x'), i);
    std::vector<uint64_t> memory(EntryOps::PackedSize(entry_.get()) / sizeof(uint64_t) + 1);
    auto* const packed = reinterpret_cast<Entry*>(memory.data());
    EntryOps::Pack(entry_.get(), reinterpret_cast<char*>(packed));
    const Members before = MembersOf(*entry_);
    EXPECT_TRUE(Erase("1"));
    EXPECT_EQ(SortedSet(*packed).size(), static_cast<uint64_t>(members));
    EntryOps::ReadOnce(packed);
    EXPECT_EQ(MembersOf(*packed), before);
    EntryOps::Unpack(packed);
    EXPECT_TRUE(Set("1", 1));
  }
}

TEST_F(SortedSetTest, TakesFewBytesAMemberWhenItIsSmall) {
  entry_.reset(SortedSetOps::New("zset:00000000001", kNoExpiry, 0));
  for (int i = 0; i < 16; ++i) Set("member:0000000" + std::to_string(10 + i), 1'700'000'000 + i);
  EXPECT_LE(entry_->memory_usage(), 16u * 24);
  Set("member:000000010", 0.5);
  EXPECT_LE(entry_->memory_usage(), 16u * 28);
}

// A fraction among integers needs more room for all scores of its block, in an entry or in a leaf.
TEST_F(SortedSetTest, KeepsItsScoresWhenTheyWiden) {
  for (const int members : {5, 100, 3000}) {
    entry_.reset(SortedSetOps::New("key", kNoExpiry, 0));
    Members expected;
    for (int i = 0; i < members; ++i) expected.emplace_back(std::to_string(i), i);
    for (const auto& [member, score] : expected) Set(member, score);
    for (int i = members - 2; i >= 0; i -= 150) EXPECT_FALSE(Set(expected[i].first, expected[i].second += 0.5));
    EXPECT_EQ(MembersOf(*entry_), expected);
    EXPECT_EQ(entry_->encoding(), members <= 128 ? Encoding::kListPack : Encoding::kSkipList);
    // Leaves of different widths are joined.
    Members kept;
    for (int i = 0; i < members; ++i) {
      if (i % 10 == 8) kept.push_back(expected[i]);
      if (i % 10 != 8) Erase(expected[i].first);
    }
    EXPECT_EQ(MembersOf(*entry_), kept);
  }
}

TEST_F(SortedSetTest, ShrinksWithItsMembers) {
  for (int i = 0; i < 100; ++i) Set(std::to_string(i), i);
  const size_t large = entry_->memory_usage();
  for (int i = 0; i < 50; ++i) EXPECT_TRUE(Erase(std::to_string(i)));
  entry_.reset(SortedSetOps::EraseRange(entry_.release(), {10, 50}));
  EXPECT_EQ(SortedSet(*entry_).size(), 10u);
  NumberText scratch;
  EXPECT_EQ(SortedSet(*entry_).At(9, &scratch).member, "59");
  EXPECT_LT(entry_->memory_usage(), large / 5);
}

LexBound Bound(const std::string& text) {
  if (text == "-") return {LexBound::kBeforeAll, {}};
  if (text == "+") return {LexBound::kBehindAll, {}};
  return {text[0] == '[' ? LexBound::kIncluded : LexBound::kExcluded, std::string_view(text).substr(1)};
}

TEST_F(SortedSetTest, FindsWhatStandsBetweenTwoMembers) {
  const auto between = [this](const std::string& min, const std::string& max) {
    std::string found;
    const SortedSet set(*entry_);
    set.ForEach(set.Between(Bound(min), Bound(max), false), false, [&](const ScoredMember& m) { found += m.member; });
    return found;
  };
  // Packed, and as a tree.
  for (const SortedSetLimits& limits : {SortedSetLimits{}, SortedSetLimits{0, 0}}) {
    entry_.reset(SortedSetOps::New("key", kNoExpiry, 0));
    for (const char* member : {"d", "b", "a", "c", "e"}) Set(member, 1, limits);
    EXPECT_EQ(between("-", "+"), "abcde");
    EXPECT_EQ(between("[b", "(d"), "bc");
    EXPECT_EQ(between("(b", "[d"), "cd");
    EXPECT_EQ(between("[bb", "+"), "cde");
    EXPECT_EQ(between("-", "[a"), "a");
    EXPECT_EQ(between("(d", "[b"), "");
    EXPECT_EQ(between("+", "-"), "");
    EXPECT_EQ(between("(c", "(c"), "");
  }
}

// Where scores differ Redis begins at the first member that is not too small, and ends before the first that is too
// large; backwards the other way round.
TEST_F(SortedSetTest, LooksFromTheEndThatItBeginsAtWhereScoresDiffer) {
  for (const auto& [member, score] : Members{{"c", 1}, {"a", 2}, {"d", 3}, {"b", 4}}) Set(member, score);
  const SortedSet set(*entry_);
  const RankRange forwards = set.Between(Bound("[b"), Bound("[c"), false);
  EXPECT_EQ(std::pair(forwards.begin, forwards.end), std::pair(uint64_t{0}, uint64_t{2}));
  const RankRange backwards = set.Between(Bound("[b"), Bound("[c"), true);
  EXPECT_EQ(std::pair(backwards.begin, backwards.end), std::pair(uint64_t{2}, uint64_t{4}));
}

}  // namespace
}  // namespace skein::storage
