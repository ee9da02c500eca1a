// Which cluster a node belongs to: the id of the cluster, who joins it, and who does not.
#include <gtest/gtest.h>

#include "bus/tests/rig.h"
#include "glog/logging.h"

namespace skein::bus {
namespace {

using proto::BusMessage;

const std::string kOurs(20, 'o'), kTheirs(20, 't');

Rig Started(const EngineOptions& options = WithTimeout(2000), StatePtr state = nullptr) {
  Rig rig(options, std::move(state));
  rig.Tick();
  rig.PersistAll();
  return rig;
}

Peer Of(uint64_t seed, const std::string& ip, const std::string& cluster, uint64_t epoch = 1) {
  Peer peer(seed, ip);
  peer.record.set_cluster_id(cluster);
  peer.record.set_cluster_epoch(epoch);
  return peer;
}

// What the disk has of this node, or would have.
proto::NodeRecord Own(const Rig& rig) {
  proto::NodeRecord own;
  CHECK(own.ParseFromString(rig.Last<PersistEffect>()->state->own_record()));
  return own;
}

bool Noted(const Rig& rig, const std::string& text) {
  for (const Effect& effect : rig.effects) {
    const auto* note = std::get_if<NoteEffect>(&effect);
    if (note != nullptr && note->text.find(text) != std::string::npos) return true;
  }
  return false;
}

LinkId DialTo(const Rig& rig, const std::string& ip, size_t from = 0) {
  for (size_t i = rig.effects.size(); i-- > from;) {
    const auto* dial = std::get_if<DialEffect>(&rig.effects[i]);
    if (dial != nullptr && dial->ip == ip) return dial->link;
  }
  return 0;
}

BusMessage WelcomeFrom(const Peer& peer, bool known, bool fresh) {
  BusMessage m;
  m.mutable_welcome()->set_id(peer.id());
  m.mutable_welcome()->set_known(known);
  m.mutable_welcome()->set_fresh(fresh);
  m.mutable_welcome()->set_record(peer.record.SerializeAsString());
  return m;
}

BusMessage HelloFrom(const Peer& peer, bool meet, bool introduce, const std::string& expected = "") {
  BusMessage m;
  m.mutable_hello()->set_id(peer.id());
  m.mutable_hello()->set_meet(meet);
  m.mutable_hello()->set_introduce(introduce);
  m.mutable_hello()->set_expected_id(expected);
  m.mutable_hello()->set_record(peer.record.SerializeAsString());
  return m;
}

// An operator here says MEET; the node there answers so.
void Meet(Rig* rig, const Peer& peer, bool fresh) {
  ASSERT_EQ(rig->Do(MeetCommand{peer.ip, 7000, 17000}), "OK");
  const LinkId link = DialTo(*rig, peer.ip);
  ASSERT_NE(link, 0u);
  rig->Step(LinkUpEvent{link});
  rig->Receive(WelcomeFrom(peer, false, fresh), link, peer.ip);
}

TEST(Identity, ANodeWithAnImplausibleReservedEpochIsNotAdopted) {
  Rig rig;
  rig.Tick();
  rig.PersistAll();
  Peer a(1, "10.1.0.2");
  a.record.set_reserved_epoch(UINT64_MAX);
  Meet(&rig, a, /*fresh=*/true);
  rig.Tick();
  EXPECT_EQ(rig.engine->stats().epoch_jumps_refused, 1u);
  EXPECT_EQ(rig.Find(a.hex()), nullptr);
}

TEST(Identity, IsWrittenTogetherWithTheSlotsThatMakeACluster) {
  EngineOptions options = WithTimeout(2000);
  options.bootstrap = true;
  Rig rig(options);
  rig.Tick();
  const proto::NodeRecord own = Own(rig);
  EXPECT_EQ(own.cluster_id().size(), 20u);
  EXPECT_EQ(own.slot_ranges_size(), 2);
  rig.PersistAll();
  Rig again = Started(options, rig.Last<PersistEffect>()->state);
  ASSERT_EQ(again.Do(SaveConfigCommand{}), "OK");
  EXPECT_EQ(Own(again).cluster_id(), own.cluster_id());
}

TEST(Identity, OnlyANewLoneBootstrapNodeIsStoppedByACallForAnotherNode) {
  enum Case { kNew, kRestarted, kOld, kOnceJoined, kOnlyMet };
  for (const Case kind : {kNew, kRestarted, kOld, kOnceJoined, kOnlyMet}) {
    EngineOptions options = WithTimeout(2000);
    options.bootstrap = true;
    Rig rig = Started(options);
    if (kind == kRestarted) rig = Started(options, rig.Last<PersistEffect>()->state);
    if (kind == kOld) rig.Tick(3'600'000);
    if (kind == kOnceJoined) {
      Peer member(1, "10.1.0.2");
      rig.Join(&member);
      ASSERT_EQ(rig.Do(ForgetCommand{member.hex()}), "OK");
    }
    const bool met = kind == kOnlyMet, stops = kind == kNew || kind == kRestarted;
    rig.Receive(HelloFrom(Of(2, "10.1.0.3", kTheirs), met, false, met ? "" : std::string(20, 'x')));
    EXPECT_EQ(rig.topology().bootstrap_conflict.has_value(), stops) << kind;
    EXPECT_EQ(Noted(rig, "wiped-bootstrap-node.md"), !met) << kind;
    ASSERT_EQ(rig.Do(SaveConfigCommand{}), "OK");
    EXPECT_EQ(Started(WithTimeout(2000), rig.Last<PersistEffect>()->state).topology().ok, !stops) << kind;
  }
}

TEST(Identity, IsMadeByTheOwnerOfSlotZeroWhenEverySlotHasAnOwner) {
  for (bool first : {true, false}) {
    Rig rig = Started();
    Peer a(1, "10.1.0.2");
    ASSERT_EQ(rig.Do(AddSlotsCommand{{first ? SlotRange{0, 99} : SlotRange{100, 16383}}}), "OK");
    rig.Join(&a);
    EXPECT_EQ(Own(rig).cluster_id(), "") << "slots without an owner";
    a.Claim(first ? 100 : 0, first ? 16383 : 99, 5);
    rig.SendRecord(a, a);
    for (int i = 0; i < 30; ++i) {
      rig.Tick();
      rig.PersistAll();
      BusMessage ping;  // with the same view, so that the two agree
      if (!rig.Sent(BusMessage::kPing).empty()) *ping.mutable_ping() = rig.Sent(BusMessage::kPing).back()->ping();
      rig.Receive(ping, a.in, a.ip);
      for (const MessagePtr& sent : rig.Sent(BusMessage::kPing)) {
        BusMessage pong;
        pong.mutable_pong()->set_seq(sent->ping().seq());
        pong.mutable_pong()->set_your_version(1000);
        rig.Receive(pong, a.out, a.ip);
      }
    }
    ASSERT_TRUE(rig.topology().ok) << rig.topology().why_not_ok;
    EXPECT_EQ(Own(rig).cluster_id().size(), first ? 20u : 0u);
  }
}

TEST(Identity, TheFirstOwnerOfSlotsBringsIt) {
  Rig rig = Started();
  Peer spare = Of(1, "10.1.0.2", kTheirs), owner = Of(2, "10.1.0.3", kOurs);
  owner.Claim(0, 16383, 1);
  Meet(&rig, spare, false);
  rig.PersistAll();
  EXPECT_EQ(Own(rig).cluster_id(), "") << "bound by one that has no slots, and may be lost itself";
  Meet(&rig, owner, false);
  rig.PersistAll();
  EXPECT_EQ(Own(rig).cluster_id(), kOurs);
  EXPECT_NE(rig.Find(owner.hex()), nullptr);
  EXPECT_EQ(rig.Find(spare.hex()), nullptr) << "it is another cluster's";
}

// redis-cli --cluster create: nodes that own some of the slots each, of whom all meet the first.
TEST(Identity, NodesWithSomeOfTheSlotsMeet) {
  Rig rig = Started();
  Peer a(1, "10.1.0.2");
  a.Claim(100, 199, 1);
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 99}}}), "OK");
  Meet(&rig, a, false);
  rig.Tick();
  EXPECT_NE(rig.Find(a.hex()), nullptr);
}

TEST(Identity, TwoClustersStayTwoWhateverAnOperatorMeets) {
  Rig rig = Started();
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
  Peer other = Of(1, "10.1.0.2", kTheirs);
  other.Claim(0, 16383, 9);
  Meet(&rig, other, false);
  EXPECT_TRUE(Noted(rig, "belongs to another cluster: not met"));
  // Nor by a MEET on the other side, or if it was new when it began to greet.
  for (bool meet : {true, false}) {
    BusMessage hello = HelloFrom(other, meet, !meet);
    hello.mutable_hello()->set_fresh(true);
    const size_t before = rig.effects.size();
    rig.Receive(hello, 0, other.ip);
    EXPECT_EQ(DialTo(rig, other.ip, before), 0u);
  }
  rig.Run(500);
  EXPECT_EQ(rig.engine->sizes().nodes, 1u);
  EXPECT_EQ(rig.topology().current_epoch, 0u);
  EXPECT_TRUE(rig.topology().Owns(0));
}

// A node of a formed cluster that owns slots 8000 to 16383 with epoch 0. `other` owns the rest.
Rig OwnerBeside(Peer* other) {
  Rig rig = Started();
  CHECK_EQ(rig.Do(AddSlotsCommand{{{8000, 16383}}}), "OK");
  other->Claim(0, 7999, 1);
  rig.Join(other);
  return rig;
}

TEST(Identity, AStrangerThatClaimsSlotsOfAMemberIsNotMet) {
  for (const uint32_t slot : {0u, 8000u}) {
    for (const std::string& cluster : {kOurs, std::string()}) {
      Peer member = Of(1, "10.1.0.2", kOurs), stranger = Of(2, "10.1.0.3", cluster, cluster.empty() ? 0 : 1);
      Rig rig = OwnerBeside(&member);
      stranger.Claim(slot, slot, 9);
      Meet(&rig, stranger, false);
      rig.Tick();
      EXPECT_TRUE(Noted(rig, "claims slots of")) << slot;
      EXPECT_EQ(rig.Find(stranger.hex()), nullptr) << slot;
      EXPECT_TRUE(rig.topology().Owns(8000));
    }
  }
}

TEST(Identity, ALaterPrimaryOfTheSameShardIsMet) {
  Peer member = Of(1, "10.1.0.2", kOurs), successor = Of(2, "10.1.0.3", kOurs);
  Rig rig = OwnerBeside(&member);
  successor.record.set_shard_id(member.record.shard_id());
  successor.Claim(0, 7999, 9);
  Meet(&rig, successor, false);
  rig.Tick();
  EXPECT_NE(rig.Find(successor.hex()), nullptr);
}

TEST(Identity, SlotsAreLostOnlyToANodeThatKnowsThisOne) {
  Peer member = Of(1, "10.1.0.2", kOurs);
  Rig rig = OwnerBeside(&member);
  member.Claim(0, 16383, 9);
  rig.Receive(WelcomeFrom(member, /*known=*/false, /*fresh=*/false), member.out, member.ip);
  rig.Tick();
  EXPECT_TRUE(rig.topology().Owns(8000)) << "by its answer";
  rig.Receive(HelloFrom(member, /*meet=*/true, /*introduce=*/false), 0, member.ip);
  rig.Tick();
  EXPECT_TRUE(rig.topology().Owns(8000)) << "by its CLUSTER MEET";
  rig.Receive(WelcomeFrom(member, /*known=*/true, /*fresh=*/false), member.out, member.ip);
  rig.Tick();
  EXPECT_FALSE(rig.topology().Owns(8000));
}

TEST(Identity, MeetingAForgottenNodeTellsTheMembers) {
  Rig rig = Started();
  Peer member(1, "10.1.0.2"), forgotten(2, "10.1.0.3");
  rig.Join(&member);
  rig.Join(&forgotten);
  ASSERT_EQ(rig.Do(ForgetCommand{forgotten.hex()}), "OK");
  const size_t before = rig.effects.size();
  Meet(&rig, forgotten, false);
  const std::vector<MessagePtr> sent = rig.Sent(BusMessage::kForgotten, before);
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0]->forgotten().id(), forgotten.id());
  EXPECT_EQ(sent[0]->forgotten().ttl_ms(), 0u);
}

TEST(Identity, AForgottenNodeIsLearnedAgainOnceAMemberHasMetIt) {
  Rig rig = Started();
  Peer member(1, "10.1.0.2"), forgotten(2, "10.1.0.3");
  rig.Join(&member);
  BusMessage m;
  m.mutable_forgotten()->set_id(forgotten.id());
  for (const uint32_t ttl_ms : {60000u, 0u}) {
    m.mutable_forgotten()->set_ttl_ms(ttl_ms);
    rig.Receive(m, member.in, member.ip);
    rig.SendRecord(member, forgotten);
    rig.Tick();
    EXPECT_EQ(rig.Find(forgotten.hex()) != nullptr, ttl_ms == 0);
  }
}

// New nodes find each other before they find a cluster; with two of them in reach they may part.
TEST(Identity, WhoWasFoundAndJoinedAnotherClusterLeaves) {
  Rig rig = Started();
  Peer found(1, "10.1.0.2"), owner = Of(2, "10.1.0.3", kOurs), theirs = Of(3, "10.1.0.4", kTheirs);
  owner.Claim(0, 16383, 1);
  theirs.Claim(0, 16383, 7);
  rig.Join(&found);
  rig.Join(&owner);
  rig.PersistAll();
  ASSERT_EQ(Own(rig).cluster_id(), kOurs);
  rig.SendRecord(found, theirs);
  EXPECT_EQ(rig.Find(theirs.hex()), nullptr);
  EXPECT_EQ(rig.topology().current_epoch, 1u);
  const std::string before = found.record.SerializeAsString();
  found.record.set_cluster_id(kTheirs);
  found.record.set_version(2);
  rig.SendRecord(found, found);
  rig.Tick();
  EXPECT_EQ(rig.Find(found.hex()), nullptr);
  // Another member has not heard of that yet.
  BusMessage late;
  late.mutable_records()->add_record(before);
  rig.Receive(late, owner.in, owner.ip);
  rig.Tick();
  EXPECT_EQ(rig.Find(found.hex()), nullptr);
  // It comes back as one of us.
  found.record.set_cluster_id(kOurs);
  found.record.set_cluster_epoch(1);
  found.record.set_version(3);
  rig.SendRecord(owner, found);
  rig.Tick();
  EXPECT_NE(rig.Find(found.hex()), nullptr);
}

// The owner of slot 0 was lost before its id had spread, and the next one made another.
TEST(Identity, MembersWithTwoIdsKeepTheOlderOne) {
  Rig rig = Started();
  Peer a = Of(1, "10.1.0.2", kOurs, 5), b = Of(2, "10.1.0.3", kOurs, 5);
  a.Claim(0, 16383, 5);
  b.record.set_primary_id(a.id());
  rig.Join(&a);
  rig.Join(&b);
  auto says = [&](const Peer& from, Peer* about, const std::string& id, uint64_t epoch) {
    about->record.set_cluster_id(id);
    about->record.set_cluster_epoch(epoch);
    about->record.set_version(about->record.version() + 1);
    rig.SendRecord(from, *about);
    rig.PersistAll();
    return Own(rig).cluster_id();
  };
  EXPECT_EQ(says(a, &a, kTheirs, 6), kOurs);
  EXPECT_EQ(says(a, &b, kTheirs, 3), kOurs) << "only its own word counts";
  EXPECT_EQ(says(b, &b, kTheirs, 3), kTheirs);
  EXPECT_EQ(says(b, &b, std::string(20, 'a'), 3), std::string(20, 'a'));
  EXPECT_EQ(rig.engine->sizes().nodes, 3u);
}

// It was reset without a FORGET here, and is another cluster's now: its slots there are not ours.
TEST(Identity, AMemberThatWentToAnotherClusterIsGone) {
  Rig rig = Started();
  Peer a = Of(1, "10.1.0.2", kOurs), b = Of(2, "10.1.0.3", kOurs);
  a.Claim(0, 8191, 1);
  b.Claim(8192, 16383, 2);
  rig.Join(&a);
  rig.Join(&b);
  rig.Step(LinkDownEvent{a.in});
  rig.Step(LinkDownEvent{a.out});
  a.record.set_cluster_id(kTheirs);
  a.Claim(0, 16383, 9);
  rig.Receive(HelloFrom(a, false, true), 0, a.ip);
  for (int i = 0; i < 60; ++i) {
    const size_t before = rig.effects.size();
    rig.Tick();
    rig.Pong(b, rig.Sent(BusMessage::kPing).back()->ping().seq());
    if (const LinkId link = DialTo(rig, a.ip, before); link != 0) {
      rig.Step(LinkUpEvent{link});
      rig.Receive(WelcomeFrom(a, false, false), link, a.ip);
    }
  }
  ASSERT_NE(rig.Find(a.hex()), nullptr);
  EXPECT_TRUE(rig.Find(a.hex())->pfail);
  EXPECT_EQ(rig.Find(a.hex())->slot_count, 8192u);
  EXPECT_EQ(rig.topology().current_epoch, 2u);
}

// Told of an owner of slots that does not know this node, and perhaps never hears of it from those who found it.
TEST(Identity, ANewcomerGoesOnIntroducingItself) {
  Rig rig = Started();
  Peer found(1, "10.1.0.2"), owner = Of(2, "10.1.0.3", kOurs);
  owner.Claim(0, 16383, 1);
  rig.Join(&found);
  rig.SendRecord(found, owner);
  rig.Tick();
  LinkId link = DialTo(rig, owner.ip);
  ASSERT_NE(link, 0u);
  auto hello = [&] {
    const size_t before = rig.effects.size();
    rig.Step(LinkUpEvent{link});
    return rig.Sent(BusMessage::kHello, before).at(0)->hello();
  };
  EXPECT_TRUE(hello().introduce() && rig.Sent(BusMessage::kHello).back()->hello().fresh());
  EXPECT_TRUE(rig.Last<PersistEffect>()->state->newcomer());
  // So it is after a restart, too.
  rig.PersistAll();
  Rig again = Started(WithTimeout(2000), rig.Last<PersistEffect>()->state);
  link = DialTo(again, owner.ip);
  ASSERT_NE(link, 0u);
  again.Step(LinkUpEvent{link});
  EXPECT_TRUE(again.Sent(BusMessage::kHello).back()->hello().introduce());
  // Until the owner has it on its disk.
  again.Receive(WelcomeFrom(owner, true, false), link, owner.ip);
  BusMessage pong;
  pong.mutable_pong()->set_seq(again.Sent(BusMessage::kPing).back()->ping().seq());
  pong.mutable_pong()->set_your_version(100);
  pong.mutable_pong()->set_durable(true);
  again.Receive(pong, link, owner.ip);
  again.Run(1500);
  EXPECT_FALSE(again.Last<PersistEffect>()->state->newcomer());
}

TEST(Identity, ResetForgetsIt) {
  for (bool hard : {false, true}) {
    Rig rig = Started();
    ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
    const std::string before = Own(rig).cluster_id();
    ASSERT_EQ(before.size(), 20u);
    ASSERT_EQ(rig.Do(ResetCommand{hard, false}), "OK");
    EXPECT_EQ(Own(rig).cluster_id(), "");
    ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
    EXPECT_NE(Own(rig).cluster_id(), before);
  }
}

// A node that has given up all its slots and knows nobody can be put into another cluster, as by redis-cli.
TEST(Identity, GoesWithTheLastSlotOfANodeThatIsAlone) {
  Rig rig = Started();
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
  ASSERT_EQ(rig.Do(FlushSlotsCommand{false}), "OK");
  rig.Tick();
  rig.PersistAll();
  EXPECT_EQ(Own(rig).cluster_id(), "");
}

// What the released version has written, which knows of no id.
TEST(Identity, AStateWithoutItOpensWhole) {
  Rig before = Started();
  Peer a(1, "10.1.0.2");
  ASSERT_EQ(before.Do(AddSlotsCommand{{{0, 99}}}), "OK");
  before.Join(&a);
  a.Claim(100, 16383, 3);
  before.SendRecord(a, a);
  ASSERT_EQ(before.Do(SaveConfigCommand{}), "OK");
  auto old = std::make_shared<proto::NodeState>(*before.Last<PersistEffect>()->state);
  proto::NodeRecord own = Own(before);
  own.clear_cluster_id();
  own.clear_cluster_epoch();
  old->set_own_record(own.SerializeAsString());
  old->clear_newcomer();
  Rig rig = Started(WithTimeout(2000), old);
  EXPECT_EQ(rig.topology().nodes.size(), 2u);
  EXPECT_TRUE(rig.topology().Owns(0));
  EXPECT_EQ(rig.topology().slots_assigned, 16384u);
  // One that was upgraded before has the id of the cluster from its owner of slot 0.
  auto* known = old->mutable_nodes(0);
  a.record.set_cluster_id(kOurs);
  known->set_record(a.record.SerializeAsString());
  Rig later = Started(WithTimeout(2000), old);
  ASSERT_EQ(later.Do(SaveConfigCommand{}), "OK");
  EXPECT_EQ(Own(later).cluster_id(), kOurs);
}

}  // namespace
}  // namespace skein::bus
