// Votes, candidates and promotion: what is durable before what is said, and what liars cannot do.
#include <gtest/gtest.h>

#include "bus/tests/election_rig.h"
#include "glog/logging.h"

namespace skein::bus {
namespace {

using proto::BusMessage;

TEST(Election, AVoteIsDurableBeforeItIsSent) {
  Cluster k(true);
  k.Fail(k.a);
  size_t before = k.rig.effects.size();
  k.rig.Receive(k.Request(9, k.a), k.r.in, k.r.ip);
  k.rig.Tick();
  EXPECT_EQ(k.Answer(before), "");
  EXPECT_EQ(k.rig.Last<PersistEffect>()->state->last_vote_epoch(), 9u);
  EXPECT_EQ(k.rig.Last<PersistEffect>()->state->current_epoch(), 9u);
  k.rig.PersistAll();
  EXPECT_EQ(k.Answer(before), "granted");
  EXPECT_EQ(k.rig.engine->stats().votes_given, 1u);
}

TEST(Election, AVoteThatCannotBeWrittenIsNotSentAndNotGivenAgain) {
  Cluster k(true);
  k.Fail(k.a);
  size_t before = k.rig.effects.size();
  k.rig.Receive(k.Request(9, k.a), k.r.in, k.r.ip);
  k.rig.Step(PersistFailedEvent{uint64_t{k.rig.Last<PersistEffect>()->id}, "No space left on device"});
  EXPECT_EQ(k.Answer(before), "NOT_DURABLE");
  EXPECT_EQ(k.Ask(k.Request(9, k.a), k.r), "ALREADY_VOTED");
  EXPECT_EQ(k.Ask(k.Request(10, k.a), k.r), "");  // not before the next try to write
}

TEST(Election, OneVoteAnEpochAlsoAfterARestart) {
  Cluster k(true);
  k.Fail(k.a);
  k.Fail(k.b);
  ASSERT_EQ(k.Ask(k.Request(9, k.a), k.r), "granted");
  Peer other(5, "10.1.0.6");
  other.record.set_primary_id(k.b.id());
  k.rig.Join(&other);
  EXPECT_EQ(k.Ask(k.Request(9, k.b), other), "ALREADY_VOTED");
  EXPECT_EQ(k.Ask(k.Request(9, k.a), k.r), "ALREADY_VOTED");  // replayed
  EXPECT_EQ(k.Ask(k.Request(8, k.b), other), "granted");      // an epoch of its own, if a smaller one
  k.rig.Run(100);
  k.rig.PersistAll();
  auto state = k.rig.Last<PersistEffect>()->state;
  Rig again(WithTimeout(kTimeout), state);
  again.Tick();
  again.PersistAll();
  Peer* peers[] = {&k.a, &k.b, &k.r, &other};
  for (Peer* peer : peers) peer->in = peer->out = 0;
  again.Hello(&k.b);
  again.Hello(&k.r);
  BusMessage failed;
  failed.mutable_failed()->add_id(k.a.id());
  again.Receive(failed, k.b.in, k.b.ip);
  again.Run(2 * kTimeout);
  again.PersistAll();
  size_t before = again.effects.size();
  again.Receive(failed, k.b.in, k.b.ip);
  again.Receive(k.Request(9, k.a), k.r.in, k.r.ip);
  again.PersistAll();
  auto sent = again.Sent(BusMessage::kVoteReply, before);
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0]->vote_reply().refusal(), proto::VOTE_REFUSAL_ALREADY_VOTED);
}

TEST(Election, RefusalsAreCountedAndChangeNothing) {
  Cluster k(true);
  k.Fail(k.a);
  BusMessage m = k.Request(9, k.a);
  m.mutable_vote_request()->set_primary("garbage");
  EXPECT_EQ(k.Ask(m, k.r), "MALFORMED");
  m = k.Request(9, k.a);
  m.mutable_vote_request()->mutable_claim()->add_slot_ranges(3);
  EXPECT_EQ(k.Ask(m, k.r), "MALFORMED");
  EXPECT_EQ(k.Ask(k.Request(UINT64_MAX, k.a), k.r), "MALFORMED");
  EXPECT_EQ(k.Ask(k.Request(9, k.a), k.c), "NOT_ITS_REPLICA");
  EXPECT_EQ(k.Ask(k.Request(1, k.a), k.r), "OLD_EPOCH");
  Peer nobody(9, "10.1.0.9");
  nobody.Claim(1, 2, 1);
  nobody.record.clear_ip();  // unknown here, and not to be learnt
  EXPECT_EQ(k.Ask(k.Request(9, nobody), k.r), "UNKNOWN_PRIMARY");
  // A slot of it has gone to another since.
  Peer moved(2, "10.1.0.3");
  moved.Claim(4999, 9999, 5);
  moved.record.set_version(9);
  k.rig.SendRecord(k.c, moved);
  EXPECT_EQ(k.Ask(k.Request(9, k.a), k.r), "STALE");
  // It has a newer record than the candidate knows.
  BusMessage stale = k.Request(9, k.a);
  k.a.Claim(0, 4000, 1);
  k.rig.SendRecord(k.c, k.a);
  EXPECT_EQ(k.Ask(stale, k.r), "STALE");
  for (int why : {1, 3, 4, 5, 6}) EXPECT_GE(k.Refused(static_cast<proto::VoteRefusal>(why)), 1u) << why;
  EXPECT_EQ(k.rig.engine->stats().votes_given, 0u);
  k.rig.Run(1500);
  EXPECT_EQ(k.rig.Last<PersistEffect>()->state->last_vote_epoch(), 0u);
  Cluster replica(false);  // not an owner
  replica.Fail(replica.a);
  EXPECT_EQ(replica.Ask(replica.Request(9, replica.a), replica.r), "NOT_A_VOTER");
}

TEST(Election, ARequestThatComesTooEarlyIsAnsweredWhenItsPrimaryHasFailed) {
  Cluster k(true);
  size_t before = k.rig.effects.size();
  k.rig.Receive(k.Request(9, k.a), k.r.in, k.r.ip);
  k.rig.PersistAll();
  EXPECT_EQ(k.Answer(before), "");
  k.Fail(k.a);
  k.rig.PersistAll();
  EXPECT_EQ(k.Answer(before), "granted");
  before = k.rig.effects.size();
  k.rig.Receive(k.Request(10, k.b), k.r.in, k.r.ip);
  EXPECT_EQ(k.Answer(before), "NOT_ITS_REPLICA");
  // And not for longer than the candidate waits.
  Cluster late(true);
  before = late.rig.effects.size();
  late.rig.Receive(late.Request(9, late.a), late.r.in, late.r.ip);
  late.rig.Run(600);
  EXPECT_EQ(late.Answer(before), "PRIMARY_ALIVE");
  late.Fail(late.a);
  late.rig.PersistAll();
  EXPECT_EQ(late.rig.engine->stats().votes_given, 0u);
}

TEST(Election, AVoterDoesNotConfirmThePrimaryThatItHasVotedAgainst) {
  Cluster k(true);
  auto withheld = [&] { return k.rig.Ping(k.a).withheld(); };
  EXPECT_FALSE(withheld());
  // It may write for a timeout by that promise: no vote before.
  k.Fail(k.a);
  size_t before = k.rig.effects.size();
  BusMessage request = k.Request(9, k.a);
  request.mutable_vote_request()->set_valid_ms(1500);
  k.rig.Receive(request, k.r.in, k.r.ip);
  k.rig.Run(900);
  EXPECT_EQ(k.Answer(before), "");
  k.Fail(k.a);
  k.rig.Run(200);
  k.rig.PersistAll();
  EXPECT_EQ(k.Answer(before), "granted");
  EXPECT_TRUE(withheld());
  k.rig.Run(5000);
  EXPECT_TRUE(withheld());  // the candidate has not said that it has lost
  BusMessage view;
  view.mutable_ping()->mutable_view()->set_version(k.r.record.version());
  view.mutable_ping()->mutable_view()->set_decided_epoch(8);  // said before it stood, and late
  k.rig.Receive(view, k.r.in, k.r.ip);
  EXPECT_TRUE(withheld());
  view.mutable_ping()->mutable_view()->set_decided_epoch(9);
  k.rig.Receive(view, k.r.in, k.r.ip);
  EXPECT_FALSE(withheld());
}

TEST(Election, ItStandsWhenItsEpochIsDurable) {
  Candidate k;
  size_t before = k.rig.effects.size();
  k.Fail(k.a);
  k.rig.Run(300);
  EXPECT_EQ(k.Asked(before), 0u);
  EXPECT_EQ(k.rig.Last<PersistEffect>()->state->current_epoch(), 4u);
  k.rig.PersistAll();
  EXPECT_EQ(k.Asked(before), 4u);
}

TEST(Election, ForgedLateAndRepeatedVotesDoNotCount) {
  Candidate k;
  uint64_t epoch = k.Stand();
  ASSERT_EQ(epoch, 4u);
  uint64_t ignored = k.rig.engine->stats().votes_ignored;
  k.Vote(k.b.in, epoch - 1, k.b.ip);
  k.Vote(k.b.in, epoch + 1, k.b.ip);
  k.Vote(k.r.in, epoch, k.r.ip);  // a replica
  EXPECT_EQ(k.rig.engine->stats().votes_ignored, ignored + 3);
  uint64_t strangers = k.rig.engine->stats().messages_from_strangers;
  k.Vote(0, epoch, "10.6.6.6");
  EXPECT_EQ(k.rig.engine->stats().messages_from_strangers, strangers + 1);
  k.Vote(k.b.in, epoch, k.b.ip);
  k.Vote(k.b.in, epoch, k.b.ip);  // twice
  EXPECT_EQ(k.rig.engine->stats().votes_ignored, ignored + 4);
  EXPECT_FALSE(k.Won());
  k.rig.Run(600);  // too late
  k.Vote(k.c.in, epoch, k.c.ip);
  EXPECT_FALSE(k.Won());
  EXPECT_FALSE(k.rig.topology().Owns(0));
}

TEST(Election, WonIsWrittenThenPromotedThenOpenedThenSaid) {
  Candidate k;
  uint64_t epoch = k.Stand();
  k.Vote(k.b.in, epoch, k.b.ip);
  size_t before = k.rig.effects.size();
  k.Vote(k.c.in, epoch, k.c.ip);
  ASSERT_TRUE(k.Won());
  EXPECT_EQ(k.rig.Last<PromoteEffect>(), nullptr);
  EXPECT_EQ(k.rig.Last<PersistEffect>()->state->promoting_epoch(), epoch);
  auto state = k.rig.Last<PersistEffect>()->state;
  k.rig.PersistAll();
  ASSERT_NE(k.rig.Last<PromoteEffect>(), nullptr);
  EXPECT_EQ(k.rig.Last<PromoteEffect>()->epoch, epoch);
  k.rig.Run(300);
  EXPECT_FALSE(k.rig.topology().Owns(0));
  EXPECT_FALSE(k.rig.topology().me().primary);
  k.rig.Step(PromotedEvent{epoch + 1});
  EXPECT_FALSE(k.rig.topology().Owns(0));
  auto said = [&] {
    for (const auto& m : k.rig.Sent(BusMessage::kRecords, before)) {
      for (const std::string& bytes : m->records().record()) {
        proto::NodeRecord record;
        CHECK(record.ParseFromString(bytes));
        if (record.config_epoch() == epoch) return true;
      }
    }
    return false;
  };
  EXPECT_FALSE(said());
  k.rig.Step(PromotedEvent{epoch});
  EXPECT_TRUE(k.rig.topology().Owns(0));
  EXPECT_TRUE(k.rig.topology().me().primary);
  EXPECT_TRUE(said());
  // A crash before Promoted: it must be promoted before its slots open.
  Rig again(WithTimeout(kTimeout), state);
  again.Tick();
  again.PersistAll();
  again.Run(300);
  ASSERT_NE(again.Last<PromoteEffect>(), nullptr);
  EXPECT_FALSE(again.topology().Owns(0));
  again.Step(PromotedEvent{epoch});
  EXPECT_TRUE(again.topology().Owns(0));
}

TEST(Election, WhoMustNotStand) {
  Candidate old(false);
  EXPECT_EQ(old.Stand(), 0u) << "without data";
  Candidate stale;
  stale.rig.Step(DataPlaneEvent{{100}, true, 11 * kTimeout + 1});
  EXPECT_EQ(stale.Stand(), 0u) << "with data that is too old";
  Candidate no;
  SettingsCommand settings{kTimeout, true, true};
  ASSERT_EQ(no.rig.Do(settings), "OK");
  EXPECT_EQ(no.Stand(), 0u) << "though cluster-replica-no-failover is set";
}

// A slot that was moved here stays, though the giver's epoch has risen meanwhile: else, when the giver is told of the
// move, nobody has it.
TEST(Election, AMovedSlotIsNotLostToTheGiversNewEpoch) {
  Rig rig(WithTimeout(kTimeout));
  rig.Tick();
  rig.PersistAll();
  Peer a(1, "10.1.0.2");
  a.Claim(0, 16383, 1);
  rig.Join(&a);
  std::string me = rig.topology().me().id();
  ASSERT_EQ(rig.Do(SetSlotCommand{7, SetSlotKind::kImporting, a.hex(), 0}), "OK");
  ASSERT_EQ(rig.Do(SetSlotCommand{7, SetSlotKind::kNode, me, 0}), "OK");
  ASSERT_TRUE(rig.topology().Owns(7));
  a.Claim(0, 16383, 9);  // BUMPEPOCH
  rig.SendRecord(a, a);
  rig.PersistAll();
  rig.ApplyTopology();
  rig.PersistAll();
  EXPECT_TRUE(rig.topology().Owns(7));
  EXPECT_EQ(rig.topology().me().config_epoch, 10u);
}

}  // namespace
}  // namespace skein::bus
