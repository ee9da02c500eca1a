// Leases of nodes whose node timeouts differ or change, and forced failovers that must wait for them.
#include <gtest/gtest.h>

#include "bus/tests/election_rig.h"
#include "bus/tests/group_rig.h"

namespace skein::bus {
namespace {

int64_t WritableUntil(const Rig& rig) { return rig.Last<WritableUntilEffect>()->mono_ms; }

void SetLease(Group* group, Peer* peer, uint32_t ms) {
  peer->record.set_lease_ms(ms);
  peer->record.set_version(peer->record.version() + 1);
  group->rig.SendRecord(*peer, *peer);
}

TEST(LeaseDuration, AVoterConfirmsALongerLeaseOnlyOnceItIsOnDisk) {
  Group group(Group::kOwner);
  SetLease(&group, &group.a, 5 * kTimeout);
  EXPECT_TRUE(group.Ping(group.a).withheld());
  group.rig.PersistAll();
  EXPECT_FALSE(group.Ping(group.a).withheld());
}

TEST(LeaseDuration, AVoteWaitsForTheLeaseOfThePrimary) {
  Group group(Group::kOwner);
  SetLease(&group, &group.a, 5 * kTimeout);
  group.rig.PersistAll();
  ASSERT_FALSE(group.Ping(group.a).withheld());
  group.Fail(group.a, group.b);
  group.RunConfirmed(5 * kTimeout - 100);
  const size_t asked = group.rig.effects.size();
  EXPECT_EQ(group.Ask(group.Request(20), group.r), "");
  group.RunConfirmed(200);
  EXPECT_EQ(group.Answer(asked), "granted");
}

TEST(LeaseDuration, RaisingTheTimeoutDoesNotExtendEarlierConfirmations) {
  Group group(Group::kOwner);
  const int64_t before = WritableUntil(group.rig);
  ASSERT_GT(before, group.rig.now.mono_ms);
  EXPECT_EQ(group.rig.Do(SettingsCommand{3 * kTimeout, true, false}), "OK");
  EXPECT_LE(WritableUntil(group.rig), before);

  group.rig.Tick();
  for (Peer* peer : {&group.a, &group.b, &group.c}) Confirm(&group.rig, *peer, false, true, /*version=*/1);
  EXPECT_LE(WritableUntil(group.rig), before) << "these voters do not know the new duration";
  group.RunConfirmed(300);
  EXPECT_GT(WritableUntil(group.rig), group.rig.now.mono_ms + 2 * kTimeout);
}

TEST(LeaseDuration, LoweringTheTimeoutShortensTheLeaseBeforeVotersAreTold) {
  Group group(Group::kOwner);
  group.rig.Command(SettingsCommand{kTimeout / 4, true, false});
  for (Peer* peer : {&group.a, &group.b, &group.c}) Confirm(&group.rig, *peer);
  EXPECT_GT(WritableUntil(group.rig), group.rig.now.mono_ms);
  EXPECT_LE(WritableUntil(group.rig), group.rig.now.mono_ms + kTimeout / 4);
}

TEST(LeaseDuration, AForcedVoteTellsHowLongThePrimaryMayStillWrite) {
  Group group(Group::kOwner);
  ASSERT_FALSE(group.Ping(group.a).withheld());
  group.RunConfirmed(300);
  BusMessage request = group.Request(20);
  request.mutable_vote_request()->set_forced(true);
  ASSERT_EQ(group.Ask(request, group.r), "granted");
  EXPECT_EQ(group.rig.Sent(BusMessage::kVoteReply).back()->vote_reply().primary_lease_left_ms(), kTimeout - 300);
}

// The votes are those of a release that does not tell how long the primary may still write.
TEST(LeaseDuration, AForcedWinnerWaitsForAFailedPrimaryEvenAfterARestart) {
  Candidate candidate;
  candidate.Fail(candidate.a);
  const size_t before = candidate.rig.effects.size();
  ASSERT_EQ(candidate.rig.Do(FailoverCommand{FailoverKind::kForce}), "OK");
  candidate.rig.PersistAll();
  const uint64_t epoch = candidate.Asked(before);
  for (const Peer* voter : {&candidate.b, &candidate.c}) candidate.Vote(voter->in, epoch, voter->ip);
  ASSERT_TRUE(candidate.Won());
  candidate.rig.PersistAll();
  candidate.rig.Step(PromotedEvent{epoch});
  EXPECT_LE(WritableUntil(candidate.rig), candidate.rig.now.mono_ms);

  Rig restarted(WithTimeout(kTimeout), candidate.rig.Last<PersistEffect>()->state);
  restarted.Tick();
  restarted.PersistAll();
  restarted.Step(PromotedEvent{epoch});
  EXPECT_EQ(restarted.topology().why_not_ok, "waiting until the write lease of the replaced primary has expired");
}

}  // namespace
}  // namespace skein::bus
