#include "bus/quorum_wiring/intact_tracker.h"

#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

// Three copies are in sync in term 1 and epoch 1. The local log ends at 500.
class IntactTrackerTest : public ::testing::Test {
 protected:
  using Numbers = std::vector<uint64_t>;

  static quorum::Member MakeMember(char digit) { return {*NodeId::FromHex(std::string(40, digit)), 1}; }
  IntactTrackerTest() {
    configuration_.members = {self_, first_, second_};
    Elect(first_);
    tracker_.OnReport({.replicas = {}, .logs = {{.end = 500}}});
  }
  void Decide() { tracker_.OnConfiguration(std::make_shared<quorum::Configuration>(configuration_), self_); }
  void Elect(const quorum::Member& winner) {
    configuration_.primary = winner.node;
    configuration_.epoch = ++configuration_.term;
    Decide();
  }
  // A primary that announces an intact history from LSN 100 in the present term.
  Node Announcing() const {
    auto record = std::make_shared<Record>();
    record->intact_history = {configuration_.term, {100}};
    return Node(record);
  }

  const quorum::Member self_ = MakeMember('a'), first_ = MakeMember('b'), second_ = MakeMember('c');
  quorum::Configuration configuration_;
  IntactTracker tracker_;
};

TEST_F(IntactTrackerTest, AWinnerCountsFromWhereItCaughtUp) {
  tracker_.OnVerified(nullptr);
  tracker_.OnReport({.replicas = {}, .logs = {{.end = 900}}});
  tracker_.OnVerified(nullptr);
  Elect(second_);
  Elect(self_);
  EXPECT_EQ(tracker_.Announcement({}).term, 3u);
  EXPECT_EQ(tracker_.Announcement({}).from, Numbers{500});
  EXPECT_EQ(tracker_.Announcement({}).epochs, (Numbers{1, 2}));
}

TEST_F(IntactTrackerTest, AWinnerContinuesTheHistoryOfItsPrimary) {
  const Node primary = Announcing();
  tracker_.OnVerified(&primary);
  Elect(self_);
  EXPECT_EQ(tracker_.Announcement({}).from, Numbers{100});
}

TEST_F(IntactTrackerTest, ARestartedWinnerAnnouncesNothing) {
  Elect(self_);
  EXPECT_TRUE(tracker_.Announcement({}).from.empty());
}

TEST_F(IntactTrackerTest, ARestartedPrimaryRepeatsItsAnnouncementIfAllLogsReachItsElection) {
  Elect(self_);
  tracker_.OnReport({.replicas = {}, .logs = {{.epoch = 2}, {.epoch = 2}}});
  Elect(self_);
  EXPECT_EQ(tracker_.Announcement({2, {100, 100}}).term, 2u);
  EXPECT_TRUE(tracker_.Announcement({1, {100, 100}}).from.empty());
  tracker_.OnReport({.replicas = {}, .logs = {{.epoch = 3}, {.epoch = 2}}});
  Elect(self_);
  EXPECT_TRUE(tracker_.Announcement({3, {100, 100}}).from.empty());
}

TEST_F(IntactTrackerTest, ATakeoverAnnouncesNothing) {
  tracker_.OnVerified(nullptr);
  ++configuration_.version.generation;
  Elect(self_);
  EXPECT_TRUE(tracker_.Announcement({}).from.empty());
}

TEST_F(IntactTrackerTest, SwitchingTheModeOffEndsTheHistory) {
  tracker_.OnVerified(nullptr);
  configuration_.ended = true;
  Decide();
  configuration_.ended = false;
  Elect(self_);
  EXPECT_TRUE(tracker_.Announcement({}).from.empty());
}

TEST_F(IntactTrackerTest, AnAnnouncementHoldsForOneTerm) {
  const Node primary = Announcing();
  EXPECT_EQ(tracker_.Of(&primary).from, Numbers{100});
  Elect(first_);
  EXPECT_TRUE(tracker_.Of(&primary).from.empty());
}

TEST_F(IntactTrackerTest, AWinnerThatHadBeenRemovedIsNotBelieved) {
  configuration_.members.pop_back();
  Decide();
  configuration_.members.push_back(second_);
  Elect(second_);
  const Node primary = Announcing();
  EXPECT_TRUE(tracker_.Of(&primary).from.empty());
}

}  // namespace
}  // namespace skein::bus
