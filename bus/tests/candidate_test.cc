// When a replica stands for election, and what it needs to win; how roles and slots change hands.
#include <gtest/gtest.h>

#include "bus/tests/group_rig.h"

namespace skein::bus {
namespace {

// A candidate that is a voter too is bound like one.
TEST(Candidate, AWitnessDoesNotStandWhileItsPromiseToThePrimaryCounts) {
  Group early(Group::kReplica, true);
  ASSERT_FALSE(early.Ping(early.a).withheld());
  EXPECT_GE(early.StandsAfter(), kTimeout - 20);
  Group late(Group::kReplica, true);
  late.rig.Run(kTimeout);
  EXPECT_LT(late.StandsAfter(), 600);
}

TEST(Candidate, AReplicaWithMoreDataRefusesOneWithLess) {
  Group k(Group::kReplica, true);
  k.rig.Run(kTimeout);
  SettingsCommand settings{kTimeout, true, true};
  k.Fail(k.a, k.b);
  EXPECT_EQ(k.Ask(k.Request(9, 99), k.r), "BEHIND");
  EXPECT_EQ(k.Ask(k.Request(10, 100), k.r), "granted");
  Group no(Group::kReplica, true);  // one that may not stand itself does not stand in the way
  no.rig.Run(kTimeout);
  ASSERT_EQ(no.rig.Do(settings), "OK");
  no.Fail(no.a, no.b);
  EXPECT_EQ(no.Ask(no.Request(9, 99), no.r), "granted");
}

TEST(Candidate, SiblingsWithMoreDataGoFirst) {
  int64_t last = -1;
  for (int ahead = 0; ahead <= 2; ++ahead) {
    Group k(Group::kReplica);
    BusMessage view;
    int n = 0;
    for (Peer* peer : {&k.r, &k.s}) {
      view.mutable_ping()->mutable_view()->clear_positions();
      view.mutable_ping()->mutable_view()->add_positions(n++ < ahead ? 200 : 50);
      k.rig.Receive(view, peer->in, peer->ip);
    }
    int64_t after = k.StandsAfter();
    ASSERT_GE(after, 0);
    EXPECT_GE(after, ahead * kTimeout / 8);
    EXPECT_GT(after, last) << ahead;
    last = after;
  }
}

TEST(Candidate, PriorityDecidesOnlyBetweenSiblingsWithAsMuchData) {
  const auto stands_after = [](uint64_t position, uint32_t priority) {
    Group k(Group::kReplica);
    BusMessage view;
    view.mutable_ping()->mutable_view()->add_positions(position);
    view.mutable_ping()->mutable_view()->set_replica_priority(priority);
    for (Peer* peer : {&k.r, &k.s}) k.rig.Receive(view, peer->in, peer->ip);
    return k.StandsAfter();
  };
  // This node is at position 100, with priority 100.
  EXPECT_GE(stands_after(100, 99), 2 * kTimeout / 8);
  EXPECT_LT(stands_after(100, 101), kTimeout / 8);
  EXPECT_LT(stands_after(99, 1), kTimeout / 8);
  EXPECT_GE(stands_after(101, 200), 2 * kTimeout / 8);
}

TEST(Candidate, APreferredSiblingHasAFewSecondsToReplaceAPrimaryWithoutData) {
  // The request, of one each second, at which this node asks the primary to freeze.
  const auto acts_at = [](uint64_t position, uint32_t priority) {
    Group k(Group::kReplica);
    BusMessage view;
    view.mutable_ping()->mutable_view()->add_positions(position);
    view.mutable_ping()->mutable_view()->set_replica_priority(priority);
    int request = 0;
    for (; request < 9; ++request) {
      k.rig.Receive(view, k.r.in, k.r.ip);
      EXPECT_EQ(k.rig.Do(FailoverCommand{FailoverKind::kPrimaryLostData}), "OK");
      if (!k.rig.Sent(BusMessage::kHandOver).empty()) break;
      for (int tick = 0; tick < 10; ++tick) {
        k.rig.Tick(100);
        for (Peer* peer : {&k.a, &k.b, &k.c, &k.r}) Confirm(&k.rig, *peer);
      }
    }
    return request;
  };
  EXPECT_EQ(acts_at(100, 100), 0);
  EXPECT_EQ(acts_at(99, 1), 1);
  EXPECT_EQ(acts_at(100, 1), 3);
}

TEST(Candidate, WhatIsCountedIsTheElectorateThatWasAsked) {
  Group k(Group::kReplica);
  ASSERT_GE(k.StandsAfter(), 0);
  uint64_t epoch = k.Asked(0);
  k.Vote(k.b, epoch);
  k.a.record.set_version(k.a.record.version() + 1);
  k.a.record.set_own_electorate(true);
  k.a.record.add_witnesses(k.c.id());
  k.rig.SendRecord(k.b, k.a);
  k.Vote(k.c, epoch);
  EXPECT_FALSE(k.Won());
}

TEST(Candidate, AnAgreedElectionNeedsThePrimarysOwnVote) {
  Group k(Group::kReplica);
  size_t before = k.rig.effects.size();
  ASSERT_EQ(k.rig.Do(FailoverCommand{FailoverKind::kAgreed}), "OK");
  auto sent = k.rig.Sent(BusMessage::kHandOver, before);
  ASSERT_EQ(sent.size(), 1u);
  BusMessage frozen;
  frozen.mutable_hand_over()->set_step(proto::HAND_OVER_FROZEN);
  frozen.mutable_hand_over()->set_token(sent[0]->hand_over().token());
  frozen.mutable_hand_over()->add_positions(100);
  k.rig.Receive(frozen, k.a.in, k.a.ip);
  k.rig.Tick(20);
  k.rig.PersistAll();
  uint64_t epoch = k.Asked(before);
  ASSERT_NE(epoch, 0u);
  k.Vote(k.b, epoch);
  k.Vote(k.c, epoch);
  EXPECT_FALSE(k.Won());
  k.Vote(k.a, epoch);
  EXPECT_TRUE(k.Won());
}

// The primary is frozen meanwhile.
TEST(Candidate, AReplicaStandsAsSoonAsItHasTheLastWrites) {
  Group k(Group::kReplica);
  size_t before = k.rig.effects.size();
  ASSERT_EQ(k.rig.Do(FailoverCommand{FailoverKind::kAgreed}), "OK");
  BusMessage frozen;
  frozen.mutable_hand_over()->set_step(proto::HAND_OVER_FROZEN);
  frozen.mutable_hand_over()->set_token(k.rig.Sent(BusMessage::kHandOver, before).at(0)->hand_over().token());
  frozen.mutable_hand_over()->add_positions(120);
  k.rig.Receive(frozen, k.a.in, k.a.ip);
  k.rig.Run(200);
  k.rig.PersistAll();
  EXPECT_EQ(k.Asked(before), 0u);
  k.rig.Step(DataPlaneEvent{{120}, true, 0});
  k.rig.PersistAll();
  EXPECT_NE(k.Asked(before), 0u);
}

TEST(Candidate, ByHandAWitnessIsBoundByItsVoteAsWell) {
  Group k(Group::kReplica, /*few=*/true);
  k.rig.Run(1100);
  k.Fail(k.a, k.r);
  ASSERT_EQ(k.Ask(k.Request(9), k.r), "granted");
  size_t before = k.rig.effects.size();
  ASSERT_EQ(k.rig.Do(FailoverCommand{FailoverKind::kForce}), "OK");
  for (int i = 0; i < 9; ++i) k.rig.Tick(), k.rig.PersistAll();
  EXPECT_EQ(k.Asked(before), 0u);
  for (int i = 0; i < 4; ++i) k.rig.Tick(), k.rig.PersistAll();
  EXPECT_NE(k.Asked(before), 0u);
}

// A primary that stops tells its best replica to begin.
TEST(Candidate, AReplicaToldToStandAsksItsPrimaryToFreeze) {
  Group k(Group::kReplica);
  BusMessage stand;
  stand.mutable_hand_over()->set_step(proto::HAND_OVER_STAND);
  size_t before = k.rig.effects.size();
  k.rig.Receive(stand, k.b.in, k.b.ip);  // not its primary
  EXPECT_TRUE(k.rig.Sent(BusMessage::kHandOver, before).empty());
  k.rig.Receive(stand, k.a.in, k.a.ip);
  auto sent = k.rig.Sent(BusMessage::kHandOver, before);
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0]->hand_over().step(), proto::HAND_OVER_FREEZE);
  EXPECT_NE(sent[0]->hand_over().token(), 0u);
}

// Nobody stays the replica of a replica.
TEST(Candidate, AReplicaOfAReplicaFollowsItsPrimary) {
  Group k(Group::kReplica);
  k.a.record.clear_slot_ranges();
  k.a.record.set_primary_id(k.c.id());
  k.a.record.set_version(k.a.record.version() + 1);
  k.rig.SendRecord(k.b, k.a);
  k.rig.PersistAll();
  k.rig.Run(600);
  const Topology& t = k.rig.topology();
  ASSERT_NE(t.me().primary_index, kNobody);
  EXPECT_EQ(t.nodes[t.me().primary_index].id(), k.c.hex());
}

// What others said to a replica does not let it write as a primary.
TEST(Candidate, SlotsOnTheirWayOutDoNotExtendTheLease) {
  Rig rig(WithTimeout(kTimeout));
  rig.Tick();
  rig.PersistAll();
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
  Peer a(1, "10.1.0.2"), b(2, "10.1.0.3");
  rig.Join(&a);
  rig.Join(&b);
  b.Claim(0, 0, 1);
  rig.SendRecord(b, b);
  a.Claim(1, 1, 2);
  rig.SendRecord(b, a);
  rig.PersistAll();
  for (int i = 0; i < 20; ++i) {  // until they decide about it
    rig.Run(100);
    Confirm(&rig, a);
    Confirm(&rig, b);
    rig.PersistAll();
  }
  rig.Run(2 * kTimeout);
  ASSERT_NE(rig.Last<WritableUntilEffect>(), nullptr);
  ASSERT_LE(rig.Last<WritableUntilEffect>()->mono_ms, rig.now.mono_ms);
  a.Claim(0, 16383, 9);
  rig.SendRecord(b, a);
  EXPECT_LE(rig.Last<WritableUntilEffect>()->mono_ms, rig.now.mono_ms) << "the data plane still has the slots";
  rig.ApplyTopology();
  rig.PersistAll();
  EXPECT_GT(rig.Last<WritableUntilEffect>()->mono_ms, rig.now.mono_ms);
}

// A reset answers when the data plane has let go of the slots, not before.
TEST(Candidate, AResetWaitsForTheDataPlane) {
  Rig rig(WithTimeout(kTimeout));
  rig.Tick();
  rig.PersistAll();
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
  std::string id = rig.topology().me().id();
  uint64_t request = rig.Command(ResetCommand{true, false});
  rig.PersistAll();
  EXPECT_EQ(rig.ReplyTo(request), nullptr);
  EXPECT_EQ(rig.topology().me().id(), id);
  rig.ApplyTopology();
  rig.PersistAll();
  ASSERT_NE(rig.ReplyTo(request), nullptr);
  EXPECT_NE(rig.topology().me().id(), id);
}

}  // namespace
}  // namespace skein::bus
