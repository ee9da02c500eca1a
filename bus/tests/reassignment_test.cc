// The epoch with which a node claims slots that an operator assigns to it.
#include <gtest/gtest.h>

#include <string>

#include "bus/state/limits.h"
#include "bus/state/node.h"
#include "bus/tests/rig.h"

namespace skein::bus {
namespace {

class Reassignment : public testing::Test {
 protected:
  // The engine has no slots, and does not know `former_` yet.
  Reassignment() {
    rig_.Tick();
    rig_.PersistAll();
    for (Peer* peer : {&member_, &former_}) peer->record.set_cluster_id(std::string(20, 'c'));
    member_.Claim(1, kSlots - 1, 1);
    former_.Claim(0, 0, 9);
    rig_.Join(&member_);
  }

  void LearnOfFormerOwner() {
    rig_.SendRecord(member_, former_);
    rig_.Tick();
    ASSERT_NE(rig_.Find(former_.hex()), nullptr);
  }
  void ForgetFormerOwner() {
    LearnOfFormerOwner();
    ASSERT_EQ(rig_.Do(ForgetCommand{former_.hex()}), "OK");
    rig_.Run(kForgetMs);
    rig_.Hello(&member_);
  }
  uint64_t epoch() const { return rig_.topology().me().config_epoch; }

  Rig rig_{WithTimeout(2000)};
  Peer member_{1, "10.1.0.2"}, former_{2, "10.1.0.3"};
  const AddSlotsCommand add_{{{0, 0}}};
};

TEST_F(Reassignment, AddSlotsOutranksAForgottenOwner) {
  ForgetFormerOwner();
  ASSERT_EQ(rig_.Do(add_), "OK");
  LearnOfFormerOwner();
  EXPECT_TRUE(rig_.topology().Owns(0));
}

TEST_F(Reassignment, AnOwnerThatIsForgottenBeforeTheNextTickIsOutranked) {
  rig_.SendRecord(member_, former_);
  ASSERT_EQ(rig_.Do(ForgetCommand{former_.hex()}), "OK");
  ASSERT_EQ(rig_.Do(add_), "OK");
  EXPECT_GT(epoch(), former_.record.config_epoch());
}

TEST_F(Reassignment, SetSlotOutranksAForgottenOwner) {
  ForgetFormerOwner();
  ASSERT_EQ(rig_.Do(SetSlotCommand{0, SetSlotKind::kNode, rig_.topology().me().id(), 0}), "OK");
  EXPECT_GT(epoch(), former_.record.config_epoch());
}

TEST_F(Reassignment, ANodeThatIsStillJoiningKeepsItsEpoch) {
  ASSERT_EQ(rig_.Do(add_), "OK");
  EXPECT_EQ(epoch(), 0u);
}

TEST_F(Reassignment, AKnownOwnerIsNotOutranked) {
  LearnOfFormerOwner();
  ASSERT_EQ(rig_.Do(DelSlotsCommand{{{0, 0}}}), "OK");
  ASSERT_EQ(rig_.Do(add_), "OK");
  EXPECT_EQ(epoch(), 0u);
}

TEST_F(Reassignment, TheTargetOfASlotInTransitIsNotOutranked) {
  LearnOfFormerOwner();
  former_.record.clear_slot_ranges();
  former_.record.set_version(former_.record.version() + 1);
  LearnOfFormerOwner();
  ASSERT_EQ(rig_.Do(add_), "OK");
  EXPECT_EQ(epoch(), 0u);
}

}  // namespace
}  // namespace skein::bus
