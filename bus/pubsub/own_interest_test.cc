#include "bus/pubsub/own_interest.h"

#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

// A node's interest, and a publisher whose lease never ends.
class FilteringPublisher : public testing::Test {
 protected:
  FilteringPublisher() { Synchronize(); }

  void Synchronize() {
    InterestUpdate update = own_.Since(known_, /*lease_until_ms=*/INT64_MAX);
    known_ = update.version;
    ASSERT_TRUE(copy_.Apply(std::move(update)));
    own_.Confirm(known_);
  }
  // Returns whether it had to wait.
  bool Subscribe(const Topic& topic, int64_t now_ms) {
    if (own_.Announce(topic, now_ms)) return false;
    Synchronize();
    EXPECT_TRUE(own_.Announce(topic, now_ms));
    return true;
  }

  OwnInterest own_;
  PeerInterest copy_;
  uint64_t known_ = 0;
};

TEST_F(FilteringPublisher, SendsEveryChannelOfAConfirmedSubscription) {
  std::mt19937 random(7);
  std::map<std::pair<std::string, bool>, bool> topics;  // whether it has been confirmed
  int64_t now_ms = 0;
  for (int step = 0; step < 20'000; ++step, now_ms += static_cast<int64_t>(random() % (step % 4000 < 2000 ? 400 : 4))) {
    std::string name(random() % 8 == 0 ? 61 : 1, 'p');
    for (auto length = 2 + random() % 5; length > 0; --length) name += static_cast<char>('a' + random() % 4);
    const bool is_prefix = random() % 10 == 0;
    topics[{name, is_prefix}] |= own_.Announce({name, is_prefix}, now_ms);
    if (topics.size() > 30) topics.erase(std::next(topics.begin(), static_cast<int>(random() % topics.size())));
    if (random() % 3 == 0) Synchronize();
    std::vector<TopicHash> subscribed;
    for (auto& [topic, confirmed] : topics) {
      if (!confirmed && random() % 4 == 0) confirmed = own_.Announce({topic.first, topic.second}, now_ms);
      if (!confirmed) continue;
      ASSERT_TRUE(copy_.Includes(topic.second ? topic.first + "suffix" : topic.first)) << step;
      subscribed.emplace_back(Topic{topic.first, topic.second});
    }
    if (random() % 50 == 0) own_.Shrink(subscribed);
  }
}

TEST_F(FilteringPublisher, HearsLittleOfAChannelForEachRequest) {
  std::mt19937_64 random(1);
  int waits = 0;
  for (int request = 0; request < 100'000; ++request) {
    waits += Subscribe({"reply:" + std::to_string(random())}, request) ? 1 : 0;
    if (request % 10'000 == 9999) own_.Shrink({});
  }
  EXPECT_LT(waits, 2 * TopicBudget::kBurst);
  EXPECT_FALSE(copy_.Includes("news"));
}

TEST_F(FilteringPublisher, HearsOfLastingChannelsButNotOfBriefOnesAtTheSameRate) {
  int64_t now_ms = 0;
  for (const std::string prefix : {"room:", "reply:"}) {
    int waits = 0;
    for (int i = 1; i <= 300; ++i, now_ms += 200) {
      const std::string name = prefix + std::to_string(i * 7919);
      waits += Subscribe({name}, now_ms) ? 1 : 0;
      if (prefix == "room:") own_.subscribed().Count(name, 1);
    }
    EXPECT_EQ(copy_.Includes(prefix + "1"), prefix != "room:");
    EXPECT_TRUE(prefix == "room:" ? waits == 300 : waits < 60) << waits;
  }
}

TEST_F(FilteringPublisher, KeepsABoundedCopyOfManyUnrelatedChannels) {
  std::mt19937_64 random(1);
  for (int64_t i = 0; i < 100'000; ++i) {
    const uint64_t bits = random();
    const std::string name(reinterpret_cast<const char*>(&bits), sizeof(bits));
    own_.Announce({name}, i * TopicBudget::kCostMs);
    own_.subscribed().Count(name, 1);
    if (i % 1000 != 0) continue;
    Synchronize();
    ASSERT_TRUE(copy_.Includes(name));
  }
  EXPECT_LE(own_.Since(0).hashes.size(), kMaxInterests);
}

TEST_F(FilteringPublisher, StopsSendingWhatNobodyNeedsAnyMore) {
  Subscribe({"", /*is_prefix=*/true}, 0);
  const TopicHash subscribed[] = {TopicHash({"steady"})};
  for (const char* name : {"steady", "one", "two"}) {
    EXPECT_FALSE(Subscribe({name}, 0)) << "the pattern includes it";
    if (name[0] != 's') continue;
    own_.Shrink(subscribed);
  }
  own_.Shrink(subscribed);
  Synchronize();
  EXPECT_FALSE(copy_.Includes("other"));
  EXPECT_TRUE(copy_.Includes("two")) << "it may be about to be subscribed to";
  own_.Shrink(subscribed);
  Synchronize();
  EXPECT_FALSE(copy_.Includes("two"));
  EXPECT_TRUE(copy_.Includes("steady"));
}

TEST(OwnInterest, WaitsOnlyForLeasesThatMayExist) {
  OwnInterest own;
  EXPECT_TRUE(own.Announce({"a"}, 0));
  own.AssumeLeases(0);
  EXPECT_FALSE(own.Announce({"a"}, kInterestLeaseMs - 1));
  EXPECT_TRUE(own.Announce({"a"}, kInterestLeaseMs));
  own.Since(0, /*lease_until_ms=*/5000);
  EXPECT_FALSE(own.Announce({"b"}, 4999));
  EXPECT_TRUE(own.Announce({"b"}, 5000));
}

TEST(OwnInterest, RemembersSinceWhenItIncludesAChannel) {
  OwnInterest own;
  own.Announce({"room:", /*is_prefix=*/true}, 100);
  own.Announce({"room:1"}, 100);
  own.Announce({"news"}, 200);
  const TopicHash subscribed[] = {TopicHash({"room:1"}), TopicHash({"news"})};
  for (int shrinks = 0; shrinks < 3; ++shrinks, own.Shrink(subscribed)) {
    EXPECT_TRUE(own.IncludedAt("room:1", 100) && own.IncludedAt("news", 200));
    EXPECT_FALSE(own.IncludedAt("room:1", 99) || own.IncludedAt("news", 199));
    EXPECT_EQ(own.IncludedAt("room:2", 300), shrinks < 2);
  }
}

// Nodes of different releases must agree on them.
TEST(TopicHash, IsFoldedFnv1a) {
  EXPECT_EQ(TopicHash({"a", /*is_prefix=*/true}).value(), 0xaf63dc4cu ^ 0x8601ec8cu);
  EXPECT_NE(TopicHash({"a"}).value(), TopicHash({"a", /*is_prefix=*/true}).value());
}

}  // namespace
}  // namespace skein::bus
