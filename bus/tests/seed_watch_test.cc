// A node that has joined a cluster keeps checking its seeds for a second one.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/tests/rig.h"

namespace skein::bus {
namespace {

// The engine owns all slots and reaches its only peer, so it has no other reason to use its seeds.
class SeedChecks : public testing::Test {
 protected:
  void SetUp() override {
    rig_.Tick();
    rig_.PersistAll();
    ASSERT_EQ(rig_.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
    rig_.Join(&member_);
    ASSERT_EQ(rig_.Do(SeedsCommand{{{"members", 17000}}}), "OK");
    ASSERT_NE(rig_.topology().cluster_id, "");
    other_.record.set_cluster_id(std::string(20, 'x'));
  }

  // Names resolve to `addresses_`, and `other_` answers at its address.
  void Pass(int seconds) {
    for (int tick = 0; tick < 10 * seconds; ++tick) {
      rig_.PersistAll();
      rig_.Clear();
      rig_.Tick();
      if (const auto* resolve = rig_.Last<ResolveEffect>()) {
        ++lookups_;
        rig_.Step(ResolvedEvent{resolve->id, addresses_});
      }
      for (const Effect& effect : Effects(rig_.effects)) {
        const auto* dial = std::get_if<DialEffect>(&effect);
        closes_ += std::holds_alternative<CloseEffect>(effect);
        dials_ += dial != nullptr;
        if (dial != nullptr && dial->ip == other_.ip) Answer(dial->link);
      }
    }
  }
  void Answer(LinkId link) {
    rig_.Step(LinkUpEvent{link});
    hello_ = rig_.Sent(proto::BusMessage::kHello).at(0)->hello();
    proto::BusMessage message;
    message.mutable_welcome()->set_id(other_.id());
    message.mutable_welcome()->set_fresh(other_.fresh);
    message.mutable_welcome()->set_record(other_.record.SerializeAsString());
    rig_.Receive(message, link, other_.ip);
  }
  std::string Reported() const { return rig_.topology().second_cluster_node; }
  void ExpectCheckedAndIgnored() {
    dials_ = 0;
    Pass(20);
    EXPECT_GT(dials_, 0);
    EXPECT_EQ(Reported(), "");
    EXPECT_EQ(rig_.engine->sizes().nodes, 2u);
  }

  Rig rig_{WithTimeout(3'600'000)};
  Peer member_{1, "10.1.0.2"}, other_{2, "10.1.0.3"};
  std::vector<std::string> addresses_{other_.ip};
  proto::Hello hello_;
  int lookups_ = 0, dials_ = 0, closes_ = 0;
};

TEST_F(SeedChecks, ASecondClusterIsReportedWhileTheNameLeadsToIt) {
  other_.Claim(0, 16383, 9);
  Pass(6);
  for (int i = 0; i < 200; ++i) addresses_.push_back(absl::StrCat("10.8.0.", i));
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(Reported(), "10.1.0.3:7000");
    Pass(1);
  }
  EXPECT_EQ(rig_.engine->sizes().nodes, 2u);
  EXPECT_TRUE(rig_.topology().Owns(0));
  EXPECT_FALSE(hello_.meet() || hello_.introduce());
  EXPECT_NE(NodeId::FromBytes(hello_.id()).value().Hex(), rig_.topology().me().id());
  addresses_ = {member_.ip};
  Pass(31);
  EXPECT_EQ(Reported(), "");
}

TEST_F(SeedChecks, NodesWithoutSlotsOrWithoutAClusterAreIgnored) {
  other_.fresh = true;
  ExpectCheckedAndIgnored();
  other_.record.clear_cluster_id();
  ExpectCheckedAndIgnored();
  other_.fresh = false;
  ExpectCheckedAndIgnored();
}

TEST_F(SeedChecks, AFormerMemberIsIgnoredAndCalledLessOften) {
  other_.fresh = true;
  Pass(6);
  proto::NodeRecord own;
  ASSERT_TRUE(own.ParseFromString(hello_.record()));
  other_.record.set_cluster_id(own.cluster_id());
  other_.record.set_cluster_epoch(own.cluster_epoch());
  other_.fresh = false;
  ExpectCheckedAndIgnored();
  EXPECT_LE(dials_, 2);
}

TEST_F(SeedChecks, AConnectedMemberWithAnotherClusterIdIsIgnored) {
  other_.record.set_id(member_.id());
  ExpectCheckedAndIgnored();
}

TEST_F(SeedChecks, TheCheckedSideReportsItToo) {
  ASSERT_EQ(rig_.Do(SeedsCommand{}), "OK");
  for (const bool checks : {false, true}) {
    proto::BusMessage message;
    message.mutable_hello()->set_id(Peer(3).id());
    message.mutable_hello()->set_checks_seed(checks);
    message.mutable_hello()->set_record(other_.record.SerializeAsString());
    rig_.Receive(message, 0, other_.ip);
    Pass(1);
    EXPECT_EQ(Reported(), checks ? "10.1.0.3:7000" : "");
  }
  Pass(30);
  EXPECT_EQ(Reported(), "");
}

TEST_F(SeedChecks, TheWorkDoesNotGrowWithTheSeeds) {
  SeedsCommand many;
  for (int i = 0; i < 64; ++i) many.seeds.push_back({absl::StrCat("h", i), 17000});
  ASSERT_EQ(rig_.Do(many), "OK");
  addresses_ = {member_.ip};
  Pass(51);
  EXPECT_EQ(dials_, 0);
  addresses_.clear();
  for (int i = 0; i < 250; ++i) addresses_.push_back(absl::StrCat("10.8.0.", i));
  Pass(50);
  EXPECT_EQ(lookups_, 20);
  EXPECT_EQ(dials_, 10);
  EXPECT_EQ(closes_, 9) << "only the last unanswered link is open";
}

}  // namespace
}  // namespace skein::bus
