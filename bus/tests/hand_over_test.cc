// Failover by hand, and primaries that stop: who freezes, who waits, and when nobody takes over.
#include <gtest/gtest.h>

#include "bus/tests/election_rig.h"

namespace skein::bus {
namespace {

using proto::BusMessage;

Peer JoinReplica(Rig* rig) {
  Peer replica(7, "10.1.0.8");
  replica.record.set_primary_id(NodeId::FromHex(rig->topology().me().id()).value_or(NodeId()).Bytes());
  rig->Join(&replica);
  return replica;
}

BusMessage FreezeRequest(uint64_t token) {
  BusMessage m;
  m.mutable_hand_over()->set_step(proto::HAND_OVER_FREEZE);
  m.mutable_hand_over()->set_token(token);
  return m;
}

// This node takes over from a, which has agreed; a and b have voted for it.
struct Agreed : Candidate {
  Agreed() {
    size_t before = rig.effects.size();
    EXPECT_EQ(rig.Do(FailoverCommand{FailoverKind::kAgreed}), "OK");
    BusMessage frozen = *rig.Sent(BusMessage::kHandOver, before).at(0);
    frozen.mutable_hand_over()->set_step(proto::HAND_OVER_FROZEN);
    frozen.mutable_hand_over()->add_positions(100);
    rig.Receive(frozen, a.in, a.ip);
    rig.PersistAll();
    epoch = Asked(before);
    for (Peer* voter : {&a, &b}) Vote(voter->in, epoch, voter->ip);
    EXPECT_TRUE(Won());
    rig.PersistAll();
  }
  bool Writes() const {
    const auto* until = rig.Last<WritableUntilEffect>();
    return rig.topology().Owns(0) && until != nullptr && until->mono_ms > rig.now.mono_ms;
  }
  bool Holds() const {
    const auto* freeze = rig.Last<FreezeWritesEffect>();
    return freeze != nullptr && freeze->until_mono_ms > rig.now.mono_ms;
  }
  // In the order of the effects, so that no loop has the slots before it knows that writes wait.
  bool HeldBeforeItOwned() const {
    for (const Effect& effect : rig.effects) {
      const auto* publish = std::get_if<PublishEffect>(&effect);
      if (std::holds_alternative<FreezeWritesEffect>(effect)) return true;
      if (publish != nullptr && publish->topology->Owns(0)) return false;
    }
    return false;
  }
  uint64_t epoch = 0;
};

TEST(HandOver, AVoteThatComesAfterTheVictoryConfirmsTheWinner) {
  Agreed k;
  k.Vote(k.c.in, k.epoch, k.c.ip);
  k.rig.Step(PromotedEvent{k.epoch});
  EXPECT_TRUE(k.Writes());
  EXPECT_TRUE(k.rig.topology().ok) << k.rig.topology().why_not_ok;
  EXPECT_FALSE(k.Holds());
}

TEST(HandOver, ClientsOfAnAgreedWinnerWaitForItsFirstLease) {
  Agreed k;
  k.rig.Step(PromotedEvent{k.epoch});
  EXPECT_FALSE(k.Writes());  // whoever else takes the place of a would need as many others
  EXPECT_TRUE(k.Holds());
  EXPECT_TRUE(k.HeldBeforeItOwned());
  EXPECT_TRUE(k.rig.topology().ok) << k.rig.topology().why_not_ok;
  k.rig.Step(DataPlaneEvent{{100}, true, 0, true});
  k.Vote(k.c.in, k.epoch, k.c.ip);
  EXPECT_TRUE(k.Writes());
  EXPECT_FALSE(k.Holds());
  EXPECT_TRUE(k.rig.topology().ok) << k.rig.topology().why_not_ok;
}

TEST(HandOver, ClientsOfAnAgreedWinnerDoNotWaitForEver) {
  Agreed k;
  k.rig.Step(PromotedEvent{k.epoch});
  k.rig.Run(kTimeout / 2);
  EXPECT_TRUE(k.Holds());
  EXPECT_TRUE(k.rig.topology().ok) << k.rig.topology().why_not_ok;
  k.rig.Run(kTimeout);
  EXPECT_FALSE(k.Holds());
  EXPECT_FALSE(k.Writes());
  EXPECT_FALSE(k.rig.topology().ok);
}

// What the data plane answers to a hold is no answer to the freeze for the next successor.
TEST(HandOver, AFreezeThatFollowsAHoldIsAnsweredByItsOwnPositions) {
  Agreed k;
  k.rig.Step(PromotedEvent{k.epoch});
  k.Vote(k.c.in, k.epoch, k.c.ip);
  ASSERT_FALSE(k.Holds());
  k.r.record.set_primary_id(NodeId::FromHex(k.rig.topology().me().id())->Bytes());
  k.r.record.set_version(9);
  k.rig.SendRecord(k.b, k.r);
  const BusMessage m = FreezeRequest(77);
  const size_t before = k.rig.effects.size();
  k.rig.Receive(m, k.r.in, k.r.ip);
  ASSERT_TRUE(k.Holds());
  k.rig.Step(DataPlaneEvent{{100}, true, 0, true});
  EXPECT_TRUE(k.rig.Sent(BusMessage::kHandOver, before).empty());
  k.rig.Step(DataPlaneEvent{{120}, true, 0, true});
  ASSERT_EQ(k.rig.Sent(BusMessage::kHandOver, before).size(), 1u);
  EXPECT_EQ(k.rig.Sent(BusMessage::kHandOver, before)[0]->hand_over().positions(0), 120u);
}

TEST(HandOver, ThePrimaryFreezesForItsReplicaOnlyAndNotForEver) {
  Cluster k(true);
  Peer mine = JoinReplica(&k.rig);
  const BusMessage m = FreezeRequest(77);
  k.rig.Receive(m, k.r.in, k.r.ip);  // not its replica
  EXPECT_EQ(k.rig.Last<FreezeWritesEffect>(), nullptr);
  size_t before = k.rig.effects.size();
  k.rig.Receive(m, mine.in, mine.ip);
  ASSERT_NE(k.rig.Last<FreezeWritesEffect>(), nullptr);
  EXPECT_EQ(k.rig.Last<FreezeWritesEffect>()->until_mono_ms, k.rig.now.mono_ms + 5000);
  k.rig.Step(DataPlaneEvent{{55}, true, 0});  // was on its way
  EXPECT_TRUE(k.rig.Sent(BusMessage::kHandOver, before).empty());
  k.rig.Step(DataPlaneEvent{{60}, true, 0, true});
  auto sent = k.rig.Sent(BusMessage::kHandOver, before);
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0]->hand_over().step(), proto::HAND_OVER_FROZEN);
  EXPECT_EQ(sent[0]->hand_over().token(), 77u);
  EXPECT_EQ(sent[0]->hand_over().positions(0), 60u);
  k.rig.Run(5100);
  EXPECT_EQ(k.rig.Last<FreezeWritesEffect>()->until_mono_ms, 0);
}

// No vote stops a primary that abstains from writing again after its pause.
TEST(HandOver, VotesCountAfterThePauseUnlessThePrimaryAbstains) {
  for (const bool abstains : {false, true}) {
    Candidate k;
    ASSERT_EQ(k.rig.Do(FailoverCommand{FailoverKind::kAgreed}), "OK");
    BusMessage frozen = *k.rig.Sent(BusMessage::kHandOver).at(0);
    frozen.mutable_hand_over()->set_step(proto::HAND_OVER_FROZEN);
    frozen.mutable_hand_over()->add_positions(100);
    frozen.mutable_hand_over()->set_abstains(abstains);
    for (int tick = 0; tick < 51; ++tick) {
      if (tick == 49) k.rig.Receive(frozen, k.a.in, k.a.ip);
      k.rig.PersistAll();
      k.rig.Tick(100);
      for (Peer* peer : {&k.a, &k.b, &k.c}) Confirm(&k.rig, *peer);
    }
    ASSERT_NE(k.Asked(0), 0u);
    for (Peer* voter : {abstains ? &k.c : &k.a, &k.b}) k.Vote(voter->in, k.Asked(0), voter->ip);
    EXPECT_EQ(k.Won(), !abstains);
  }
}

// A long script can delay one loop's answer, while the other loops resume their writes.
TEST(HandOver, ALateAnswerToAnExpiredFreezeDoesNotCountForTheNext) {
  Cluster k(true);
  Peer mine = JoinReplica(&k.rig);
  const BusMessage m = FreezeRequest(77);
  k.rig.Receive(m, mine.in, mine.ip);
  for (int tick = 0; tick < 51; ++tick) {
    k.rig.Tick(100);
    for (Peer* peer : {&k.a, &k.b, &k.c, &mine}) Confirm(&k.rig, *peer);
  }
  ASSERT_EQ(k.rig.Last<FreezeWritesEffect>()->until_mono_ms, 0);
  k.rig.Receive(FreezeRequest(79), mine.in, mine.ip);
  k.rig.Step(DataPlaneEvent{{60}, true, 0, true});
  k.rig.Step(DataPlaneEvent{{90}, true, 0, true});
  const auto sent = k.rig.Sent(BusMessage::kHandOver);
  ASSERT_EQ(sent.size(), 1u);
  ASSERT_EQ(sent[0]->hand_over().step(), proto::HAND_OVER_FROZEN);
  EXPECT_EQ(sent[0]->hand_over().positions(0), 90u);
}

// With this primary there are enough to elect a successor, but too few to confirm one: not even with the primary's own
// place, or, by force, without it.
TEST(HandOver, NoHandOverWhereTheSuccessorCouldNotWrite) {
  Candidate replica;  // of one of three
  replica.Fail(replica.b);
  EXPECT_TRUE(replica.rig.Do(FailoverCommand{FailoverKind::kForce}).starts_with("ERR FORCE needs a majority"));
  EXPECT_EQ(replica.rig.Do(FailoverCommand{FailoverKind::kAgreed}), "OK");
  BusMessage both;
  both.mutable_failed()->add_id(replica.b.id());
  both.mutable_failed()->add_id(replica.c.id());
  replica.rig.Receive(both, replica.a.in, replica.a.ip);
  EXPECT_TRUE(
      replica.rig.Do(FailoverCommand{FailoverKind::kAgreed}).starts_with("ERR too few primaries are reachable"));

  Cluster k(false);
  k.c.record.clear_slot_ranges();
  k.c.Claim(10000, 11999, 4);
  k.rig.SendRecord(k.b, k.c);
  ASSERT_EQ(k.rig.Do(AddSlotsCommand{{{12000, 16383}}}), "OK");  // one of four
  k.Settle();
  Peer mine = JoinReplica(&k.rig);
  k.Fail(k.a);
  k.Fail(k.b);
  EXPECT_TRUE(k.rig.Do(HandOverCommand{}).starts_with("ERR too few primaries are reachable"));
  const BusMessage m = FreezeRequest(77);
  size_t before = k.rig.effects.size();
  k.rig.Receive(m, mine.in, mine.ip);
  EXPECT_EQ(k.rig.Last<FreezeWritesEffect>(), nullptr);
  auto sent = k.rig.Sent(BusMessage::kHandOver, before);
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0]->hand_over().step(), proto::HAND_OVER_REFUSED);
}

TEST(HandOver, AStoppingPrimaryHandsOverOrSaysWhyNot) {
  Cluster k(true);
  EXPECT_EQ(k.rig.Do(HandOverCommand{}), "ERR no replica can take over");
  Peer mine = JoinReplica(&k.rig);
  size_t before = k.rig.effects.size();
  uint64_t request = k.rig.Command(HandOverCommand{});
  ASSERT_EQ(k.rig.Sent(BusMessage::kHandOver, before).size(), 1u);
  EXPECT_EQ(k.rig.Sent(BusMessage::kHandOver, before)[0]->hand_over().step(), proto::HAND_OVER_STAND);
  EXPECT_EQ(k.rig.ReplyTo(request), nullptr);
  k.rig.Run(5100);
  ASSERT_NE(k.rig.ReplyTo(request), nullptr);
  EXPECT_EQ(k.rig.ReplyTo(request)->text, "ERR no replica has taken over in time");
}

TEST(HandOver, AStoppingPrimaryHandsOverToTheReplicaThatHasMost) {
  Cluster k(true);
  Peer some(7, "10.1.0.8"), most(8, "10.1.0.9"), less(9, "10.1.0.10"), unwilling(10, "10.1.0.11");
  unwilling.record.set_no_failover(true);
  BusMessage view;
  for (auto [peer, data] : {std::pair(&some, 50u), {&most, 200u}, {&less, 10u}, {&unwilling, 900u}}) {
    peer->record.set_primary_id(NodeId::FromHex(k.rig.topology().me().id())->Bytes());
    k.rig.Join(peer);
    view.mutable_ping()->mutable_view()->clear_positions();
    view.mutable_ping()->mutable_view()->add_positions(data);
    k.rig.Receive(view, peer->in, peer->ip);
  }
  const size_t before = k.rig.effects.size();
  k.rig.Command(HandOverCommand{});
  std::vector<LinkId> to;
  for (size_t i = before; i < k.rig.effects.size(); ++i) {
    const auto* send = std::get_if<SendEffect>(&k.rig.effects[i]);
    if (send != nullptr && send->message->has_hand_over()) to.push_back(send->link);
  }
  EXPECT_EQ(to, std::vector<LinkId>{most.out});
}

TEST(HandOver, AStoppingPrimaryDoesNotWaitForAReplicaThatHasGone) {
  Cluster k(true);
  Peer mine = JoinReplica(&k.rig);
  const uint64_t request = k.rig.Command(HandOverCommand{});
  k.rig.Tick();
  EXPECT_EQ(k.rig.ReplyTo(request), nullptr);
  k.rig.Step(LinkDownEvent{mine.out});
  k.rig.Tick();
  EXPECT_EQ(k.rig.ReplyTo(request), nullptr);
  k.rig.Step(LinkDownEvent{mine.in});
  k.rig.Tick();
  ASSERT_NE(k.rig.ReplyTo(request), nullptr);
  EXPECT_EQ(k.rig.ReplyTo(request)->text, "ERR the replica chosen for the failover is no longer available");
}
}  // namespace
}  // namespace skein::bus
