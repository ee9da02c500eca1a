#include <map>
#include <string>

#include "bus/tests/rig.h"
#include "gtest/gtest.h"

namespace skein::bus {
namespace {

TEST(DialOrder, ARestartedNodeRanksItsMembersAndLetsTheirDialsWait) {
  EngineOptions options = WithTimeout(2000);
  options.times_dials = true;
  Rig first(options);
  first.Tick();
  first.PersistAll();
  Peer replica(1, "10.2.0.1"), voter(2, "10.2.0.2"), member(3, "10.2.0.3");
  first.Join(&member);
  proto::NodeRecord own;
  ASSERT_TRUE(own.ParseFromString(first.Sent(proto::BusMessage::kWelcome).at(0)->welcome().record()));
  replica.record.set_shard_id(own.shard_id());
  replica.record.set_primary_id(own.id());
  voter.Claim(0, 100, 1);
  first.Join(&voter);
  first.Join(&replica);
  first.Do(SaveConfigCommand{});

  Rig rig(options, first.Last<PersistEffect>()->state);
  rig.Tick();
  rig.PersistAll();
  rig.Run(1500);
  std::map<std::string, DialPriority> priorities;
  for (const Effect& effect : rig.effects) {
    if (const auto* dial = std::get_if<DialEffect>(&effect)) priorities[dial->ip] = dial->priority;
  }
  EXPECT_EQ(priorities.at(replica.ip), DialPriority::kShard);
  EXPECT_EQ(priorities.at(voter.ip), DialPriority::kVoter);
  EXPECT_EQ(priorities.at(member.ip), DialPriority::kMember);
  EXPECT_EQ(rig.Last<CloseEffect>(), nullptr);
}

TEST(DialOrder, ALinkThatHasJustBrokenIsUrgent) {
  Rig rig(WithTimeout(2000));
  rig.Tick();
  rig.PersistAll();
  Peer member(1);
  rig.Join(&member);
  rig.Pong(member, rig.Sent(proto::BusMessage::kPing).back()->ping().seq());
  rig.Clear();
  rig.Step(LinkDownEvent{member.out});
  rig.Run(200);
  ASSERT_NE(rig.Last<DialEffect>(), nullptr);
  EXPECT_EQ(rig.Last<DialEffect>()->priority, DialPriority::kUrgent);
}

}  // namespace
}  // namespace skein::bus
