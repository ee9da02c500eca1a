// Under write-commit quorum, a shard with a healthy in-sync copy and a majority of voters serves again by a deadline,
// after any single fault on any node. The simulated data plane reports only in ticks, so the deadlines are longer than
// a real node's.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/faulty_cluster.h"

namespace skein::sim::outages {
namespace {

struct Fault {
  const char* name;
  void (*inject)(QuorumCluster& cluster, int n);
  // If it strikes a primary, one of two replicas, and the only replica.
  int64_t primary_ms, spare_ms, only_ms;
};

constexpr int64_t kByNodeTimeout = kNodeTimeoutMs + 1000;
constexpr Fault kFaults[] = {
    {"Crash", [](QuorumCluster& c, int n) { c.world().Crash(n); }, 400, 300, 300},
    {"Freeze", [](QuorumCluster& c, int n) { c.world().Freeze(n); }, 1300, 500, 900},
    {"Isolation", [](QuorumCluster& c, int n) { CutAll(c.world(), n, true, true); }, 1500, 500, 900},
    {"SendsNothing", [](QuorumCluster& c, int n) { CutAll(c.world(), n, true, false); }, 1500, 500, 900},
    {"ReceivesNothing", [](QuorumCluster& c, int n) { CutAll(c.world(), n, false, true); }, 1500, 500, 900},
    {"StuckLoops", [](QuorumCluster& c, int n) { c.world().SetHealthy(n, false); }, kByNodeTimeout, 500,
     kByNodeTimeout},
    {"ClosedPort", [](QuorumCluster& c, int n) { c.world().ailments(n).port_closed = true; }, 2500, 100, 100},
    {"SlowDisk", [](QuorumCluster& c, int n) { c.world().ailments(n).sync_ms = kSlowSyncMs; }, 2 * kSlowSyncMs + 200,
     500, 2 * kSlowSyncMs + 200},
};

class SingleFault : public testing::TestWithParam<Fault> {};
INSTANTIATE_TEST_SUITE_P(Quorum, SingleFault, testing::ValuesIn(kFaults),
                         [](const auto& test) { return std::string(test.param.name); });

TEST_P(SingleFault, EveryShardServesByTheDeadline) {
  const Fault& fault = GetParam();
  for (const Layout layout : {Layout{1, 3}, Layout{3, 2}, Layout{2, 3}}) {
    for (int victim = 0; victim < layout.shards * layout.copies; ++victim) {
      FaultyCluster faulty(victim, layout);
      const int64_t deadline = victim < layout.shards ? fault.primary_ms
                               : layout.copies > 2    ? fault.spare_ms
                                                      : fault.only_ms;
      fault.inject(faulty.cluster(), victim);
      ASSERT_LE(faulty.LongestOutage(2 * kNodeTimeoutMs, deadline), deadline)
          << layout.shards << " shards of " << layout.copies << ", node " << victim << faulty.Describe();
    }
  }
}

TEST(FastFailover, ElectionsFinishAtAnyDiskSpeed) {
  for (const int64_t sync_ms : {100, 400, 1200, 4000}) {
    for (uint64_t seed = 0; seed < 4; ++seed) {
      FaultyCluster faulty(seed, {1, 3});
      for (const int n : {1, 2}) faulty.world().ailments(n).sync_ms = sync_ms;
      faulty.world().Crash(0);
      const int64_t deadline = 1000 + 40 * sync_ms;
      ASSERT_LE(faulty.Outage(deadline), deadline) << sync_ms << " ms, seed " << seed << faulty.Describe();
    }
  }
}

TEST(FastFailover, AStuckPrimaryKeepsTheReplicaThatOwesItAnAnswer) {
  FaultyCluster faulty(1, {3, 2});
  faulty.cluster().plane().Stall(3, 0, 0, 2000);
  faulty.cluster().Pass(500);
  faulty.world().SetHealthy(0, false);
  EXPECT_LE(faulty.Outage(kByNodeTimeout), kByNodeTimeout) << faulty.Describe();
  EXPECT_TRUE(faulty.world().Owns(3));
}

// The port closes too late for anybody to know that before the election.
TEST(FastFailover, AWinnerWithAClosedPortIsReplaced) {
  for (uint64_t seed = 0; seed < 4; ++seed) {
    FaultyCluster faulty(seed, {1, 3});
    World& world = faulty.world();
    const int first = world.id(1) < world.id(2) ? 1 : 2;
    world.ailments(first).port_closed = true;
    world.Crash(0);
    EXPECT_LE(faulty.Outage(2500), 2500) << faulty.Describe();
    EXPECT_TRUE(world.Owns(3 - first));
    EXPECT_EQ(world.data().promotions, 2u);
  }
}

// At any moment between its victory and the other copies catching up with it.
TEST(FastFailover, AWinnerThatFreezesIsReplaced) {
  for (int64_t after_ms = 0; after_ms < 120; after_ms += 4) {
    FaultyCluster faulty(static_cast<uint64_t>(after_ms), {1, 5});
    World& world = faulty.world();
    const int first = std::ranges::min({1, 2, 3, 4}, {}, [&](int n) { return world.id(n); });
    world.Crash(0);
    faulty.cluster().Pass(after_ms);
    world.Freeze(first);
    ASSERT_LE(faulty.Outage(2500), 2500) << after_ms << " ms" << faulty.Describe();
  }
}

TEST(FastFailover, AReplicaWithAClosedPortIsNamedAndNotElected) {
  FaultyCluster faulty(1, {1, 3});
  World& world = faulty.world();
  const int first = world.id(1) < world.id(2) ? 1 : 2;
  world.ailments(first).port_closed = true;
  faulty.cluster().Pass(3000);
  EXPECT_EQ(world.applied(0)->quorum.unfit, (std::vector{std::pair(world.id(first), bus::kPortUnreachable)}));
  world.Crash(0);
  EXPECT_LE(faulty.Outage(1000), 1000) << faulty.Describe();
  EXPECT_EQ(world.data().promotions, 1u);
}

TEST(FastFailover, AnIdleReplicaWithAHungDiskIsNotElected) {
  FaultyCluster faulty(1, {1, 5});
  World& world = faulty.world();
  faulty.cluster().clients().SetIdle(true);
  faulty.cluster().Pass(100);
  world.ailments(std::ranges::min({1, 2, 3, 4}, {}, [&](int n) { return world.id(n); })).sync_ms = 1'000'000;
  world.Crash(0);
  EXPECT_LE(faulty.Outage(1500), 1500) << faulty.Describe();
}

TEST(FastFailover, AWinnerThatNobodyReachesKeepsThePrimaryThatIsDown) {
  FaultyCluster faulty(1, {3, 2});
  faulty.world().ailments(3).port_closed = true;
  faulty.world().Crash(0);
  faulty.cluster().Pass(4 * kNodeTimeoutMs);
  EXPECT_EQ(faulty.InSync(3), 2u);
  faulty.world().Restart(0);
  EXPECT_LE(faulty.Outage(kByNodeTimeout), kByNodeTimeout) << faulty.Describe();
}

TEST(FastFailover, CopiesThatNobodyReachesDoNotReplaceEachOther) {
  FaultyCluster faulty(1, {3, 2});
  faulty.world().ailments(3).port_closed = true;
  faulty.cluster().Pass(3000);
  faulty.world().ailments(0).port_closed = true;
  faulty.cluster().Pass(kNodeTimeoutMs);
  EXPECT_EQ(faulty.world().data().promotions, 0u) << faulty.Describe();
}

TEST(FastFailover, TheWinnerKeepsTheWritesOfAReplicaThatIsAhead) {
  FaultyCluster faulty(1, {1, 3});
  QuorumPlane& plane = faulty.cluster().plane();
  const int first = faulty.world().id(1) < faulty.world().id(2) ? 1 : 2;
  faulty.cluster().clients().SetIdle(true);
  plane.Stall(first, 0, ShardOf(0), kNodeTimeoutMs);
  faulty.cluster().clients().Send(0, /*write=*/true);
  faulty.cluster().Pass(60);
  const Value unconfirmed = plane.Read(3 - first, 0);
  ASSERT_NE(plane.Read(first, 0), unconfirmed);
  faulty.world().Crash(0);
  faulty.cluster().Pass(1000);
  ASSERT_TRUE(faulty.world().Owns(first)) << faulty.Describe();
  EXPECT_EQ(plane.Read(first, 0), unconfirmed);
  EXPECT_EQ(plane.Read(3 - first, 0), unconfirmed);
}

TEST(FastFailover, AStarvedReplicaReconnectsBeforeItIsRemoved) {
  FaultyCluster faulty(1, {3, 2});
  faulty.cluster().plane().Stall(3, 0, 1, 10 * kNodeTimeoutMs);
  EXPECT_LE(faulty.Outage(1500), 1500) << faulty.Describe();
  EXPECT_EQ(faulty.world().applied(3)->quorum.reconnects, 1u);
  EXPECT_EQ(faulty.world().data().promotions, 0u);
}

TEST(FastFailover, AnElectionDoesNotWaitForAStalledBusLink) {
  for (const int directions : {1, 2, 3}) {
    FaultyCluster faulty(1, {1, 3}, bus::kDefaultQuorumTimeoutMs, /*node_timeout_ms=*/15'000);
    faulty.cluster().Pass(5000);
    if ((directions & 1) != 0) faulty.world().StallLinks(1, 2);
    if ((directions & 2) != 0) faulty.world().StallLinks(2, 1);
    faulty.world().Crash(0);
    ASSERT_LE(faulty.Outage(2500), 2500) << directions << faulty.Describe();
  }
}

TEST(FastFailover, AReplicaWithASlowDiskIsNotStarved) {
  FaultyCluster faulty(1, {3, 2});
  faulty.world().ailments(3).sync_ms = 1500;
  faulty.cluster().Pass(2 * kNodeTimeoutMs);
  EXPECT_EQ(faulty.world().applied(3)->quorum.reconnects, 0u);
  EXPECT_EQ(faulty.InSync(0), 2u);
}

// The lost copy stays a member until the new one has joined, and never confirms the records that it lacks.
TEST(FastFailover, ANewCopyIsNotStarvedOfRecordsThatTheLostCopyOfItsNodeOwes) {
  for (const int64_t down_ms : {int64_t{200}, 2 * kNodeTimeoutMs}) {
    FaultyCluster faulty(1, {.shards = 3, .copies = 2, .min_replicas = 1});
    faulty.world().Crash(3);
    faulty.cluster().plane().LoseFolder(3);
    faulty.cluster().Pass(down_ms);
    faulty.world().ailments(0).sync_ms = kSlowSyncMs;
    faulty.world().Restart(3);
    ASSERT_LE(faulty.Outage(4 * kNodeTimeoutMs), 4 * kNodeTimeoutMs) << down_ms << " ms" << faulty.Describe();
    EXPECT_EQ(faulty.world().applied(3)->quorum.reconnects, 0u) << down_ms << " ms";
  }
}

TEST(FastFailover, ASuccessorThatFreezesHoldsNoWrites) {
  for (int64_t after_ms = 0; after_ms < 240; after_ms += 8) {
    FaultyCluster faulty(static_cast<uint64_t>(after_ms), {1, 3});
    faulty.world().Command(1, bus::FailoverCommand{bus::FailoverKind::kAgreed});
    faulty.cluster().Pass(after_ms);
    faulty.world().Freeze(1);
    ASSERT_LE(faulty.LongestOutage(1000, 2500), 2500) << after_ms << " ms" << faulty.Describe();
  }
}

TEST(FastFailover, ACutOffPrimaryStopsWithinThreeSeconds) {
  for (const bool idle : {false, true}) {
    for (const Layout layout : {Layout{1, 3}, Layout{3, 2}}) {
      FaultyCluster faulty(1, layout);
      faulty.cluster().clients().SetIdle(idle);
      faulty.cluster().Pass(100);
      CutAll(faulty.world(), 0, true, true);
      faulty.cluster().Pass(2900);
      for (int64_t ms = 0; ms < 2 * kNodeTimeoutMs; ms += 100) {
        ASSERT_FALSE(faulty.world().applied(0)->ok) << ms << " ms later" << faulty.Describe();
        faulty.cluster().Pass(100);
      }
    }
  }
}

TEST(FastFailover, APrimaryResumesWhenAllOtherNodesDo) {
  FaultyCluster faulty(1, {1, 3});
  for (const int n : {1, 2}) faulty.world().Freeze(n);
  faulty.cluster().Pass(3000);
  EXPECT_TRUE(faulty.world().applied(0)->quorum.isolated);
  for (const int n : {1, 2}) faulty.world().Thaw(n);
  EXPECT_LE(faulty.Outage(500), 500) << faulty.Describe();
  EXPECT_EQ(faulty.world().data().promotions, 0u);
}

TEST(FastFailover, APauseOfAllNodesChangesNothing) {
  for (uint64_t seed = 0; seed < 8; ++seed) {
    FaultyCluster faulty(seed, {3, 2});
    faulty.world().on_note = [](int, const bus::NoteEffect& note) {
      EXPECT_FALSE(note.text.starts_with("configuration")) << note.text;
    };
    for (int n = 0; n < faulty.world().size(); ++n) faulty.world().Freeze(n);
    faulty.cluster().Pass(1000);
    for (int n = 0; n < faulty.world().size(); ++n) faulty.world().Thaw(n);
    EXPECT_LE(faulty.LongestOutage(2000, 200), 200) << faulty.Describe();
  }
}

TEST(FastFailover, OneConfusedReplicaDeposesNobody) {
  FaultyCluster faulty(1, {1, 3});
  faulty.world().Cut(0, 1);
  faulty.world().Cut(1, 0);
  EXPECT_LE(faulty.LongestOutage(3 * kNodeTimeoutMs, 500), 500) << faulty.Describe();
  EXPECT_EQ(faulty.world().data().promotions, 0u);
}

TEST(FastFailover, SlowLinksAndLongCommandsCauseNone) {
  FaultyCluster faulty(1, {2, 3});
  faulty.world().faults.delay_min = 30;
  faulty.world().faults.delay_max = 80;
  for (int round = 0; round < 6; ++round) {
    faulty.world().SetHealthy(round % 2, false);
    faulty.cluster().Pass(3000);
    faulty.world().SetHealthy(round % 2, true);
    faulty.cluster().Pass(2000);
  }
  EXPECT_EQ(faulty.world().failure(), "");
  EXPECT_EQ(faulty.world().data().promotions, 0u) << faulty.Describe();
  EXPECT_EQ(faulty.InSync(0), 3u) << faulty.Describe();
}

TEST(FastFailover, WithoutAQuorumTimeoutSilenceLastsANodeTimeout) {
  FaultyCluster faulty(1, {3, 2}, /*quorum_timeout_ms=*/0);
  faulty.world().Freeze(0);
  const int64_t outage = faulty.Outage(kByNodeTimeout);
  EXPECT_GT(outage, kNodeTimeoutMs / 2);
  EXPECT_LE(outage, kByNodeTimeout) << faulty.Describe();
}

TEST(FastFailover, AReplicaThatHasJustBeenAddedCanAskForTheRole) {
  FaultyCluster faulty(1, {3, 2});
  World& world = faulty.world();
  world.Crash(3);
  faulty.Outage(1000);
  faulty.cluster().clients().SetIdle(true);
  world.ailments(0).sync_ms = 300;
  world.Restart(3);
  const auto added = [&] { return world.applied(3) != nullptr && world.applied(3)->quorum.verified; };
  faulty.cluster().Await("not added", [&] { return added() && faulty.InSync(3) == 2 ? "" : "not in sync"; });
  world.Command(3, bus::FailoverCommand{bus::FailoverKind::kAgreed});
  faulty.cluster().Pass(kNodeTimeoutMs);
  EXPECT_TRUE(world.Owns(3)) << faulty.Describe();
}

TEST(FastFailover, ReadsDoNotWaitForTheLoopsOfTheOnlyReplica) {
  FaultyCluster faulty(1, {3, 2});
  faulty.cluster().clients().SetIdle(true);
  faulty.cluster().Pass(100);
  faulty.world().SetHealthy(3, false);
  const uint64_t probe = faulty.cluster().plane().RequestProbe(0);
  faulty.cluster().Pass(150);
  EXPECT_TRUE(faulty.cluster().plane().Probed(0, probe));
  EXPECT_EQ(faulty.InSync(0), 2u);
}

}  // namespace
}  // namespace skein::sim::outages
