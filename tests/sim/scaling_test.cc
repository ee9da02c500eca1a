// What the engine does of growing and shrinking: new groups, the marks of a drain, and the places of replicas.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "tests/sim/formed.h"

namespace skein::sim {
namespace {

using bus::GroupStage;
using bus::MarkCommand;

bool Form(World& world, uint32_t primaries, uint32_t replicas) {
  for (uint32_t i = 0; i < primaries * (1 + replicas); ++i) world.AddNode();
  return world.RunUntil(20000, [&] { return NotFormed(world, primaries, replicas).empty(); });
}

int AnOwner(const World& world) {
  int n = 0;
  while (!world.Owns(n)) ++n;
  return n;
}

int ReplicaOf(const World& world, int primary) {
  const bus::TopologyPtr seen = world.topology(primary);
  for (const bus::TopologyNode& node : seen->nodes) {
    if (node.primary_index == 0) return world.Find(node.id());
  }
  return -1;
}

TEST(Scaling, NewNodesFormTheMissingGroupsAcrossZonesOrHosts) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    World world(seed, FormOptions(3, 1));
    world.faults.delay_max = 40;
    const bool by_zone = seed % 2 == 0;
    const auto domain = [&](const bus::TopologyNode& node) { return by_zone ? node.zone() : node.identity->machine; };
    world.configure = [&](int n, bus::EngineOptions* options) {
      (by_zone ? options->availability_zone : options->machine) = std::string(1, static_cast<char>('a' + n % 3));
      if (n >= 6) options->form_primaries = 6;
    };
    ASSERT_TRUE(Form(world, 3, 1));
    for (int i = 0; i < 6; ++i) {
      world.Command(world.AddNode(), bus::ScaleCommand{6, 1, true});
      world.Run(static_cast<int64_t>(world.random().Below(seed * 100)));
    }
    world.Run(15000);
    ASSERT_EQ(world.failure(), "");
    std::map<std::string, int> filling;
    const bus::TopologyPtr seen = world.topology(0);
    for (const bus::TopologyNode& node : seen->nodes) {
      if (node.stage == GroupStage::kFilling) ++filling[domain(node)];
      if (node.primary) continue;
      EXPECT_NE(domain(node), domain(seen->nodes[node.primary_index]));
    }
    EXPECT_EQ(filling, (std::map<std::string, int>{{"a", 1}, {"b", 1}, {"c", 1}}));
  }
}

TEST(Scaling, ASpareNodeStartsNoGroup) {
  World world(1, FormOptions(3, 0));
  ASSERT_TRUE(Form(world, 3, 0));
  const int spare = world.AddNode();
  for (const uint32_t primaries : {3, 4, 3}) {
    world.Command(spare, bus::ScaleCommand{primaries, 0, true});
    world.Run(8000);
    EXPECT_EQ(world.topology(spare)->me().stage, primaries == 4 ? GroupStage::kFilling : GroupStage::kNone);
  }
}

TEST(Scaling, TheStageStaysWithTheGroupAndLeavingWithTheNode) {
  World world(1, FormOptions(3, 1));
  ASSERT_TRUE(Form(world, 3, 1));
  const int primary = AnOwner(world), replica = ReplicaOf(world, primary);
  world.Command(primary, MarkCommand::kDrainSlots);
  world.Command(primary, MarkCommand::kDrainNode);
  world.Run(3000);
  world.Crash(primary);
  ASSERT_TRUE(world.RunUntil(20000, [&] { return world.Owns(replica); }));
  world.Restart(primary);
  world.Run(5000);
  EXPECT_EQ(world.topology(replica)->me().stage, GroupStage::kDraining);
  EXPECT_FALSE(world.topology(replica)->me().leaving);
  EXPECT_EQ(world.topology(primary)->me().stage, GroupStage::kNone);
  EXPECT_TRUE(world.topology(primary)->me().leaving);
}

TEST(Scaling, ASpareNodeTakesThePlaceOfOneThatLeaves) {
  for (const uint32_t replicas : {0, 1}) {
    World world(1, FormOptions(3, replicas));
    ASSERT_TRUE(Form(world, 3, replicas));
    const int primary = AnOwner(world), spare = world.AddNode();
    world.Run(5000);
    ASSERT_TRUE(world.topology(spare)->me().primary);
    world.Command(replicas == 0 ? primary : ReplicaOf(world, primary), MarkCommand::kDrainNode);
    EXPECT_TRUE(world.RunUntil(10000, [&] { return world.Follows(spare, primary); }));
  }
}

}  // namespace
}  // namespace skein::sim
