// A second process that greets with the ID of a member.
#include <string>

#include "bus/tests/rig.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

// The engine has a link to process 1 of its only peer.
class Duplicates : public ::testing::Test {
 protected:
  Duplicates() {
    rig_.Tick();
    rig_.PersistAll();
    rig_.Join(&peer_);
    proto::BusMessage message;
    message.mutable_welcome()->set_id(peer_.id());
    message.mutable_welcome()->set_known(true);
    message.mutable_welcome()->set_process(1);
    message.mutable_welcome()->set_record(peer_.record.SerializeAsString());
    rig_.Receive(message, peer_.out);
  }
  // Returns whether the engine accepts the process as the peer.
  bool Greet(uint64_t process) {
    proto::BusMessage message;
    message.mutable_hello()->set_id(peer_.id());
    message.mutable_hello()->set_process(process);
    message.mutable_hello()->set_record(peer_.record.SerializeAsString());
    const size_t before = rig_.effects.size();
    rig_.Receive(message, 0, "10.1.0.77");
    const auto answers = rig_.Sent(proto::BusMessage::kWelcome, before);
    return !answers.empty() && answers.back()->welcome().known();
  }
  uint64_t LastPing() const { return rig_.Sent(proto::BusMessage::kPing).back()->ping().seq(); }
  std::string Rejection() const { return rig_.Sent(proto::BusMessage::kWelcome).back()->welcome().duplicate_of(); }
  void Reject(const Peer& sender) {
    proto::BusMessage message;
    message.mutable_welcome()->set_id(sender.id());
    message.mutable_welcome()->set_duplicate_of("10.1.0.5:7000");
    rig_.Receive(message, peer_.out);
  }

  Rig rig_{WithTimeout(15000)};
  Peer peer_{1};
};

TEST_F(Duplicates, TheKnownProcessIsAcceptedAtOnce) { EXPECT_TRUE(Greet(1)); }

TEST_F(Duplicates, OnlyTheAnswerToALaterPingProvesThatBothAreRunning) {
  const uint64_t earlier = LastPing();
  EXPECT_FALSE(Greet(2));
  rig_.Pong(peer_, earlier);
  EXPECT_EQ(Rejection(), "");
  rig_.Pong(peer_, LastPing());
  EXPECT_EQ(Rejection(), "10.1.0.9:7000");
  EXPECT_FALSE(Greet(2));
}

TEST_F(Duplicates, ARestartedMemberIsAcceptedWhenTheOldLinkEnds) {
  EXPECT_FALSE(Greet(2));
  rig_.Step(LinkDownEvent{peer_.out});
  EXPECT_TRUE(Greet(2));
}

TEST_F(Duplicates, ASilentProcessIsReplacedAndCannotStopItsSuccessor) {
  EXPECT_FALSE(Greet(2));
  rig_.Run(1900);
  EXPECT_FALSE(Greet(2));
  rig_.Run(100);
  EXPECT_TRUE(Greet(2));
  const uint64_t late = rig_.engine->stats().late_events;
  rig_.Pong(peer_, LastPing());
  EXPECT_EQ(rig_.engine->stats().late_events, late + 1);
  EXPECT_EQ(Rejection(), "");
}

TEST_F(Duplicates, AMemberCanStopThisNode) {
  Reject(peer_);
  ASSERT_NE(rig_.Last<StopEffect>(), nullptr);
  EXPECT_TRUE(rig_.Last<StopEffect>()->reason.starts_with("the node at 10.1.0.5:7000 is already running"));
}

TEST_F(Duplicates, AStrangerCannotStopThisNode) {
  Reject(Peer(2));
  EXPECT_EQ(rig_.Last<StopEffect>(), nullptr);
}

}  // namespace
}  // namespace skein::bus
