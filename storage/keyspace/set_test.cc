#include "storage/keyspace/set.h"

#include <random>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/keyspace/entry_ops.h"

namespace skein::storage {
namespace {

// A set that is changed as a shard does it.
class TestSet {
 public:
  explicit TestSet(std::vector<std::string_view> members = {}, const SetLimits& limits = {})
      : limits_(limits), entry_(SetOps::New("key", kNoExpiry, 0, members, limits)) {
    for (const std::string_view member : members) Add(member);
  }
  bool Add(std::string_view member) {
    bool added;
    entry_.reset(SetOps::Add(entry_.release(), member, limits_, &added));
    return added;
  }
  bool Erase(std::string_view member) {
    bool erased;
    entry_.reset(SetOps::Erase(entry_.release(), member, &erased));
    return erased;
  }
  void ApplyLimits(const SetLimits& limits) { entry_.reset(SetOps::ApplyLimits(entry_.release(), limits)); }
  const Entry& entry() const { return *entry_; }
  std::string_view encoding() const { return EncodingName(entry_->encoding()); }
  std::vector<std::string> members() const {
    std::vector<std::string> all;
    Set(*entry_).ForEach([&](std::string_view member) { all.emplace_back(member); });
    return all;
  }

 private:
  const SetLimits limits_;
  EntryPtr entry_;
};

using Members = std::vector<std::string>;

TEST(Set, HoldsIntegersInOrderWhileThereIsNothingElse) {
  TestSet set({"5", "-70000", "3", "5"});
  EXPECT_EQ(set.encoding(), "intset");
  EXPECT_EQ(set.members(), (Members{"-70000", "3", "5"}));
  EXPECT_FALSE(set.Add("3"));
  EXPECT_TRUE(set.Add("9223372036854775807"));
  EXPECT_TRUE(Set(set.entry()).Contains("-70000"));
  EXPECT_FALSE(Set(set.entry()).Contains("+3"));
  EXPECT_TRUE(set.Erase("5"));
  EXPECT_FALSE(set.Erase("x"));
  EXPECT_EQ(set.members(), (Members{"-70000", "3", "9223372036854775807"}));
  EXPECT_TRUE(set.Add("03"));
  EXPECT_EQ(set.encoding(), "listpack");
  EXPECT_EQ(set.members(), (Members{"-70000", "3", "9223372036854775807", "03"}));
}

// redis-server 7.2 names them so.
TEST(Set, IsCalledWhatTheDirectivesSay) {
  const SetLimits limits{.integers = 4, .members = 3, .bytes = 5};
  TestSet integers({"1", "2", "3", "4"}, limits);
  EXPECT_EQ(integers.encoding(), "intset");
  integers.Add("5");
  EXPECT_EQ(integers.encoding(), "hashtable");
  EXPECT_EQ(TestSet({"1", "2", "a"}, limits).encoding(), "listpack");
  EXPECT_EQ(TestSet({"1", "2", "3", "a"}, limits).encoding(), "hashtable");
  EXPECT_EQ(TestSet({"1", "longer"}, limits).encoding(), "hashtable");
  EXPECT_EQ(TestSet({"123456", "a"}, limits).encoding(), "hashtable");
  EXPECT_EQ(TestSet({"a", "b", "c"}, limits).encoding(), "listpack");
  EXPECT_EQ(TestSet({"a", "b", "c", "d"}, limits).encoding(), "hashtable");
  TestSet loaded({"1", "2", "3", "4", "5"}, SetLimits::None());
  EXPECT_EQ(loaded.encoding(), "intset");
  loaded.ApplyLimits(limits);
  EXPECT_EQ(loaded.encoding(), "hashtable");
  EXPECT_EQ(loaded.members().size(), 5u);
}

TEST(Set, TakesTwoBytesAMemberMoreThanItsTextWhenItIsSmall) {
  TestSet set;
  for (int i = 0; i < 16; ++i) set.Add("member:0000000" + std::to_string(10 + i));
  EXPECT_LE(set.entry().memory_usage(), 320u);
  for (int i = 1; i < 16; ++i) set.Erase("member:0000000" + std::to_string(10 + i));
  EXPECT_LE(set.entry().memory_usage(), 96u);
}

TEST(Set, StaysAListpackInOrderUnderRaisedLimits) {
  for (const size_t bytes : {30, 254, 255, 600}) {
    TestSet set({}, {.members = 1000, .bytes = 1000});
    Members expected{"z"};
    for (int i = 0; i < (bytes == 30 ? 500 : 50); ++i)
      expected.push_back(std::to_string(999 - i).append(bytes - 3, 'x'));
    for (const std::string& member : expected) EXPECT_TRUE(set.Add(member));
    EXPECT_EQ(set.encoding(), "listpack");
    EXPECT_EQ(set.members(), expected);
  }
}

TEST(Set, IsAHashtableIfLoadedBeyondTheLimits) {
  for (const SetLimits& limits : {SetLimits{.members = 1}, SetLimits{.bytes = 2}}) {
    TestSet set({"abc", "d"}, SetLimits::None());
    set.ApplyLimits({.members = 2, .bytes = 3});
    EXPECT_EQ(set.encoding(), "listpack");
    set.ApplyLimits(limits);
    EXPECT_EQ(set.encoding(), "hashtable");
    EXPECT_EQ(set.members(), (Members{"abc", "d"}));
  }
}

TEST(Set, ThousandsOfIntegersDoNotFillAnEntry) {
  TestSet set({}, SetLimits::None());
  for (int64_t i = 0; i < 9000; ++i) ASSERT_TRUE(set.Add(std::to_string(i << 40))) << i;
  EXPECT_EQ(set.members().size(), 9000u);
  EXPECT_TRUE(Set(set.entry()).Contains(std::to_string(int64_t{8999} << 40)));
}

// Random changes of sets that pass through every form, against a simple one.
TEST(Set, DoesWhatASimpleSetDoes) {
  for (uint32_t seed = 0; seed < 40; ++seed) {
    std::mt19937 random(seed);
    const SetLimits limits{.integers = random() % 60, .members = random() % 60, .bytes = 20};
    TestSet set({}, limits);
    std::set<std::string> expected;
    const uint32_t range = 20 + random() % 3000;
    const uint32_t words = random() % 3 == 0 ? 10 : 0;  // in a hundred
    for (int i = 0; i < 4000; ++i) {
      const uint32_t number = random() % range;
      std::string member = std::to_string(static_cast<int64_t>(number) * (number % 7 == 0 ? -100'000 : 1));
      if (number % 100 < words) member.insert(0, number % 90, 'x');
      if (random() % 3 != 0) {
        ASSERT_EQ(set.Add(member), expected.insert(member).second) << "seed " << seed << ": " << member;
      } else {
        ASSERT_EQ(set.Erase(member), expected.erase(member) == 1) << "seed " << seed << ": " << member;
      }
      ASSERT_EQ(Set(set.entry()).Contains(member), expected.contains(member));
    }
    const Members members = set.members();
    ASSERT_EQ(std::set<std::string>(members.begin(), members.end()), expected) << "seed " << seed;
    ASSERT_EQ(Set(set.entry()).size(), expected.size());
    IntText scratch;
    for (size_t place = 0; place < members.size(); ++place) {
      ASSERT_EQ(Set(set.entry()).At(place, &scratch), members[place]);
    }
  }
}

// A digest is of what is in a set, not of how it is held or came.
TEST(Set, DigestsAreOfTheContent) {
  const auto digest = [](const TestSet& set) {
    const ValueDigest digest = RowOf(ValueType::kSet).digest(set.entry(), 7);
    return std::pair(digest.low, digest.high);
  };
  const TestSet integers({"1", "2", "3"});
  TestSet members({"x", "3", "2", "1"});
  EXPECT_NE(digest(integers), digest(members));
  members.Erase("x");
  EXPECT_EQ(digest(integers), digest(members));
}

}  // namespace
}  // namespace skein::storage
