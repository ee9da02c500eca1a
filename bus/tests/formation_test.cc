// What one node does of a cluster that forms itself: whom it counts, what it proposes. Whole clusters form in
// tests/sim.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "bus/state/node.h"
#include "bus/tests/rig.h"

namespace skein::bus {
namespace {

using proto::BusMessage;

// A node that shall be one of two primaries with a replica each, and peers with greater ids, in the order of these, or
// one with a lesser.
class FormationTest : public testing::Test {
 protected:
  FormationTest() : rig_(Options()) {
    rig_.Tick();
    rig_.PersistAll();
    me_ = rig_.topology().me().id();
  }

  static EngineOptions Options() {
    EngineOptions options;
    options.node_timeout_ms = 15000;
    options.form_primaries = 2;
    options.form_replicas = 1;
    options.availability_zone = "a";
    return options;
  }

  Peer* Add(const std::string& zone, bool may_form = true, bool lesser = false) {
    const std::string after = peers_.empty() || lesser ? me_ : peers_.back()->hex();
    std::unique_ptr<Peer> peer;
    do {
      peer = std::make_unique<Peer>(++seed_, "10.1.1." + std::to_string(peers_.size() + 1));
    } while (lesser ? peer->hex() > me_ : peer->hex() < after);
    peer->record.set_availability_zone(zone);
    peer->record.set_may_form(may_form);
    peer->fresh = true;
    rig_.Join(peer.get());
    peers_.push_back(std::move(peer));
    return peers_.back().get();
  }

  // The ids of the newest plan that it proposes, "" if there is none.
  std::vector<std::string> Proposed() {
    const size_t before = rig_.effects.size();
    rig_.Run(500);
    const auto sent = rig_.Sent(BusMessage::kFormation, before);
    std::vector<std::string> ids;
    if (sent.empty()) return ids;
    plan_ = sent.back()->formation();
    EXPECT_EQ(plan_.step(), proto::FORMATION_PROPOSED);
    for (const std::string& id : plan_.members()) ids.push_back(NodeId::FromBytes(id)->Hex());
    return ids;
  }

  void Agree(const Peer& peer) {
    BusMessage m;
    *m.mutable_formation() = plan_;
    m.mutable_formation()->set_step(proto::FORMATION_AGREED);
    rig_.Receive(m, peer.in, peer.ip);
  }

  Rig rig_;
  std::string me_;
  std::vector<std::unique_ptr<Peer>> peers_;
  uint64_t seed_ = 0;
  proto::Formation plan_;
};

TEST_F(FormationTest, PrimariesAreOfDifferentZones) {
  const Peer* second = Add("a");
  const Peer* third = Add("b");
  EXPECT_TRUE(Proposed().empty()) << "one is missing";
  const Peer* fourth = Add("b");
  EXPECT_EQ(Proposed(), (std::vector<std::string>{me_, third->hex(), second->hex(), fourth->hex()}));
  Agree(*second);
  Agree(*third);
  EXPECT_EQ(rig_.topology().me().slot_count, 0u);
  Agree(*fourth);
  rig_.PersistAll();
  EXPECT_EQ(rig_.topology().me().slot_count, kSlots / 2);
  EXPECT_TRUE(rig_.topology().Owns(0));
}

TEST_F(FormationTest, OneThatSaysItTakesNoPartDoesNotCount) {
  Add("b", false, /*lesser=*/true);
  Add("a");
  Add("b");
  EXPECT_TRUE(Proposed().empty()) << "three are too few";
  Add("b");
  EXPECT_EQ(Proposed().size(), 4u);
}

TEST_F(FormationTest, ItSaysWhatItIsWaitingFor) {
  const auto waits_for = [&](const std::string& text) {
    rig_.Run(1100);
    const std::string reason = rig_.topology().placement.formation_waits_for;
    EXPECT_NE(reason.find(text), std::string::npos) << reason;
  };
  const Peer* second = Add("b");
  const Peer* bystander = Add("b", false);
  waits_for("need 4 new nodes, and this node reaches 2, including itself; " + bystander->hex());
  const Peer* third = Add("a");
  const Peer* fourth = Add("b");
  ASSERT_FALSE(Proposed().empty());
  Agree(*second);
  Agree(*third);
  waits_for("but " + fourth->hex());
  Agree(*fourth);
  rig_.PersistAll();
  waits_for(second->hex() + " (10.1.1.1:7000) is to be a primary");
}

TEST_F(FormationTest, APlanFor2000NodesIsPassedOnToAFewAtATime) {
  constexpr size_t kPrimaries = 48;
  BusMessage message;
  proto::Formation& plan = *message.mutable_formation();
  plan.set_step(proto::FORMATION_DECIDED);
  plan.set_cluster_id(std::string(20, 'c'));
  plan.set_primaries(kPrimaries);
  plan.add_members(NodeId::FromHex(me_)->Bytes());
  for (size_t i = 1; i < 2000; ++i) {
    auto peer = std::make_unique<Peer>(1000 + i, "10.1.1." + std::to_string(i % 256));
    plan.add_members(peer->id());
    if (i >= kPrimaries) continue;
    peer->fresh = true;
    rig_.Join(peer.get());
    peers_.push_back(std::move(peer));
  }
  rig_.Receive(message, peers_[0]->in, peers_[0]->ip);
  rig_.PersistAll();
  std::set<LinkId> told;
  for (int tick = 0; tick < 10; ++tick) {
    const size_t before = rig_.effects.size();
    rig_.Run(100);
    EXPECT_LE(rig_.Sent(BusMessage::kFormation, before).size(), 16u);
    for (size_t i = before; i < rig_.effects.size(); ++i) {
      const auto* const send = std::get_if<SendEffect>(&rig_.effects[i]);
      if (send != nullptr && send->message->formation().step() == proto::FORMATION_DECIDED) told.insert(send->link);
    }
  }
  EXPECT_EQ(told.size(), kPrimaries - 1);
  EXPECT_EQ(rig_.topology().me().slot_count, kSlots / kPrimaries);
}

TEST(Machine, IsReadUnlessItHasAControlCharacter) {
  Peer peer(1);
  peer.record.set_machine("rack-1");
  EXPECT_EQ(ReadRecord(peer.record.SerializeAsString())->machine, "rack-1");
  peer.record.set_machine("a\nb");
  EXPECT_FALSE(ReadRecord(peer.record.SerializeAsString()).ok());
}

TEST_F(FormationTest, ItSaysWhereItStandsAndWhetherItTakesPart) {
  proto::NodeRecord record;
  ASSERT_TRUE(record.ParseFromString(rig_.Last<PersistEffect>()->state->own_record()));
  EXPECT_EQ(record.availability_zone(), "a");
  EXPECT_TRUE(record.may_form());
  EXPECT_EQ(rig_.topology().me().zone(), "a");
  AnnounceCommand c{"", "", 7000, 0, 17000};
  c.availability_zone = "east 1";
  EXPECT_EQ(rig_.Do(c), "OK");
  EXPECT_EQ(rig_.topology().me().zone(), "east 1");
  c.availability_zone = "a\nb";
  EXPECT_NE(rig_.Do(c).find("'availability-zone a\\nb' has '\\n'"), std::string::npos);
  c.availability_zone = std::string(254, 'x');
  EXPECT_NE(rig_.Do(c).find("has 254 bytes"), std::string::npos);
  EXPECT_EQ(rig_.topology().me().zone(), "east 1");
}

}  // namespace
}  // namespace skein::bus
