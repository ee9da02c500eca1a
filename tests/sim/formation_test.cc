// Clusters that form themselves: new nodes know a name and how many primaries and replicas there shall be, nothing
// else.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"
#include "tests/sanitized.h"
#include "tests/sim/formed.h"

namespace skein::sim {
namespace {

TEST(Formation, SixNodesFormWithinFiveSeconds) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    World world(seed, FormOptions(3, 1, 15000));
    for (int i = 0; i < 6; ++i) world.AddNode();
    ASSERT_TRUE(world.RunUntil(5000, [&] { return NotFormed(world, 3, 1).empty(); }))
        << "seed " << seed << ": " << NotFormed(world, 3, 1) << world.failure();
  }
}

TEST(Formation, ANodeAloneTakesAllSlots) {
  World world(1, FormOptions(1, 0));
  world.AddNode();
  EXPECT_TRUE(world.RunUntil(3000, [&] { return NotFormed(world, 1, 0).empty(); })) << NotFormed(world, 1, 0);
}

TEST(Formation, ASecondClusterIsReportedUntilItsNodesHaveJoinedTheFirst) {
  World world(1, FormOptions(1, 2));
  world.closed_slots = [](int) { return bus::SlotSet().set(); };  // exempts them from the rule of a single writer
  const auto reports = [&](int n) { return !world.topology(n)->second_cluster_node.empty(); };
  for (int n = 0; n < 3; ++n) world.AddNode();
  ASSERT_TRUE(world.RunUntil(15000, [&] { return NotFormed(world, 1, 2).empty(); }));
  for (int n = 3; n < 6; ++n) {
    world.AddNode();
    for (int old = 0; old < 3; ++old) {
      world.Cut(n, old);
      world.Cut(old, n);
    }
  }
  world.Run(30000);
  world.Heal();
  world.Run(90000);
  for (int n = 0; n < 6; ++n) {
    EXPECT_TRUE(reports(n)) << n;
    EXPECT_EQ(world.topology(n)->nodes.size(), 3u);
  }
  for (int n = 3; n < 6; ++n) world.Crash(n);
  for (int n = 3; n < 6; ++n) {
    world.Restart(n, /*new_ip=*/false, /*lose_disk=*/true);
    world.Run(15000);
  }
  EXPECT_EQ(NotFormed(world, 1, 2) + world.failure(), "");
  for (int n = 0; n < 6; ++n) EXPECT_FALSE(reports(n)) << n;
}

TEST(Formation, NothingIsGivenBeforeAllAreThere) {
  World world(1, FormOptions(3, 1));
  for (int i = 0; i < 5; ++i) world.AddNode();
  world.Run(20000);
  for (int n = 0; n < 5; ++n) EXPECT_EQ(world.topology(n)->slots_assigned, 0u);
  world.AddNode();
  EXPECT_TRUE(world.RunUntil(15000, [&] { return NotFormed(world, 3, 1).empty(); })) << NotFormed(world, 3, 1);
}

TEST(Formation, LaterNodesFillPlaces) {
  World world(1, FormOptions(3, 1));
  for (int i = 0; i < 6; ++i) world.AddNode();
  ASSERT_TRUE(world.RunUntil(10000, [&] { return NotFormed(world, 3, 1).empty(); }));
  int replica = 0;
  while (world.Owns(replica)) ++replica;
  world.Restart(replica, /*new_ip=*/true, /*lose_disk=*/true);
  EXPECT_TRUE(world.RunUntil(60000, [&] {
    const bus::TopologyPtr t = world.topology(replica);
    return t != nullptr && t->ok && t->me().primary_index != bus::kNobody;
  }));
}

// Only its primaries are told that a plan was decided, so the node that could revive it is a former replica.
TEST(Formation, ThePlanDoesNotApplyToSlotsThatBecomeUnassignedLater) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    World world(seed, FormOptions(3, 1));
    for (int i = 0; i < 6; ++i) world.AddNode();
    ASSERT_TRUE(world.RunUntil(10000, [&] { return NotFormed(world, 3, 1).empty(); }));
    world.Run(5000);
    int promoted = 0, planned = 0;
    while (world.Owns(promoted)) ++promoted;
    while (!world.Owns(planned) || world.Follows(promoted, planned)) ++planned;
    world.Command(promoted, bus::FailoverCommand{bus::FailoverKind::kAgreed});
    world.Run(5000);
    ASSERT_TRUE(world.Owns(promoted));
    for (const int n : {promoted, planned}) world.Command(n, bus::FlushSlotsCommand{});
    world.Run(10000);
    EXPECT_EQ(world.topology(planned)->me().slot_count, 0u);
  }
}

// A planned primary gives up its slots, restarts, and receives the plan again, as from a node that has been down since
// the formation. Returns how many slots it owns then.
size_t SlotsAfterRestartAndOldPlan(const std::function<void(proto::NodeState*)>& change_disk) {
  World world(1, FormOptions(3, 0));
  bus::MessagePtr plan;
  int planned = 0;
  world.on_send = [&](int, int to, bus::MessagePtr message) {
    if (message->formation().step() == proto::FORMATION_DECIDED) {
      plan = message;
      planned = to;
    }
    return message;
  };
  for (int i = 0; i < 3; ++i) world.AddNode();
  EXPECT_TRUE(world.RunUntil(10000, [&] { return NotFormed(world, 3, 0).empty(); }));
  world.Run(5000);
  world.Command(planned, bus::FlushSlotsCommand{});
  world.Run(5000);
  world.Crash(planned);
  world.RewriteDisk(planned, change_disk);
  world.Restart(planned);
  world.Run(5000);
  world.on_send = [&](int, int to, const bus::MessagePtr& message) {
    return to == planned && plan != nullptr ? std::exchange(plan, nullptr) : message;
  };
  world.Run(10000);
  return world.topology(planned)->me().slot_count;
}

TEST(Formation, ThePlanStaysObsoleteAfterARestart) {
  ASSERT_GT(SlotsAfterRestartAndOldPlan([](proto::NodeState* state) { state->clear_formed_cluster(); }), 0u)
      << "the old plan did not arrive";
  EXPECT_EQ(SlotsAfterRestartAndOldPlan([](proto::NodeState*) {}), 0u);
}

// New nodes start within some seconds, lose, delay and repeat messages, crash and come back, some without their disk.
void Trouble(uint64_t seed) {
  bus::Random random(bus::Mix(seed));
  const auto below = [&random](int64_t n) { return static_cast<int64_t>(random.Below(static_cast<uint64_t>(n))); };
  const auto primaries = static_cast<uint32_t>(1 + below(5)), replicas = static_cast<uint32_t>(below(3));
  // Sometimes there are more than it takes, though not enough for a second cluster.
  const int wanted = static_cast<int>(primaries * (1 + replicas));
  const int nodes = wanted + (below(3) == 0 ? static_cast<int>(below(std::min(wanted, 4))) : 0);
  World world(seed, FormOptions(primaries, replicas, below(2) == 0 ? 1000 : 5000));
  world.write_rate = 100;
  Faults& f = world.faults;
  f.delay_max = below(3) == 0 ? 100 : 3;
  f.loss = below(3) == 0 ? 100 : 0;
  f.duplicate = below(3) == 0 ? 30 : 0;
  f.persist_max = below(3) == 0 ? 100 : 5;
  f.resolve_fail = below(3) == 0 ? 300 : 0;
  std::set<std::string> gone;
  for (int i = 0; i < nodes; ++i) {
    world.AddNode();
    world.Run(below(4) == 0 ? below(2000) : below(50));
  }
  for (int64_t crashes = below(4); crashes > 0; --crashes) {
    world.Run(below(3000));
    const int n = static_cast<int>(below(nodes));
    // What a primary had would be lost with its disk.
    const bus::TopologyPtr known = world.topology(n);
    const bool lose_disk = known != nullptr && known->me().slot_count == 0 && below(2) == 0;
    if (lose_disk) gone.insert(world.id(n));
    world.Restart(n, below(2) == 0, lose_disk);
  }
  world.Run(below(3000));
  world.faults = Faults();
  // Those whose disk is gone do not come back: an operator says so.
  world.Run(10000);
  for (const std::string& id : gone) {
    for (int n = 0; n < nodes; ++n) world.Command(n, bus::ForgetCommand{id});
  }
  ASSERT_TRUE(world.RunUntil(120000, [&] { return NotFormed(world, primaries, replicas).empty(); }))
      << "seed " << seed << ", " << primaries << " primaries with " << replicas << " replicas, " << gone.size()
      << " disks lost: " << NotFormed(world, primaries, replicas) << "\n"
      << world.Trace();
  world.Run(5000);
  ASSERT_EQ(world.failure(), "") << "seed " << seed << "\n" << world.Trace();
  ASSERT_EQ(NotFormed(world, primaries, replicas), "") << "seed " << seed;
}

TEST(Formation, WhateverHappensMeanwhile) {
  const uint64_t count = kSanitized ? 20 : 400;
  for (uint64_t seed = 1; seed <= count && !HasFatalFailure(); ++seed) Trouble(seed);
}

}  // namespace
}  // namespace skein::sim
