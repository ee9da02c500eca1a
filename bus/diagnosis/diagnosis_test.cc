#include "bus/diagnosis/diagnosis.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "bus/diagnosis/diagnosis_testing.h"
#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

TEST_F(Diagnosis, FindsNothingInAHealthyClusterOrAStandaloneNode) {
  Make(3, 6, "abcbca");
  EXPECT_EQ(Codes(), Lines{});
  Make(1, 1);
  topology_.version = 0;
  EXPECT_EQ(Codes(), Lines{});
}

TEST_F(Diagnosis, EscalatesFromWaitingToForceToTakeover) {
  Make(3, 9);
  Lose({1});
  topology_.nodes[4].offset = 9;
  accounts_[4].set_why_not_candidate("too old");
  EXPECT_EQ(Codes(), Lines{"failover-pending"});
  accounts_[7].set_why_not_candidate("too old");
  EXPECT_EQ(First().commands, Lines{On(4, "CLUSTER FAILOVER FORCE")});
  Lose({2});
  EXPECT_EQ(First().commands, Lines{On(4, "CLUSTER FAILOVER TAKEOVER")});
  EXPECT_NE(First().may_lose.find("partition"), std::string::npos);
}

TEST_F(Diagnosis, PrefersACompleteCopyAndWarnsOfAnIncompleteOne) {
  Make(3, 9);
  Lose({1, 2});
  topology_.nodes[7].offset = 9;
  accounts_[7].set_data_age_ms(-1);
  EXPECT_EQ(First().commands, Lines{On(4, "CLUSTER FAILOVER TAKEOVER")});
  EXPECT_EQ(First().may_lose.find("ALL KEYS"), std::string::npos);
  Lose({4});
  EXPECT_NE(First().may_lose.find("ALL KEYS"), std::string::npos);
  EXPECT_EQ(Codes(), Lines(2, "failover-without-majority")) << "the better copy must not be offered for removal";
}

TEST_F(Diagnosis, OffersToReplaceAShardWhoseNodesHaveSuccessors) {
  Make(3, 6);
  Lose({1, 4});
  topology_.lost_shards = {{1, ""}};
  EXPECT_EQ(Codes(), Lines{"shard-lost"});
  EXPECT_EQ(First().commands, Lines{On(0, "CLUSTER REPLACE-LOST-SHARDS")});
  topology_.lost_shards = {{1, "no spare node is running"}};
  EXPECT_EQ(First().commands, Lines{});
  EXPECT_NE(First().fix.find("no spare node is running"), std::string::npos);
}

TEST_F(Diagnosis, ReassignsALostShard) {
  Make(3, 6);
  Lose({1, 4});
  EXPECT_EQ(Codes(), Lines{"shard-down"});
  EXPECT_EQ(First().commands, (Lines{On(0, "CLUSTER FORGET n4"), On(0, "CLUSTER FORGET n1"),
                                     On(0, "CLUSTER ADDSLOTSRANGE 10 19"), On(0, "CLUSTER BUMPEPOCH")}));
  EXPECT_TRUE(First().may_lose.starts_with("ALL KEYS"));
}

TEST_F(Diagnosis, ListsUnassignedRanges) {
  Make(3, 6);
  for (const size_t slot : {0u, 1u, 16383u}) topology_.owner[slot] = kNobody;
  topology_.slots_assigned -= 3;
  EXPECT_EQ(First().commands, (Lines{On(0, "CLUSTER ADDSLOTSRANGE 0 1 16383 16383"), On(0, "CLUSTER BUMPEPOCH")}));
}

TEST_F(Diagnosis, CountsReplicasThatVote) {
  Make(1, 3);
  topology_.electorates = {{0, {0, 1, 2}}};
  Lose({1});
  EXPECT_EQ(Codes(), Lines{"node-down"});
  Lose({2});
  EXPECT_EQ(Codes(), (Lines{"voters-down", "no-replica"}));
  topology_.electorates[0].voters[2] = kNobody;
  EXPECT_EQ(First().commands, Lines{On(0, "CLUSTER FORGET n1")});
}

TEST_F(Diagnosis, WarnsWhenNoFailoverIsPossible) {
  Make(1, 2);
  EXPECT_EQ(Codes(), Lines{"too-few-voters"});
  Make(3, 6);
  topology_.nodes[5].no_failover = true;
  EXPECT_EQ(Codes(), Lines{"failover-disabled"});
}

TEST_F(Diagnosis, OffersOnlyAnEmptyNodeAsAReplica) {
  Make(3, 6);
  topology_.nodes[5].primary = true;
  EXPECT_EQ(First().commands, Lines{On(5, "CLUSTER REPLICATE n2")});
  accounts_[5].set_keys(1);
  EXPECT_EQ(First().commands[0], On(2, "CLUSTER MEET NEW_HOST NEW_PORT"));
}

TEST_F(Diagnosis, SpreadsVotersOnlyWhereThatHelps) {
  Make(3, 6, "aabbca");
  EXPECT_EQ(Codes(), Lines{"majority-in-one-zone"});
  EXPECT_EQ(First().commands, Lines{On(4, "CLUSTER FAILOVER")});
  Make(3, 6, "aabbba");
  EXPECT_EQ(First().commands, Lines{});
  Make(4, 8, "aabcbcaa");
  EXPECT_EQ(Codes(), Lines{"majority-in-one-zone"}) << "half of the voters is enough to block";
  Make(3, 6, "abcaca");
  EXPECT_EQ(Codes(), Lines{"shard-in-one-zone"});
}

TEST_F(Diagnosis, LeavesTheSlotsToAPendingFormation) {
  Make(3, 6);
  topology_.owner[0] = kNobody;
  --topology_.slots_assigned;
  topology_.placement.formation_waits_for = "a node is missing";
  EXPECT_EQ(Codes(), Lines{"formation-pending"});
  EXPECT_EQ(First().commands, Lines{});
}

TEST_F(Diagnosis, OffersASpareNodeOnlyInAnotherZone) {
  Make(3, 8, "abcacaab");
  for (const size_t spare : {6u, 7u}) topology_.nodes[spare].primary = true;
  EXPECT_EQ(First().commands, Lines{On(7, "CLUSTER REPLICATE n0")});
  accounts_[7].set_keys(1);
  EXPECT_EQ(First().commands[0], On(0, "CLUSTER MEET NEW_HOST NEW_PORT"));
}

TEST_F(Diagnosis, SaysWhichNodesAreMissing) {
  Make(3, 9);
  topology_.placement.primaries = 3;
  topology_.placement.replicas = 2;
  EXPECT_EQ(Codes(), Lines{});
  topology_.nodes[8].primary = true;
  EXPECT_EQ(Codes(), Lines{}) << "it is about to become a replica";
  topology_.nodes[8].takes_part = false;
  EXPECT_EQ(Codes(), Lines{"nodes-missing"});
  EXPECT_TRUE(First().text.starts_with("No spare node is left to give h:7002 the 2 replicas")) << First().text;
  EXPECT_TRUE(First().text.ends_with("are not used: h:7008")) << First().text;
}

TEST_F(Diagnosis, DoesNotCountADrainingPrimaryTowardsGrowth) {
  Make(3, 3);
  topology_.placement.primaries = 3;
  topology_.placement.auto_balance = true;
  topology_.nodes[2].stage = GroupStage::kDraining;
  const auto says_two = [](const Finding& finding) { return finding.text.ends_with("; 2 are running"); };
  EXPECT_TRUE(std::ranges::any_of(All(), says_two));
}

TEST_F(Diagnosis, AForgottenNodeGivesNoAdviceOnOtherShards) {
  MakeGoverned(3, 6, 5);
  Forget(1);
  for (const size_t node : {2u, 3u, 4u, 5u}) topology_.nodes[node].forgot_us = true;
  EXPECT_EQ(Codes(), Lines{"node-forgotten"});
}

TEST_F(Diagnosis, AForgottenShardIsNotAddedAgainUnchecked) {
  Make(3, 6);
  for (const size_t node : {1u, 2u, 4u, 5u}) topology_.nodes[node].forgot_us = true;
  EXPECT_EQ(First().commands, Lines{On(1, "CLUSTER NODES")}) << "the primary";
  std::swap(topology_.nodes[0].slot_count, topology_.nodes[3].slot_count);
  topology_.nodes[3].primary = true;
  topology_.nodes[0].primary = false;
  topology_.nodes[0].primary_index = 3;
  EXPECT_EQ(First().commands, Lines{On(1, "CLUSTER NODES")}) << "a replica that was forgotten with its primary";
  topology_.nodes[3].forgot_us = true;
  EXPECT_TRUE(First().commands[0].starts_with(On(1, "CLUSTER MEET h 7000"))) << "a replica alone";
}

TEST_F(Diagnosis, ComparesSettingsAndKeepsShellSyntaxOutOfCommands) {
  Make(3, 6);
  Set(0, "appendonly", "yes");
  Set(3, "appendonly", "no");
  for (const size_t node : {1u, 2u}) Set(node, "appendonly", "a;b");
  EXPECT_EQ(First().commands, Lines{On(3, "CONFIG SET appendonly yes")});
}

TEST_F(Diagnosis, WarnsTwoWeeksBeforeACertificateExpires) {
  Make(3, 6);
  accounts_[1].set_certificate_directive("tls-cert-file");
  accounts_[1].set_certificate_expiry_unix_seconds(kNow + int64_t{14} * 86400);
  EXPECT_EQ(Codes(), Lines{});
  accounts_[1].set_certificate_expiry_unix_seconds(kNow + 7200);
  EXPECT_EQ(First().text, "The tls-cert-file certificate of h:7001 expires in 2 h");
  accounts_[1].set_certificate_expiry_unix_seconds(kNow);
  EXPECT_EQ(First().severity, Finding::Severity::kProblem);
}

TEST_F(Diagnosis, ReportsNodeStatusBySeverity) {
  Make(3, 6);
  accounts_[0].set_members(6);
  accounts_[0].set_version("9");
  accounts_[1].set_data(90);
  accounts_[1].set_max_memory(100);
  accounts_[2].set_clients(9);
  accounts_[2].set_max_clients(10);
  accounts_[3].set_not_ready("loading");
  accounts_[4].set_data_age_ms(9000);
  accounts_[4].set_fail_reason("cut off");
  accounts_.pop_back();
  EXPECT_EQ(Codes(), (Lines{"cluster-down", "memory-limit", "client-limit", "not-ready", "replication-stalled",
                            "links-missing", "no-status", "mixed-versions"}));
}

TEST_F(Diagnosis, SuspectsTheDiskOfAStalledReplica) {
  Make(3, 6);
  accounts_[4].set_data_age_ms(9000);
  EXPECT_NE(First().fix.find("disk"), std::string::npos);
  EXPECT_EQ(First().commands, Lines{On(4, "INFO replication persistence")});
}

// ---- write-commit quorum

constexpr char kTakeover[] = "CLUSTER FAILOVER TAKEOVER ACCEPT-DATA-LOSS";

TEST_F(Diagnosis, FindsNothingInAHealthyGovernedCluster) {
  MakeGoverned(3, 6, 5, "abcbca");
  EXPECT_EQ(Codes(), Lines{});
  MakeGoverned(3, 6, 5, "aabbcc");
  EXPECT_EQ(Codes(), Lines{}) << "the zones of the primaries do not matter";
  MakeGoverned(3, 6, 5, "aaabbb");
  EXPECT_EQ(Codes(), Lines{"majority-in-one-zone"});
  EXPECT_EQ(First().commands, Lines{On(0, "CLUSTER MEET NEW_HOST NEW_PORT")});
}

TEST_F(Diagnosis, CountsTheVotersOfAGovernedShard) {
  MakeGoverned(3, 6, 5);
  Lose({1, 2});
  EXPECT_EQ(Codes(), (Lines{"failover-pending", "failover-pending", "voter-majority-at-risk"}));
  topology_.nodes[4].no_failover = true;
  EXPECT_EQ(First().code, "failover-blocked");
  EXPECT_EQ(First().may_lose, "Nothing.");
  Shard(1).voters[0] = kNobody;
  EXPECT_EQ(First().commands, Lines{On(4, kTakeover)});
}

TEST_F(Diagnosis, PromotesOnlyAnInSyncReplicaWithoutLoss) {
  MakeGoverned(1, 5, 5);
  Shard(0).members = {0, 1};
  topology_.nodes[2].offset = 9;
  EXPECT_EQ(Codes(), Lines(3, "replica-not-in-sync"));
  Lose({0});
  accounts_[1].set_data_age_ms(-1);  // restarted
  EXPECT_EQ(First().commands, Lines{On(1, "CLUSTER FAILOVER FORCE")});
  Lose({1});
  EXPECT_EQ(Codes(), Lines{"no-in-sync-copy"});
  EXPECT_EQ(First().commands, Lines{On(2, kTakeover)});
  for (const size_t node : {2u, 3u, 4u}) topology_.nodes[node].loading = true;
  EXPECT_EQ(First().commands, Lines{}) << "an incomplete copy refuses a takeover";
}

TEST_F(Diagnosis, ReplacesAGovernedPrimaryThatHasLostItsData) {
  MakeGoverned(3, 6, 5);
  accounts_[1].set_fail_reason("the data of this node is not an in-sync copy");
  accounts_[4].set_holds_last_copy(true);
  EXPECT_EQ(Codes(), (Lines{"cluster-down", "failover-pending"}));
  Lose({4});
  EXPECT_EQ(All().at(1).commands, Lines{On(1, kTakeover)});
  Lose({1});
  EXPECT_EQ(First().code, "shard-down");
  topology_.nodes[1].link_up = true;
  EXPECT_EQ(All().at(1).commands, Lines{On(1, kTakeover)}) << "it is suspected only because it has stopped";
}

TEST_F(Diagnosis, OffersATakeoverWhenEveryDirectoryWasReplaced) {
  MakeGoverned(1, 2, 1);
  topology_.quorum.stopped = "the data of this node is not an in-sync copy";
  accounts_[1].set_why_not_candidate("its data is not an in-sync copy");
  EXPECT_EQ(Codes(), Lines{"no-in-sync-copy"});
  EXPECT_EQ(First().commands, Lines{On(0, kTakeover)});
  topology_.nodes[1].offset = 9;
  EXPECT_EQ(First().commands, Lines{On(1, kTakeover)});
}

TEST_F(Diagnosis, DoesNotCountACopyThatHasMovedToAnotherShard) {
  MakeGoverned(3, 6, 5);
  topology_.nodes[4].SetIdentity({Id(4), Id(2), "h"});
  topology_.nodes[4].primary_index = 2;
  Shard(1).members = {1, kNobody};
  Shard(2).members.push_back(4);
  EXPECT_EQ(Codes(), Lines{"one-in-sync-copy"});
  Lose({1});
  EXPECT_EQ(Codes(), Lines{"shard-down"});
  EXPECT_EQ(First().commands, (Lines{On(0, "CLUSTER FORGET n1"), On(0, "CLUSTER ADDSLOTSRANGE 10 19")}));
}

TEST_F(Diagnosis, ForgetsAFormerPrimaryWithItsLostShard) {
  MakeGoverned(3, 6, 3);
  topology_.nodes[4].primary = true;
  topology_.nodes[4].primary_index = kNobody;
  Shard(1).members = {1};
  Lose({1, 4});
  EXPECT_EQ(First().commands,
            (Lines{On(0, "CLUSTER FORGET n4"), On(0, "CLUSTER FORGET n1"), On(0, "CLUSTER ADDSLOTSRANGE 10 19")}));
}

TEST_F(Diagnosis, KeepsTheSlotsOfAForgottenPrimaryForItsReplica) {
  MakeGoverned(3, 6, 5);
  for (ShardConfiguration& shard : topology_.quorum.groups) shard.voters = {0, 2, 3};
  Forget(1);
  EXPECT_EQ(Codes(), Lines{"failover-pending"});
  EXPECT_EQ(First().commands, Lines{On(4, "CLUSTER FAILOVER FORCE")});
  accounts_[4].set_why_not_candidate("its data is not an in-sync copy");
  EXPECT_EQ(First().commands, Lines{On(4, kTakeover)});
  Lose({4});
  EXPECT_EQ(Codes(), Lines{"shard-down"});
  EXPECT_TRUE(First().fix.starts_with("Restart") && First().fix.ends_with("can be elected: h:7004."));
  EXPECT_EQ(First().commands, (Lines{On(0, "CLUSTER FORGET n4"), On(0, "CLUSTER ADDSLOTSRANGE 10 19")}));
  EXPECT_TRUE(First().may_lose.starts_with("ALL KEYS"));
  Forget(2);
  EXPECT_EQ(First().commands, Lines{On(0, "CLUSTER FORGET n4")}) << "some of the slots belong to the other shard";
}

TEST_F(Diagnosis, NeverForgetsVotersToRegainAMajority) {
  MakeGoverned(1, 5, 5);
  Shard(0).members = {0, 1};
  Lose({2, 3, 4});
  EXPECT_EQ(Codes(), Lines{"no-voter-majority"});
  EXPECT_EQ(First().severity, Finding::Severity::kRisk);
  EXPECT_EQ(First().commands, Lines{On(1, kTakeover)}) << "a primary that serves refuses it";
  Lose({1});
  topology_.quorum.stopped = "no majority";
  EXPECT_EQ(First().severity, Finding::Severity::kProblem);
  EXPECT_EQ(First().commands, Lines{On(0, kTakeover)});
}

TEST_F(Diagnosis, GivesLostSlotsToAShardThatCanDecide) {
  MakeGoverned(3, 6, 5);
  Shard(0).voters = {0, 1, 4};
  Lose({1, 4});
  EXPECT_EQ(First().commands.back(), On(2, "CLUSTER ADDSLOTSRANGE 10 19"));
}

TEST_F(Diagnosis, ExplainsAStoppedShard) {
  MakeGoverned(1, 3, 3);
  topology_.quorum.stopped = "waiting";
  EXPECT_EQ(Codes(), Lines{"shard-stopped"});
  Set(0, "min-replicas-to-write", "2");
  Lose({2});
  EXPECT_EQ(Codes(), Lines{"too-few-in-sync"});
  EXPECT_EQ(First().commands, Lines{On(0, "CONFIG SET min-replicas-to-write 1")});
  Set(0, "min-replicas-max-lag", "0");
  EXPECT_EQ(Codes(), Lines{"shard-stopped"});
}

TEST_F(Diagnosis, WarnsOfOneCopyOneVoterAndAPastTakeover) {
  MakeGoverned(1, 2, 1);
  Shard(0).members = {0};
  Shard(0).takeovers = 1;
  EXPECT_EQ(Codes(), (Lines{"one-in-sync-copy", "replica-not-in-sync", "too-few-voters", "past-takeover"}));
}

TEST_F(Diagnosis, CompletesTheSwitchOfMode) {
  Make(1, 3);
  topology_.electorates = {{0, {0, 1, 2}}};
  topology_.quorum.state = QuorumState::kStarting;
  for (const size_t node : {0u, 1u, 2u}) {
    Set(node, "write-commit", node == 0 ? "quorum" : "memory");
    Set(node, "appendonly", node == 0 ? "yes" : "no");
  }
  EXPECT_EQ(Codes(), (Lines{"quorum-partial", "unequal-setting"}));
  EXPECT_EQ(First().commands, (Lines{On(1, "CONFIG SET appendonly yes"), On(1, "CONFIG SET write-commit quorum"),
                                     On(2, "CONFIG SET appendonly yes"), On(2, "CONFIG SET write-commit quorum")}));
  EXPECT_EQ(All().at(1).commands.at(0), On(1, "CONFIG SET appendonly yes"));
  topology_.quorum.state = QuorumState::kStopping;
  EXPECT_EQ(First().code, "quorum-stopping");
}

TEST_F(Diagnosis, TellsTheQuorumModesApart) {
  MakeGoverned(1, 3, 3);
  for (const size_t node : {0u, 1u}) Set(node, "write-commit", "quorum-memory");
  Set(2, "write-commit", "quorum");
  EXPECT_EQ(Codes(), Lines{"unequal-setting"});
  accounts_[2].clear_setting();
  Set(2, "write-commit", "memory");
  EXPECT_EQ(Codes(), Lines{"quorum-partial"});
  EXPECT_EQ(First().commands, Lines{On(2, "CONFIG SET write-commit quorum-memory")});
}

TEST_F(Diagnosis, DoesNotCountARestoredVoter) {
  MakeGoverned(1, 3, 3);
  Shard(0).abstaining = {2};
  EXPECT_EQ(Codes(), Lines{"voter-majority-at-risk"});
  Lose({0});
  EXPECT_EQ(Codes(), Lines{"failover-without-majority"});
  EXPECT_NE(First().text.find("admits them again: h:7002"), std::string::npos);
}

// ---- Comparing copies

TEST_F(Diagnosis, PrefersTheWritesOfALaterPrimaryToALongerLog) {
  Make(1, 3);
  Lose({0});
  AddLog(1, {{2, 10}, {7, 100}});  // restarts have raised the epoch of the earlier reign
  AddLog(2, {{7, 900}});
  EXPECT_EQ(First().commands, Lines{On(1, "CLUSTER FAILOVER TAKEOVER")});
  ExpectAdvice("diverged, 800 bytes ahead, 10 bytes behind); h:7000 (unreachable)");
  ExpectAdvice("h:7002 loses 800 bytes");
}

TEST_F(Diagnosis, ComparesEveryStorageShard) {
  Make(1, 3);
  Lose({0});
  AddLog(1, {{1, 100}});
  AddLog(1, {{2, 150}});
  AddLog(2, {{1, 120}});
  AddLog(2, {{2, 100}});
  EXPECT_EQ(First().commands, Lines{On(1, "CLUSTER FAILOVER TAKEOVER")});
  ExpectAdvice("h:7002 loses 20 bytes");
}

TEST_F(Diagnosis, ComparesUnrelatedLogsByKeysAndThoseWithoutHistoryByOffset) {
  Make(1, 3);
  Lose({0});
  AddLog(1, {{1, 50}});
  AddLog(2, {{9, 900}});
  accounts_[1].set_keys(300);
  accounts_[2].set_keys(7);
  EXPECT_EQ(First().commands, Lines{On(1, "CLUSTER FAILOVER TAKEOVER")});
  ExpectAdvice("The 7 keys of h:7002 are replaced");
  accounts_[2].clear_copy();
  EXPECT_EQ(First().commands, Lines{On(2, "CLUSTER FAILOVER TAKEOVER")});
  ExpectAdvice("The 300 keys of h:7001 are replaced");
  accounts_[2].set_keys(0);
  EXPECT_EQ(First().commands, Lines{On(1, "CLUSTER FAILOVER TAKEOVER")});
  accounts_[2].set_keys(600);
  topology_.nodes[2].offset = 0;  // not known yet
  EXPECT_EQ(First().commands, Lines{On(2, "CLUSTER FAILOVER TAKEOVER")});
}

TEST_F(Diagnosis, PromotesNoNodeUntilEveryRunningCopyHasAnswered) {
  Make(1, 3);
  Lose({0});
  accounts_.pop_back();
  EXPECT_EQ(First().commands, Lines{});
  ExpectAdvice("h:7002 may be running but has not answered");
}

TEST_F(Diagnosis, DoesNotGiveUpTheDataOfAStalledPrimary) {
  Make(2, 4);
  Lose({1});
  topology_.nodes[1].link_up = true;
  AddLog(1, {{1, 200}});
  AddLog(3, {{1, 100}});
  EXPECT_EQ(First().commands, Lines{});
  Lose({3});
  EXPECT_EQ(First().commands, Lines{On(1, "INFO persistence")});
}

TEST_F(Diagnosis, RecognizesAStoppedPrimaryThatReportsAnotherOutage) {
  MakeGoverned(3, 6, 5);
  Shard(1).members = {1};
  Lose({1});
  topology_.nodes[1].link_up = true;
  topology_.nodes[1].offset = 9;
  accounts_[1].set_fail_reason("10 slots belong to the failed n2");
  accounts_[1].set_not_ready("the data of this node is not an in-sync copy");
  EXPECT_EQ(All().at(1).commands, Lines{On(1, kTakeover)});
}

TEST_F(Diagnosis, ReportsOnceASecondClusterThatOtherMembersHaveSeen) {
  Make(3, 6);
  for (const size_t node : {4u, 5u}) accounts_[node].set_second_cluster_node("10.0.0.9:7000");
  EXPECT_EQ(Codes(), Lines{"second-cluster"});
  EXPECT_TRUE(First().text.ends_with("10.0.0.9:7000 (seen by h:7004)")) << First().text;
}

TEST_F(Diagnosis, GivesUpNoCopyBeforeItHasBeenSilentForANodeTimeout) {
  for (const auto& lost : std::vector<std::vector<size_t>>{{1}, {1, 3}}) {
    Make(2, 4);
    Set(0, "cluster-node-timeout", "1000");
    Lose(lost);
    topology_.nodes[1].pong_received_ms = kNow * 1000 - 999;
    EXPECT_EQ(First().commands, Lines{});
    ExpectAdvice("h:7001 may be running but has not answered");
    --topology_.nodes[1].pong_received_ms;
    EXPECT_NE(First().commands, Lines{});
  }
}

}  // namespace
}  // namespace skein::bus
