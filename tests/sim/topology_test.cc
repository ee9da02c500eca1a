// What clients see of the topology spreads at once, and a moving slot always has an owner.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "tests/sim/world.h"

namespace skein::sim {
namespace {

using bus::SetSlotKind;

bus::EngineOptions WithNodeTimeout(int64_t ms) {
  bus::EngineOptions options;
  options.node_timeout_ms = ms;
  return options;
}

std::string RunCommand(World* world, int n, bus::OperatorCommand command) {
  const ReplyPtr reply = world->Command(n, std::move(command));
  for (int ms = 0; ms < 20'000 && !reply->done && world->failure().empty(); ++ms) world->Run(1);
  return reply->reply.text;
}

bool InEveryView(const World& world, const std::function<bool(const bus::Topology&)>& holds) {
  for (int n = 0; n < world.size(); ++n) {
    if (!holds(*world.topology(n))) return false;
  }
  return true;
}

// As redis-cli does, or with the source told first. Some tools do not tell the other primaries.
void MoveSlot(World* world, uint16_t slot, int source, int target, bool source_first) {
  const auto set = [&](int n, SetSlotKind kind, int peer) {
    const std::string reply = RunCommand(world, n, bus::SetSlotCommand{slot, kind, world->id(peer), 0, 0});
    ASSERT_EQ(reply, "OK") << "slot " << slot << " on node " << n << ": " << world->failure() << world->Trace();
  };
  set(target, SetSlotKind::kImporting, source);
  set(source, SetSlotKind::kMigrating, target);
  set(source_first ? source : target, SetSlotKind::kNode, target);
  set(source_first ? target : source, SetSlotKind::kNode, target);
}

// The parameter is the number of primaries, each with a replica. Of many, records are relayed.
class MovingSlots : public testing::TestWithParam<int> {
 protected:
  void MoveRandomSlots(uint64_t seed) {
    World world(seed, WithNodeTimeout(15'000));
    world.AddCluster(GetParam(), GetParam());
    world.Run(5000);
    ASSERT_EQ(world.Disagreement(), "");
    world.faults = {.loss = 20, .reorder = 300, .delay_max = 20, .delay_tail = 100, .persist_max = 50};
    world.always_ok = true;
    int target = 1;
    for (int move = 0; move < 12 && !HasFailure() && world.failure().empty(); ++move) {
      // Half of the moves pass on the slot that has just arrived.
      const int source = world.random().Below(2) == 0 ? target : static_cast<int>(world.random().Below(3));
      target = (source + 1 + static_cast<int>(world.random().Below(2))) % 3;
      MoveSlot(&world, world.topology(source)->me().slots.front().first, source, target, world.random().Below(3) == 0);
    }
    world.faults = {};
    EXPECT_TRUE(world.RunUntil(10'000, [&] { return world.Disagreement().empty(); })) << world.Disagreement();
    EXPECT_EQ(world.failure(), "") << "seed " << seed << world.Trace();
  }
};

TEST_P(MovingSlots, HaveAnOwnerInEveryViewInAnyOrderOfMessages) {
  for (uint64_t seed = 1; seed <= 8 && !HasFailure(); ++seed) MoveRandomSlots(seed);
}

INSTANTIATE_TEST_SUITE_P(Primaries, MovingSlots, testing::Values(3, 10));

TEST(ImportedSlot, StaysWithTheTargetThatLearnsOfEarlierClaimsLate) {
  constexpr uint16_t kSlot = 7;
  constexpr int kSource = 1, kTarget = 4;  // The target has the highest epoch, so it needs no majority for a new one.
  World world(1, WithNodeTimeout(15'000));
  world.AddCluster(5, 0);
  world.Run(5000);
  const auto set = [&](int n, SetSlotKind kind, int peer) {
    ASSERT_EQ(RunCommand(&world, n, bus::SetSlotCommand{kSlot, kind, world.id(peer), 0, 0}), "OK");
  };
  for (int n = 0; n < kTarget; ++n) world.Cut(n, kTarget);
  MoveSlot(&world, kSlot, 0, 2, /*source_first=*/false);
  MoveSlot(&world, kSlot, 2, kSource, /*source_first=*/false);
  set(kTarget, SetSlotKind::kImporting, kSource);
  set(kSource, SetSlotKind::kMigrating, kTarget);
  set(kTarget, SetSlotKind::kNode, kTarget);
  world.Heal();
  world.Run(10'000);
  set(kSource, SetSlotKind::kNode, kTarget);
  world.Run(40'000);
  EXPECT_TRUE(world.topology(kTarget)->Owns(kSlot)) << world.Trace();
  EXPECT_EQ(world.Disagreement(), "");
  EXPECT_EQ(world.failure(), "");
}

TEST(ImportedSlot, HasOneOwnerAfterAnOperatorForcesItElsewhere) {
  constexpr uint16_t kSlot = 7;
  constexpr int kWrongSource = 1, kForced = 2, kTarget = 4;
  World world(1, WithNodeTimeout(15'000));
  world.AddCluster(5, 0);
  world.Run(5000);
  // The named source never claims the slot, so the target never learns which claims precede its import.
  for (const auto& [node, source] : {std::pair(kTarget, kWrongSource), std::pair(kForced, kTarget)}) {
    ASSERT_EQ(RunCommand(&world, node, bus::SetSlotCommand{kSlot, SetSlotKind::kImporting, world.id(source), 0, 0}),
              "OK");
    ASSERT_EQ(RunCommand(&world, node, bus::SetSlotCommand{kSlot, SetSlotKind::kNode, world.id(node), 0, 0}), "OK");
    world.Run(3000);
  }
  world.Run(40'000);
  EXPECT_TRUE(world.topology(kForced)->Owns(kSlot)) << world.Trace();
  EXPECT_EQ(world.Disagreement(), "");
  EXPECT_EQ(world.failure(), "");
}

TEST(SlotsInTransit, IncludeTheLastSlotOfTheSource) {
  for (uint64_t seed = 1; seed <= 6 && !HasFailure(); ++seed) {
    World world(seed, WithNodeTimeout(15'000));
    world.AddCluster(5, 5, 1);
    world.Run(5000);
    MoveSlot(&world, 7, 0, 4, /*source_first=*/false);
    world.Run(5000);
    world.faults = {.reorder = 300, .delay_max = 20, .delay_tail = 100, .persist_max = 50};
    world.always_ok = true;
    MoveSlot(&world, 7, 4, 1, /*source_first=*/seed % 2 == 0);
    world.Run(5000);
    EXPECT_EQ(world.failure(), "") << "seed " << seed << world.Trace();
  }
}

TEST(SlotsInTransit, ADeletedSlotIsUnassignedAtOnceAndOneThatNobodyClaimsLater) {
  World world(1, WithNodeTimeout(15'000));
  world.AddCluster(3, 3);
  world.Run(5000);
  const auto have_assigned = [&world](uint32_t count) {
    return InEveryView(world, [count](const bus::Topology& view) { return view.slots_assigned == count; });
  };
  ASSERT_EQ(RunCommand(&world, 0, bus::SetSlotCommand{7, SetSlotKind::kNode, world.id(1), 0, 0}), "OK");
  EXPECT_FALSE(world.RunUntil(20'000, [&] { return !have_assigned(bus::kSlots); }));
  EXPECT_TRUE(world.RunUntil(20'000, [&] { return have_assigned(bus::kSlots - 1); }));
  ASSERT_EQ(RunCommand(&world, 0, bus::DelSlotsCommand{{{8, 8}}}), "OK");
  EXPECT_TRUE(world.RunUntil(200, [&] { return have_assigned(bus::kSlots - 2); }));
  EXPECT_EQ(world.failure(), "");
}

TEST(NewReplicas, AppearInEveryViewAtOnceWithALongNodeTimeout) {
  for (const int shards : {4, 10}) {
    World world(1, WithNodeTimeout(90'000));
    world.AddCluster(3 * shards, 0, 2 * shards);
    world.Run(5000);
    for (int n = shards; n < world.size(); ++n) world.Command(n, bus::ReplicateCommand{world.id(n % shards), false});
    const auto lists_all = [shards](const bus::Topology& view) {
      const auto serves_reads = [](const bus::TopologyNode& node) { return !node.primary && !node.loading; };
      return std::ranges::count_if(view.nodes, serves_reads) == 2 * shards;
    };
    EXPECT_TRUE(world.RunUntil(1000, [&] { return InEveryView(world, lists_all); })) << shards << " shards";
    EXPECT_EQ(world.failure(), "");
  }
}

}  // namespace
}  // namespace skein::sim
