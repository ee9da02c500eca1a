// One side of a transfer of slots (bus/TRANSFERS.md); the test plays the other side and the voters.
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "bus/state/limits.h"
#include "bus/tests/group_rig.h"

namespace skein::bus {
namespace {

using enum TransferStep;

constexpr SlotRange kOurs{16000, 16009}, kOfA{0, 9};

std::string NameBytes(char name) { return std::string(20, name); }

struct Side : Group {
  Side() : Group(kOwner) {
    for (Peer* peer : {&a, &b, &r, &s}) {
      Tell(peer);
    }
  }
  void Tell(Peer* peer) {
    peer->record.set_version(peer->record.version() + 1);
    rig.SendRecord(*peer, *peer);
    rig.PersistAll();
  }
  proto::Transfer* Add(Peer* peer, proto::Transfer::Stage stage, char name = 'x') {
    proto::Transfer* const t = peer->record.add_transfers();
    t->set_id(NameBytes(name));
    t->set_stage(stage);
    t->set_peer_group(NodeId::FromHex(rig.topology().me().shard_id())->Bytes());
    t->mutable_slots()->add_slot_ranges(kOurs.first);
    t->mutable_slots()->add_slot_ranges(kOurs.last);
    return t;
  }
  std::string Say(TransferStep step, const Peer& peer, SlotRange slots, char name = 'x') {
    return rig.Do(TransferCommand{step, NodeId::FromBytes(NameBytes(name))->Hex(), peer.hex(), {slots}});
  }
  std::string GiveToA() {
    Add(&a, proto::Transfer::EXPECTED);
    Tell(&a);
    return Say(kGive, a, kOurs);
  }
  // The voters answer for a while that they have this node's record.
  void Voters(bool lasting = true) {
    for (int round = 0; round < 5; ++round) {
      rig.Tick();
      BusMessage m;
      m.mutable_pong()->set_your_version(99);
      m.mutable_pong()->set_durable(true);
      m.mutable_pong()->set_lasting(lasting);
      for (const MessagePtr& ping : rig.Sent(BusMessage::kPing)) {
        m.mutable_pong()->set_seq(ping->ping().seq());
        for (const Peer* peer : {&a, &b, &c}) rig.Receive(m, peer->out, peer->ip);
      }
      rig.PersistAll();
    }
  }
  void Verdict(const std::string& id, bool given, uint64_t epoch) {
    BusMessage m;
    m.mutable_transfer_verdict()->set_id(id);
    m.mutable_transfer_verdict()->set_given(given);
    m.mutable_transfer_verdict()->set_epoch(epoch);
    rig.Receive(m, a.in, a.ip);
    rig.PersistAll();
  }
  std::string VerdictSent(char name = 'x') {
    for (const MessagePtr& m : rig.Sent(BusMessage::kTransferVerdict)) {
      if (m->transfer_verdict().id() == NameBytes(name)) return m->transfer_verdict().given() ? "yes" : "no";
    }
    return "";
  }
  TransferStage Stage() { return rig.topology().transfers.at(0).stage; }
};

bool Has(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

TEST(Transfers, Refusals) {
  Side t;
  EXPECT_PRED2(Has, t.rig.Do(TransferCommand{kExpect, "x", t.a.hex(), {kOfA}}), "ERR invalid migration name");
  EXPECT_PRED2(Has, t.Say(kExpect, t.a, {9, 0}), "ERR Invalid");
  EXPECT_PRED2(Has, t.Say(kExpect, t.a, {0, 16384}), "ERR Invalid");
  EXPECT_PRED2(Has, t.Say(kExpect, Peer(77), kOfA), "TRYAGAIN Unknown node");
  EXPECT_PRED2(Has, t.Say(kExpect, t.r, kOfA), "not the primary of another shard");
  EXPECT_PRED2(Has, t.Say(kExpect, t.b, kOfA), "TRYAGAIN slot 0 does not belong");
  EXPECT_PRED2(Has, t.Say(kGive, t.a, kOurs), "does not show that the target expects");
  ASSERT_EQ(t.Say(kExpect, t.a, kOfA), "OK");
  EXPECT_PRED2(Has, t.Say(kExpect, t.a, {9, 20}, 'y'), "slot 9 is still part of another");
  EXPECT_PRED2(Has, t.rig.Do(SetSlotCommand{0, SetSlotKind::kImporting, t.a.hex(), 0}), "atomic migration");
  ASSERT_EQ(t.Say(kDoubt, t.a, kOfA), "OK");
  EXPECT_EQ(t.Say(kExpect, t.a, kOfA), "ERR the migration has ended");
  for (uint16_t slot = 10; slot < 9 + kMaxTransfers; ++slot) {
    ASSERT_EQ(t.Say(kExpect, t.a, {slot, slot}, static_cast<char>(slot)), "OK");
  }
  EXPECT_PRED2(Has, t.Say(kExpect, t.a, {99, 99}, 'y'), "TRYAGAIN too many");
}

TEST(Transfers, MalformedRecordsAreRefused) {
  Side t;
  const std::vector<std::function<void(proto::Transfer*)>> faults = {
      [](auto* x) { x->set_id("short"); }, [](auto* x) { x->clear_peer_group(); }, [](auto* x) { x->clear_slots(); },
      [](auto* x) { x->mutable_slots()->set_slot_ranges(1, kSlots); },
      [&](auto*) {
        for (size_t i = 0; i < kMaxTransfers; ++i) t.Add(&t.a, proto::Transfer::EXPECTED);
      }};
  uint64_t refused = t.rig.engine->stats().records_refused;
  for (const auto& fault : faults) {
    t.a.record.clear_transfers();
    fault(t.Add(&t.a, proto::Transfer::EXPECTED));
    t.Tell(&t.a);
    EXPECT_EQ(t.rig.engine->stats().records_refused, ++refused);
  }
  t.Add(&t.r, proto::Transfer::EXPECTED);
  t.Tell(&t.r);
  EXPECT_EQ(t.rig.engine->stats().records_refused, ++refused) << "a replica has no transfers";
}

TEST(Transfers, OnlyASoundVerdictUnderACommittedEpochOpensSlots) {
  Side t;
  ASSERT_EQ(t.Say(kExpect, t.a, kOfA), "OK");
  t.Verdict(NameBytes('x'), true, 1);
  EXPECT_EQ(t.Stage(), TransferStage::kExpected);
  EXPECT_FALSE(t.rig.topology().transfers_committed);
  t.Voters();
  EXPECT_TRUE(t.rig.topology().transfers_committed);
  t.Verdict("x", true, 1);
  t.Verdict(NameBytes('y'), true, 1);
  t.Verdict(NameBytes('x'), false, UINT64_MAX);
  EXPECT_EQ(t.Stage(), TransferStage::kExpected);
  t.Verdict(NameBytes('x'), true, 1);
  EXPECT_TRUE(t.rig.topology().Owns(0));
}

TEST(Transfers, NoVerdictWhileASuccessorMayHaveWon) {
  Side t;
  t.Voters(/*lasting=*/false);
  EXPECT_PRED2(Has, t.GiveToA(), "may have been elected");
  t.Add(&t.b, proto::Transfer::IN_DOUBT, 'y');
  t.Tell(&t.b);
  t.Voters(/*lasting=*/false);
  EXPECT_EQ(t.VerdictSent('y'), "");
  t.Voters();
  EXPECT_EQ(t.VerdictSent('y'), "no");
  EXPECT_PRED2(Has, t.Say(kGive, t.b, kOurs, 'y'), "aborted the migration");
}

// a may have taken the slots, and given them to b, without this node having heard of it.
TEST(Transfers, AGiverSaysNoToNobody) {
  Side t;
  t.Voters();
  ASSERT_EQ(t.GiveToA(), "OK");
  t.Add(&t.b, proto::Transfer::IN_DOUBT, 'y');
  t.Tell(&t.b);
  t.Voters();
  EXPECT_EQ(t.VerdictSent(), "yes");
  EXPECT_EQ(t.VerdictSent('y'), "");
}

TEST(Transfers, ForgettingTheLastOfTheTargetsGroupReturnsTheSlots) {
  Side t;
  t.Voters();
  ASSERT_EQ(t.GiveToA(), "OK");
  for (Peer* replica : {&t.r, &t.s}) {
    replica->record.set_no_failover(true);  // so that their primary can be forgotten first
    t.Tell(replica);
  }
  for (const Peer* peer : {&t.a, &t.r, &t.s}) {
    EXPECT_EQ(t.Stage(), TransferStage::kGiven);
    ASSERT_EQ(t.rig.Do(ForgetCommand{peer->hex()}), "OK");
  }
  EXPECT_TRUE(t.rig.topology().transfers.empty());
  EXPECT_TRUE(t.rig.topology().Owns(kOurs.first));
}

TEST(Transfers, VotersWhoseSlotsHaveNoKnownOwnerAreStillObeyed) {
  Side t;
  t.rig.Run(kTimeout / 2);
  for (const Peer* peer : {&t.a, &t.b, &t.c}) Confirm(&t.rig, *peer, false, true, /*version=*/1);
  for (Peer* peer : {&t.a, &t.b, &t.c}) {
    peer->record.clear_slot_ranges();
    t.Tell(peer);
  }
  EXPECT_LT(t.rig.Last<WritableUntilEffect>()->mono_ms, t.rig.now.mono_ms + kTimeout);
}

}  // namespace
}  // namespace skein::bus
