// What a node has promised to one of a group binds it towards the others, also over a restart.
#include <gtest/gtest.h>

#include "bus/tests/group_rig.h"
#include "glog/logging.h"

namespace skein::bus {
namespace {

// One that has a vote may win with it until it shows that it has not; what it may write then must have run out.
TEST(Promise, AVoteForAnotherOfTheGroupWaitsUntilTheFirstCountsNoMore) {
  Group k(Group::kOwner);
  k.Fail(k.a, k.b);
  ASSERT_EQ(k.Ask(k.Request(9), k.r), "granted");
  EXPECT_EQ(k.Ask(k.Request(10), k.s), "RECENTLY_VOTED");
  k.RunConfirmed(600);
  size_t before = k.rig.effects.size();
  EXPECT_EQ(k.Ask(k.Request(11), k.s), "");
  k.RunConfirmed(500);
  EXPECT_EQ(k.Answer(before), "granted");
}

TEST(Promise, ALoserThatShowsItFreesTheVoteAtOnce) {
  Group k(Group::kOwner);
  k.Fail(k.a, k.b);
  ASSERT_EQ(k.Ask(k.Request(9), k.r), "granted");
  k.rig.Run(600);
  BusMessage view;
  view.mutable_ping()->mutable_view()->set_decided_epoch(9);
  view.mutable_ping()->mutable_view()->set_version(k.r.record.version());
  k.rig.Receive(view, k.r.in, k.r.ip);
  EXPECT_EQ(k.Ask(k.Request(10), k.s), "granted");
}

// The winner of an older election of the group is withheld from, if this node has voted in a newer one.
TEST(Promise, NoConfirmationForAnEarlierWinnerOfTheGroup) {
  Group k(Group::kOwner);
  k.Ping(k.a);
  k.Fail(k.a, k.b);
  k.RunConfirmed(1100);
  k.Fail(k.a, k.b);
  ASSERT_EQ(k.Ask(k.Request(9), k.s), "granted");
  k.r.record.clear_primary_id();
  k.r.Claim(0, 4999, 8);
  k.rig.SendRecord(k.b, k.r);
  EXPECT_TRUE(k.Ping(k.r).withheld());
  k.rig.Run(1500);
  EXPECT_TRUE(k.Ping(k.r).withheld());
  k.s.record.set_version(k.s.record.version() + 1);  // it has lost, and says so
  k.rig.SendRecord(k.s, k.s);
  BusMessage view;
  view.mutable_ping()->mutable_view()->set_decided_epoch(9);
  view.mutable_ping()->mutable_view()->set_version(k.s.record.version());
  k.rig.Receive(view, k.s.in, k.s.ip);
  EXPECT_FALSE(k.Ping(k.r).withheld());
}

// An operator, or a collision, has raised the epoch of a primary that was cut off: that proves nothing.
TEST(Promise, ARaisedEpochIsNoElection) {
  for (const bool elected : {false, true}) {
    Group k(Group::kOwner);
    k.Fail(k.a, k.b);
    ASSERT_EQ(k.Ask(k.Request(9), k.r), "granted");
    k.a.Claim(0, 4999, 12);
    if (elected) k.a.record.set_elected_epoch(12);
    k.rig.SendRecord(k.a, k.a);
    k.RunConfirmed(1100);
    EXPECT_EQ(k.Ping(k.a).withheld(), !elected);
  }
}

// What was found for one heartbeat does not hold for the next when records have changed.
TEST(Promise, ARivalOfTheNextHeartbeatIsSeen) {
  Group k(Group::kOwner);
  k.Fail(k.a, k.b);
  ASSERT_EQ(k.Ask(k.Request(9), k.r), "granted");
  k.RunConfirmed(1100);
  EXPECT_FALSE(k.Ping(k.b).withheld());
  k.b.record.set_shard_id(k.a.record.shard_id());
  k.b.Claim(0, 4999, 8);
  k.rig.SendRecord(k.b, k.b);
  EXPECT_TRUE(k.Ping(k.b).withheld());
}

// The successor is not confirmed while the promise to its predecessor counts, unless that has given way.
TEST(Promise, NoConfirmationForASuccessorWhileThePredecessorMayWrite) {
  for (bool gives_way : {false, true}) {
    Group k(Group::kOwner);
    k.rig.Run(300);
    for (Peer* peer : {&k.a, &k.b, &k.c}) Confirm(&k.rig, *peer);  // so that its promise counts
    k.rig.Tick();
    ASSERT_FALSE(k.Ping(k.a).no_mandate());
    k.r.record.clear_primary_id();
    k.r.Claim(0, 4999, 8);
    k.rig.SendRecord(k.b, k.r);
    EXPECT_TRUE(k.Ping(k.r).withheld());
    if (gives_way) {
      k.a.record.clear_slot_ranges();
      k.a.record.set_version(k.a.record.version() + 1);
      k.rig.SendRecord(k.a, k.a);
    } else {
      k.rig.Run(900);
      EXPECT_TRUE(k.Ping(k.r).withheld());
      k.rig.Run(200);
    }
    EXPECT_FALSE(k.Ping(k.r).withheld());
  }
}

// An owner that nobody has confirmed for a timeout may have been replaced: its promises to others are void.
TEST(Promise, AVoterWithoutAMajorityHasNoVotingLease) {
  Group k(Group::kOwner);
  EXPECT_FALSE(k.Ping(k.b).no_mandate());
  k.rig.Run(2 * kTimeout);
  EXPECT_TRUE(k.Ping(k.b).no_mandate());
  Group witness(Group::kReplica, true);  // named by the primary itself
  EXPECT_FALSE(witness.Ping(witness.a).no_mandate());
}

// Nor does it vote: its successor may.
TEST(Promise, AVoterWithoutAMajorityDoesNotVoteAboutOthers) {
  for (bool agreed : {false, true}) {
    Group k(Group::kOwner);
    k.RunConfirmed(1200);
    k.Fail(k.a, k.b);
    k.RunConfirmed(1000, true);
    BusMessage request = k.Request(9);
    request.mutable_vote_request()->set_agreed(agreed);
    size_t before = k.rig.effects.size();
    EXPECT_EQ(k.Ask(request, k.r), agreed ? "NOT_A_VOTER" : "");
    k.RunConfirmed(400);
    if (agreed) k.Ask(k.Request(10), k.r);
    EXPECT_EQ(k.Answer(before), "granted");
  }
}

TEST(Promise, AnUnresolvedVoteWithholdsAlsoAfterARestart) {
  Group k(Group::kOwner);
  k.Fail(k.a, k.b);
  ASSERT_EQ(k.Ask(k.Request(9), k.r), "granted");
  k.rig.Run(1100);
  k.rig.PersistAll();
  Rig again(WithTimeout(kTimeout), k.rig.Last<PersistEffect>()->state);
  again.Tick();
  again.PersistAll();
  again.Run(5 * kTimeout);
  for (Peer* peer : {&k.a, &k.r}) again.Hello(peer);
  EXPECT_TRUE(again.Ping(k.a).withheld());
  BusMessage view;
  view.mutable_ping()->mutable_view()->set_decided_epoch(9);
  view.mutable_ping()->mutable_view()->set_version(k.r.record.version());
  again.Receive(view, k.r.in, k.r.ip);
  EXPECT_FALSE(again.Ping(k.a).withheld());
}

// A witness that has agreed to a new electorate forgets it with a restart, unless its disk has it: with the one that
// was sent away it would elect another then.
TEST(Promise, AFormerElectorateIsObeyedUntilTheNewOneIsOnDisks) {
  Rig rig(WithTimeout(kTimeout));
  rig.Tick();
  rig.PersistAll();
  rig.Run(kTimeout);
  ASSERT_EQ(rig.Do(AddSlotsCommand{{{0, 16383}}}), "OK");
  const std::string id = NodeId::FromHex(rig.topology().me().id())->Bytes();
  Peer r{3, "10.1.0.4"}, s{5, "10.1.0.6"}, t{6, "10.1.0.7"};
  auto own = [&] {
    proto::NodeRecord record;
    CHECK(record.ParseFromString(rig.Last<PersistEffect>()->state->own_record()));
    return record;
  };
  auto run = [&](const std::vector<Peer*>& peers, bool durable) {
    for (int i = 0; i < 40; ++i) {
      rig.Tick();
      for (Peer* peer : peers) Confirm(&rig, *peer, false, durable, own().version(), /*lasting=*/durable);
      rig.PersistAll();
    }
  };
  auto join = [&](Peer* peer) {
    rig.Join(peer);
    peer->record.set_primary_id(id);
    peer->record.set_shard_id(own().shard_id());
    peer->record.set_version(2);
    rig.SendRecord(*peer, *peer);
    rig.PersistAll();
  };
  join(&r);
  join(&s);
  run({&r, &s}, true);
  ASSERT_EQ(own().witnesses_size(), 2);
  ASSERT_EQ(rig.Last<PersistEffect>()->state->past_electorates_size(), 0);
  join(&t);
  BusMessage failed;
  failed.mutable_failed()->add_id(r.id());
  rig.Receive(failed, s.in, s.ip);
  run({&s, &t}, false);
  const proto::NodeRecord now = own();
  EXPECT_EQ(now.witnesses_size(), 3);  // r is removed only when the addition is committed
  ASSERT_EQ(std::count(now.witnesses().begin(), now.witnesses().end(), t.id()), 1);
  EXPECT_EQ(rig.Last<PersistEffect>()->state->past_electorates_size(), 1);
  run({&s, &t}, true);
  EXPECT_EQ(own().witnesses_size(), 2);
  EXPECT_EQ(rig.Last<PersistEffect>()->state->past_electorates_size(), 0);
}

// A group may have come to have two primaries: an operator has given one's slots back in part, say. For which of its
// slots the vote was is not known after a restart, but what the winner has is.
TEST(Promise, AWinnerOfOtherSlotsOfTheGroupWithholdsNothing) {
  for (const bool restarts : {true, false}) {
    for (const uint16_t first_left : {10, 9}) {
      Group k(Group::kOwner);
      k.Fail(k.a, k.b);
      ASSERT_EQ(k.Ask(k.Request(9), k.r), "granted");
      k.rig.Run(1100);
      k.rig.PersistAll();
      Rig again(WithTimeout(kTimeout), k.rig.Last<PersistEffect>()->state);
      Rig& rig = restarts ? again : k.rig;
      k.a.Claim(first_left, 4999, 8);
      k.r.record.clear_primary_id();
      k.r.Claim(0, 9, 9);
      k.r.record.set_elected_epoch(9);
      if (restarts) {
        rig.Tick();
        rig.PersistAll();
        rig.Run(5 * kTimeout);
        for (Peer* peer : {&k.a, &k.r}) rig.Hello(peer);
      } else {
        for (Peer* peer : {&k.a, &k.r}) rig.SendRecord(*peer, *peer);
      }
      EXPECT_TRUE(rig.Ping(k.a).withheld()) << "it may win more yet";
      BusMessage view;
      view.mutable_ping()->mutable_view()->set_decided_epoch(9);
      view.mutable_ping()->mutable_view()->set_version(k.r.record.version());
      rig.Receive(view, k.r.in, k.r.ip);
      EXPECT_EQ(rig.Ping(k.a).withheld(), first_left == 9) << restarts;
    }
  }
}

// `decided_epoch`: no election up to it will be won any more, as the disk knows.
TEST(Promise, WhatIsSaidToBeDecidedIsDurableAndNotOpen) {
  Group k(Group::kReplica);
  auto refuse = [&](const Peer& peer, uint64_t epoch) {
    BusMessage m;
    m.mutable_vote_reply()->set_epoch(epoch);
    m.mutable_vote_reply()->set_refusal(proto::VOTE_REFUSAL_STALE);
    k.rig.Receive(m, peer.in, peer.ip);
  };
  k.rig.Run(1200);
  k.rig.PersistAll();
  EXPECT_EQ(k.Decided(), 3u);
  BusMessage view;
  view.mutable_ping()->mutable_view()->set_current_epoch(50);
  k.rig.Receive(view, k.b.in, k.b.ip);
  EXPECT_EQ(k.Decided(), 3u) << "a restart would not know of 50";
  k.rig.Run(1200);
  k.rig.PersistAll();
  EXPECT_EQ(k.Decided(), 50u);
  ASSERT_GE(k.StandsAfter(), 0);
  ASSERT_EQ(k.Asked(0), 51u);
  EXPECT_EQ(k.Decided(), 50u) << "it may still be won";
  refuse(k.b, 51);
  refuse(k.c, 51);
  EXPECT_EQ(k.Decided(), 51u);
  size_t before = k.rig.effects.size();
  for (int i = 0; i < 20 && k.Asked(before) == 0; ++i) {
    k.rig.Tick();
    k.rig.PersistAll();
  }
  const uint64_t epoch = k.Asked(before);
  ASSERT_EQ(epoch, 52u);
  k.Vote(k.b, epoch);
  k.Vote(k.c, epoch);
  ASSERT_TRUE(k.Won());
  EXPECT_EQ(k.Decided(), 51u) << "its record does not yet tell of it";
  k.rig.PersistAll();
  ASSERT_EQ(k.rig.Last<PromoteEffect>()->epoch, epoch);
  EXPECT_EQ(k.Decided(), 51u);
  k.rig.Step(PromotedEvent{uint64_t{epoch}});
  k.rig.Run(1200);
  k.rig.PersistAll();
  EXPECT_EQ(k.Decided(), 52u);
}

// Nor is a win that was lost again decided while a restart might find it.
TEST(Promise, AWinIsOpenUntilTheDiskKnowsThatItIsLost) {
  for (bool written : {false, true}) {
    Group k(Group::kReplica);
    ASSERT_GE(k.StandsAfter(), 0);
    const uint64_t epoch = k.Asked(0);
    k.Vote(k.b, epoch);
    k.Vote(k.c, epoch);
    ASSERT_TRUE(k.Won());
    k.r.record.clear_primary_id();
    k.r.Claim(0, 4999, epoch + 10);
    k.r.record.set_elected_epoch(epoch + 10);
    k.rig.SendRecord(k.b, k.r);
    if (written) k.rig.PersistAll();
    k.rig.ApplyTopology();
    k.rig.Tick();
    EXPECT_LT(k.Decided(), epoch) << "it would be promoted";
    k.rig.PersistAll();
    ASSERT_EQ(k.rig.topology().nodes.at(k.rig.topology().me().primary_index).id(), k.r.hex());
    EXPECT_GE(k.Decided(), epoch);
  }
}

// It may come to nothing without that, and then the primary writes on by this node's promise.
TEST(Promise, AnAgreedVoteDoesNotEndThePromiseToThePrimary) {
  Group k(Group::kOwner);
  k.RunConfirmed(1100);
  ASSERT_FALSE(k.Ping(k.a).no_mandate());
  BusMessage agreed = k.Request(9);
  agreed.mutable_vote_request()->set_agreed(true);
  ASSERT_EQ(k.Ask(agreed, k.r), "granted");
  k.Fail(k.a, k.b);
  size_t before = k.rig.effects.size();
  EXPECT_EQ(k.Ask(k.Request(10), k.r), "");
  k.RunConfirmed(300);
  EXPECT_EQ(k.Answer(before), "");
  k.RunConfirmed(800);
  EXPECT_EQ(k.Ask(k.Request(11), k.r), "granted");
}

void Elect(Group* k, uint64_t epoch) {
  k->r.record.clear_primary_id();
  k->r.record.set_elected_epoch(epoch);
  k->r.Claim(0, 4999, epoch);
  k->rig.SendRecord(k->b, k->r);
}

TEST(Promise, ARestartedVoterConfirmsNoSuccessorWhileThePredecessorMayWrite) {
  for (const bool knew : {false, true}) {
    Group k(Group::kOwner);
    ASSERT_FALSE(k.Ping(k.a).withheld());
    const StatePtr before = k.rig.Last<PersistEffect>()->state;
    Elect(&k, 8);
    k.rig.PersistAll();
    Rig again(WithTimeout(kTimeout), knew ? k.rig.Last<PersistEffect>()->state : before);
    again.Tick();
    again.PersistAll();
    for (Peer* peer : {&k.b, &k.r}) again.Hello(peer);
    again.PersistAll();
    EXPECT_FALSE(again.Ping(k.b).withheld());
    EXPECT_TRUE(again.Ping(k.r).withheld());
    again.Run(kTimeout);
    EXPECT_FALSE(again.Ping(k.r).withheld());
  }
}

TEST(Promise, AWinnerIsConfirmedOnlyOnceARestartCannotForgetIt) {
  Group k(Group::kOwner);
  Elect(&k, 8);
  EXPECT_TRUE(k.Ping(k.r).withheld());
  k.rig.PersistAll();
  EXPECT_FALSE(k.Ping(k.r).withheld());
}

// The request may be so late that the primary has taken the candidate for dead, and writes again.
TEST(Promise, AVoteInACoordinatedFailoverKeepsThePromiseToThePrimary) {
  Group k(Group::kOwner);
  ASSERT_FALSE(k.Ping(k.a).withheld());
  BusMessage request = k.Request(9);
  request.mutable_vote_request()->set_agreed(true);
  ASSERT_EQ(k.Ask(request, k.r), "granted");
  Elect(&k, 9);
  k.rig.PersistAll();
  EXPECT_TRUE(k.Ping(k.r).withheld());
}

TEST(Promise, AWinnerFromOutsideAnEvenElectorateDoesNotCountItsOwnVote) {
  Group k(Group::kReplica, true);
  k.a.record.clear_witnesses();
  for (const Peer* peer : {&k.b, &k.c, &k.r}) k.a.record.add_witnesses(peer->id());
  k.a.record.set_version(k.a.record.version() + 1);
  k.rig.SendRecord(k.a, k.a);
  ASSERT_GE(k.StandsAfter(), 0);
  const uint64_t epoch = k.Asked(0);
  for (const Peer* peer : {&k.b, &k.c, &k.r}) k.Vote(*peer, epoch);
  k.rig.PersistAll();
  k.rig.Step(PromotedEvent{epoch});
  const auto writes = [&] { return k.rig.Last<WritableUntilEffect>()->mono_ms > k.rig.now.mono_ms; };
  EXPECT_TRUE(writes());
  k.RunConfirmed(2 * kTimeout);
  EXPECT_FALSE(writes());
}

}  // namespace
}  // namespace skein::bus
