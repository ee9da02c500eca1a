// Failovers while a slot moves key by key.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "tests/sim/world.h"

namespace skein::sim {
namespace {

using bus::SetSlotKind;

bus::EngineOptions Settings() {
  bus::EngineOptions options;
  options.node_timeout_ms = 2000;
  options.allow_replica_migration = false;
  return options;
}

// Four shards with one replica each. The parameter says whether the target has no slots.
class KeyMigration : public testing::TestWithParam<bool> {
 protected:
  static constexpr int kSource = 0, kTarget = 3, kSourceReplica = 4, kTargetReplica = 7;
  static constexpr uint16_t kSlot = 7;

  void SetUp() override {
    world_.AddCluster(4, 4, GetParam() ? 1 : 0);
    world_.Run(5000);
    ASSERT_EQ(world_.Disagreement(), "");
  }
  void TearDown() override { EXPECT_EQ(world_.failure(), ""); }

  std::string Do(int n, bus::OperatorCommand command) {
    const ReplyPtr reply = world_.Command(n, std::move(command));
    for (int ms = 0; ms < 10000 && !reply->done; ++ms) world_.Run(1);
    return reply->reply.text;
  }
  std::string SetSlot(int n, SetSlotKind kind, int peer, int64_t timeout_ms = 2000) {
    return Do(n, bus::SetSlotCommand{kSlot, kind, world_.id(peer), 0, timeout_ms});
  }
  void Open() {
    ASSERT_EQ(SetSlot(kTarget, SetSlotKind::kImporting, kSource), "OK");
    ASSERT_EQ(SetSlot(kSource, SetSlotKind::kMigrating, kTarget), "OK");
  }
  void Isolate(int n) {
    for (int other = 0; other < world_.size(); ++other) {
      world_.Cut(n, other);
      world_.Cut(other, n);
    }
  }
  // Whether the data plane would accept a write after ASKING.
  bool Imports(int n) const {
    const bus::TopologyPtr& view = world_.applied(n);
    return view->ok && !view->importing.empty() && !world_.Holds(n) && world_.clock(n) < world_.writable_until(n);
  }
  void ExpectOneWriterUntilReplaced() {
    EXPECT_FALSE(world_.RunUntil(12000, [&] { return Imports(kTarget) && Imports(kTargetReplica); }));
    EXPECT_TRUE(Imports(kTargetReplica));
  }
  void AwaitRole(int n, bool primary) {
    ASSERT_TRUE(world_.RunUntil(
        20000, [&] { return world_.topology(n) != nullptr && world_.topology(n)->me().primary == primary; }))
        << n << world_.Trace();
    world_.Run(3000);
  }
  void Replace(int primary, int replica) {
    world_.Crash(primary);
    AwaitRole(replica, true);
  }
  void Return(int n) {
    world_.Restart(n);
    AwaitRole(n, false);
  }
  // Of all running nodes: "0>3" if 0 migrates to 3, and "3<0" if 3 imports from 0.
  std::string Marks() const {
    std::string marks;
    for (int n = 0; n < world_.size(); ++n) {
      if (!world_.up(n)) continue;
      const auto add = [&](char sign, const bus::SlotMove& move) {
        marks += (marks.empty() ? "" : " ") + std::to_string(n) + sign + std::to_string(world_.Find(move.peer_id));
      };
      for (const bus::SlotMove& move : world_.topology(n)->migrating) add('>', move);
      for (const bus::SlotMove& move : world_.topology(n)->importing) add('<', move);
    }
    return marks;
  }
  void ExpectClosed(int owner) {
    EXPECT_EQ(Marks(), "");
    for (int n = 0; n < world_.size(); ++n) {
      if (!world_.up(n)) Return(n);
    }
    world_.RunUntil(10000, [&] { return world_.Disagreement().empty(); });
    EXPECT_EQ(world_.Disagreement(), "");
    EXPECT_EQ(Marks(), "");
    EXPECT_TRUE(world_.topology(owner)->Owns(kSlot));
  }
  void Finish(int source, int target) {
    EXPECT_EQ(SetSlot(target, SetSlotKind::kNode, target), "OK");
    EXPECT_EQ(SetSlot(source, SetSlotKind::kNode, target), "OK");
    ExpectClosed(target);
  }

  World world_{1, Settings()};
};

TEST_P(KeyMigration, SurvivesCrashesOfBothPrimaries) {
  Open();
  Replace(kSource, kSourceReplica);
  EXPECT_EQ(Marks(), "3<4 4>3");
  Replace(kTarget, kTargetReplica);
  EXPECT_EQ(Marks(), "4>7 7<4");
  Return(kSource);
  Return(kTarget);
  EXPECT_EQ(Marks(), "4>7 7<4");
  Finish(kSourceReplica, kTargetReplica);
}

TEST_P(KeyMigration, SurvivesSimultaneousManualFailoversAndTheWayBack) {
  Open();
  for (int n : {kSourceReplica, kTargetReplica}) Do(n, bus::FailoverCommand{bus::FailoverKind::kAgreed});
  for (int n : {kSource, kTarget}) AwaitRole(n, false);
  EXPECT_EQ(Marks(), "4>7 7<4");
  Do(kSource, bus::FailoverCommand{bus::FailoverKind::kTakeover});
  AwaitRole(kSourceReplica, false);
  Do(kTarget, bus::FailoverCommand{bus::FailoverKind::kForce});
  AwaitRole(kTargetReplica, false);
  EXPECT_EQ(Marks(), "0>3 3<0");
  Finish(kSource, kTarget);
}

TEST_P(KeyMigration, IsInheritedByAReplicaThatWasDown) {
  world_.Crash(kTargetReplica);
  Open();
  world_.Restart(kTargetReplica);
  world_.Run(3000);
  Replace(kTarget, kTargetReplica);
  EXPECT_EQ(Marks(), "0>7 7<0");
}

TEST_P(KeyMigration, IsNotRevivedByAFormerPrimary) {
  Open();
  Replace(kSource, kSourceReplica);
  for (int n : {kSourceReplica, kTarget}) EXPECT_EQ(SetSlot(n, SetSlotKind::kStable, n), "OK");
  Return(kSource);
  Replace(kSourceReplica, kSource);
  ExpectClosed(kSource);
}

TEST_P(KeyMigration, IsNotRevivedByAReplicaThatMissedItsEnd) {
  Open();
  Isolate(kSourceReplica);
  for (int n : {kTarget, kSource}) EXPECT_EQ(SetSlot(n, SetSlotKind::kStable, n, 0), "OK");
  world_.Heal();
  Replace(kSource, kSourceReplica);
  ExpectClosed(kSourceReplica);
}

TEST_P(KeyMigration, IsNotInheritedOnceTheTargetHasTheSlot) {
  Open();
  EXPECT_EQ(SetSlot(kTarget, SetSlotKind::kNode, kTarget), "OK");
  Replace(kSource, kSourceReplica);
  Replace(kTarget, kTargetReplica);
  ExpectClosed(kTargetReplica);
}

TEST_P(KeyMigration, TheSuccessorTakesASlotThatItsPredecessorClaimedUnheard) {
  Open();
  Isolate(kTarget);
  EXPECT_TRUE(SetSlot(kTarget, SetSlotKind::kNode, kTarget, 100).starts_with("NOREPLICAS"));
  Replace(kTarget, kTargetReplica);
  EXPECT_EQ(Marks(), "0>7 7<0");
  world_.Heal();
  Return(kTarget);
  EXPECT_EQ(SetSlot(kSource, SetSlotKind::kNode, kTargetReplica), "OK");
  ExpectClosed(kTargetReplica);
}

TEST_P(KeyMigration, EndsWhenOnlyTheSourceIsTold) {
  Open();
  EXPECT_EQ(SetSlot(kSource, SetSlotKind::kNode, kTarget), "OK");
  world_.Run(1000);
  ExpectClosed(kTarget);
}

// A target without slots is replaced only while the slot that it imports has an owner.
class KeyMigrationToAnOwner : public KeyMigration {};
INSTANTIATE_TEST_SUITE_P(EmptyTarget, KeyMigrationToAnOwner, testing::Values(false));

TEST_P(KeyMigrationToAnOwner, TheSuccessorTakesASlotThatWasAssignedToItsPredecessor) {
  Open();
  world_.Crash(kTarget);
  EXPECT_EQ(SetSlot(kSource, SetSlotKind::kNode, kTarget), "OK");
  AwaitRole(kTargetReplica, true);
  ExpectClosed(kTargetReplica);
}

TEST_P(KeyMigration, TheTargetLeavesASlotThatWasAssignedToAThirdNode) {
  Open();
  EXPECT_EQ(SetSlot(kSource, SetSlotKind::kNode, 1), "OK");
  world_.Run(3000);
  EXPECT_EQ(Marks(), "3<0");
}

TEST_P(KeyMigration, TheTargetLeavesASlotThatWasDeleted) {
  Open();
  EXPECT_EQ(Do(kSource, bus::DelSlotsCommand{{{kSlot, kSlot}}}), "OK");
  world_.Run(3000);
  EXPECT_EQ(Marks(), "3<0");
}

TEST_P(KeyMigration, TheReplyWaitsForTheReplica) {
  world_.Freeze(kTargetReplica);
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_TRUE(SetSlot(kTarget, SetSlotKind::kImporting, kSource, 100).starts_with("NOREPLICAS"));
  }
  world_.Thaw(kTargetReplica);
  EXPECT_EQ(SetSlot(kTarget, SetSlotKind::kImporting, kSource), "OK");
  EXPECT_EQ(world_.topology(kTargetReplica)->primary_importing.size(), 1u);
}

TEST_P(KeyMigration, WhatIsAcknowledgedDuringAManualFailoverIsInherited) {
  int primary = kSource, replica = kSourceReplica;
  for (int delay_ms = 0; delay_ms < 30; delay_ms += 3) {
    ASSERT_EQ(SetSlot(primary, SetSlotKind::kStable, primary), "OK");
    Do(replica, bus::FailoverCommand{bus::FailoverKind::kAgreed});
    world_.Run(delay_ms);
    const bool acknowledged = SetSlot(primary, SetSlotKind::kMigrating, kTarget) == "OK";
    AwaitRole(primary, false);
    EXPECT_TRUE(!acknowledged || !Marks().empty()) << delay_ms;
    std::swap(primary, replica);
  }
}

TEST_P(KeyMigration, AnIsolatedTargetStopsBeforeItsSuccessorStarts) {
  world_.SetNodeTimeout(kTarget, 6000);
  world_.Run(3000);
  Open();
  Isolate(kTarget);
  ExpectOneWriterUntilReplaced();
}

TEST_P(KeyMigration, AForcedSuccessorWaitsForTheLease) {
  Open();
  Isolate(kTarget);
  Do(kTargetReplica, bus::FailoverCommand{bus::FailoverKind::kForce});
  ExpectOneWriterUntilReplaced();
}

TEST_P(KeyMigration, ATargetThatMissesTheEndOfAManualFailoverDoesNotResume) {
  world_.SetNodeTimeout(kTarget, 10000);  // longer than the pause
  world_.Run(3000);
  Open();
  world_.on_note = [&](int, const bus::NoteEffect& note) {
    if (note.text.starts_with("takes the place of")) Isolate(kTarget);
  };
  Do(kTargetReplica, bus::FailoverCommand{bus::FailoverKind::kAgreed});
  AwaitRole(kTargetReplica, true);
  EXPECT_FALSE(world_.RunUntil(10000, [&] { return Imports(kTarget); }));
}

TEST_P(KeyMigration, AReplacedTargetAcceptsNothingWhileItStepsDown) {
  Open();
  Isolate(kTarget);
  AwaitRole(kTargetReplica, true);
  world_.faults.apply_min = world_.faults.apply_max = 200;
  world_.Heal();
  EXPECT_FALSE(world_.RunUntil(5000, [&] {
    return !world_.applied(kTarget)->importing.empty() && world_.clock(kTarget) < world_.writable_until(kTarget);
  }));
  EXPECT_EQ(world_.writable_until(kTarget), INT64_MAX);
}

INSTANTIATE_TEST_SUITE_P(EmptyTarget, KeyMigration, testing::Bool());

// The parameter is the number of owners. The next node is a target without slots.
class KeyMigrationLease : public testing::TestWithParam<int> {
 protected:
  void Start(int replicas) {
    world_.AddCluster(target_ + 1, replicas, 1);
    world_.Run(5000);
    SetSlot(target_, SetSlotKind::kImporting, 0);
  }
  void SetSlot(int n, SetSlotKind kind, int peer) {
    const ReplyPtr reply = world_.Command(n, bus::SetSlotCommand{7, kind, world_.id(peer), 0});
    for (int ms = 0; ms < 1000 && !reply->done; ++ms) world_.Run(1);
    EXPECT_EQ(reply->reply.text, "OK");
  }
  void ExpectNoRefusal(int n) {
    for (int ms = 0; ms < 5000; ++ms, world_.Run(1)) {
      ASSERT_TRUE(world_.Holds(n) || world_.clock(n) < world_.writable_until(n)) << n << " after " << ms;
    }
    EXPECT_EQ(world_.failure(), "");
  }

  const int target_ = GetParam();
  World world_{1, Settings()};
};

TEST_P(KeyMigrationLease, HoldsFromTheReplyOnAndAcrossAManualFailover) {
  Start(target_ + 1);
  ExpectNoRefusal(target_);
  const int replica = world_.size() - 1;
  world_.Command(replica, bus::FailoverCommand{bus::FailoverKind::kAgreed});
  ExpectNoRefusal(replica);
  SetSlot(replica, SetSlotKind::kNode, replica);
  ExpectNoRefusal(replica);
}

TEST_P(KeyMigrationLease, IsNotNeededWithoutAReplica) {
  Start(0);
  for (int n = 0; n < target_; ++n) world_.Cut(n, target_);
  ExpectNoRefusal(target_);
}

INSTANTIATE_TEST_SUITE_P(Owners, KeyMigrationLease, testing::Values(1, 2, 3, 6));

}  // namespace
}  // namespace skein::sim
