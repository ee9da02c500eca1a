#include "bus/ownership/primary_watch.h"

#include <memory>
#include <string>
#include <utility>

#include "bus/state/table.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

// The primary was last heard at 10000, on the bus and by replication.
class PrimaryWatchTest : public ::testing::Test {
 protected:
  using enum FailoverCause;
  using Told = std::pair<FailoverCause, int64_t>;

  static Node MakeNode(char digit) {
    auto record = std::make_shared<Record>();
    record->id = *NodeId::FromHex(std::string(40, digit));
    return Node(record);
  }
  PrimaryWatchTest() {
    Answer(10000);
    watch_.OnDataAge(0, 10000);
  }
  void Answer(int64_t now_ms) {
    primary_.out = OutLink();
    primary_.out.id = 1;
    table_.SetLinkState(&primary_.out, OutLink::kBound);
    primary_.unanswered_ms = 0;
    primary_.direct_ms = now_ms;
    watch_.Observe(&primary_, now_ms);
  }
  void StaySilent(int64_t now_ms) {
    primary_.out.asked_ms = primary_.direct_ms + 100;
    watch_.Observe(&primary_, now_ms);
  }
  void Disconnect(int64_t now_ms, bool refused = true) {
    primary_.out = OutLink();
    primary_.out.refused = refused;
    primary_.unanswered_ms = now_ms;
    watch_.Observe(&primary_, now_ms);
  }
  Told Elect(int64_t now_ms) {
    const Fact fact = watch_.Conclude(primary_, now_ms);
    return {fact.cause, fact.since_ms};
  }

  Node primary_ = MakeNode('a');
  Dirty dirty_;
  NodeTable table_{&dirty_};
  PrimaryWatch watch_;
};

TEST_F(PrimaryWatchTest, AnUnansweredProbeIsSilenceSinceTheLastMessage) {
  watch_.OnDataAge(10, 10060);
  StaySilent(10500);
  watch_.SetCutOff(true);
  EXPECT_EQ(Elect(10500), Told(kSilent, 10050));
}

TEST_F(PrimaryWatchTest, APrimaryThatResumesTooLateWasSilent) {
  StaySilent(10500);
  Answer(10510);
  EXPECT_EQ(Elect(10520), Told(kSilent, 10000));
}

TEST_F(PrimaryWatchTest, AnEarlierPauseIsNotPartOfTheOutage) {
  StaySilent(10200);
  Answer(10210);
  Disconnect(10700);
  EXPECT_EQ(Elect(10750), Told(kRefused, 10700));
}

TEST_F(PrimaryWatchTest, AFreezeAndARestartAreOneOutage) {
  StaySilent(10200);
  Disconnect(10300);
  Answer(10400);
  EXPECT_EQ(Elect(15000), Told(kRestarted, 10000));
}

TEST_F(PrimaryWatchTest, ARestartIsOverWhenReplicationResumes) {
  Disconnect(10300);
  watch_.OnDataAge(0, 10400);
  Answer(10400);
  EXPECT_EQ(Elect(15000), Told(kUnusable, 15000));
}

TEST_F(PrimaryWatchTest, APrimaryWithoutItsDataIsNotStalled) {
  Disconnect(10300, /*refused=*/false);
  Answer(10400);
  primary_.stop_cause = kLostData;
  primary_.stalled_ms = 5000;
  EXPECT_EQ(Elect(10500), Told(kLostData, 10300));
}

TEST_F(PrimaryWatchTest, AStallBeginsWhenReplicationStops) {
  primary_.stalled_ms = 2000;
  Answer(13000);
  StaySilent(13300);
  EXPECT_EQ(Elect(13300), Told(kStalled, 10000));
}

TEST_F(PrimaryWatchTest, AHungDiskCountsFromTheStartOfTheWrite) {
  table_.SetDiskFaults(&primary_, kLogHangs);
  Answer(13000);
  Answer(14000);
  EXPECT_EQ(Elect(14000), Told(kDisk, 13000 - kLogHangMs));
}

TEST_F(PrimaryWatchTest, OneLateAnswerDoesNotHideAnUnreachablePort) {
  Answer(17000);
  StaySilent(17200);
  watch_.SetCutOff(true);
  EXPECT_EQ(Elect(17200), Told(kPortUnreachable, 10000));
}

TEST_F(PrimaryWatchTest, AForgottenPrimaryKeepsItsFault) {
  Disconnect(10300);
  watch_.Observe(nullptr, 10400);
  primary_ = MakeNode('b');
  primary_.self = true;
  EXPECT_EQ(Elect(15000), Told(kRefused, 10300));
}

TEST_F(PrimaryWatchTest, APrimaryForgetsTheFaultOfItsPredecessor) {
  Disconnect(10300);
  primary_ = MakeNode('b');
  primary_.self = true;
  watch_.Observe(&primary_, 10400);
  EXPECT_EQ(Elect(15000).second, 15000);
}

TEST_F(PrimaryWatchTest, ANewPrimaryInheritsNoFault) {
  Disconnect(10300);
  primary_ = MakeNode('b');
  Answer(10400);
  EXPECT_EQ(Elect(10500), Told(kUnusable, 10500));
}

}  // namespace
}  // namespace skein::bus
