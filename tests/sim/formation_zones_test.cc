// Clusters that form themselves over several availability zones, with some nodes that take no part, some of the release
// before, and proposers that go as soon as they have decided.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "tests/sanitized.h"
#include "tests/sim/formed.h"

namespace skein::sim {
namespace {

// How the primaries and replicas stand that a node knows.
struct Standing {
  std::map<std::string, int> primaries;  // by zone
  int confined = 0;                      // shards without a replica outside the zone of their primary
};

Standing StandingOf(const World& world) {
  Standing standing;
  const bus::TopologyPtr t = world.topology(0);
  for (size_t i = 0; i < t->nodes.size(); ++i) {
    if (t->nodes[i].slot_count == 0) continue;
    ++standing.primaries[t->nodes[i].zone()];
    standing.confined += std::ranges::none_of(t->nodes, [&](const bus::TopologyNode& node) {
      return node.primary_index == i && !node.fail && node.zone() != t->nodes[i].zone();
    });
  }
  return standing;
}

// Each other shard needs a node outside the largest zone.
int64_t MustBeConfined(const std::vector<std::string>& zones, int64_t primaries, uint32_t replicas) {
  if (replicas == 0) return primaries;
  int64_t largest = 0;
  for (const std::string& zone : zones) largest = std::max<int64_t>(largest, std::ranges::count(zones, zone));
  return std::max<int64_t>(0, primaries - (std::ssize(zones) - largest));
}

TEST(FormationZones, OnePrimaryAZoneAndItsReplicaElsewhere) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    World world(seed, FormOptions(3, 1));
    world.configure = [](int n, bus::EngineOptions* options) {
      options->availability_zone = std::string(1, static_cast<char>('a' + n % 3));
    };
    for (int i = 0; i < 6; ++i) world.AddNode();
    ASSERT_TRUE(world.RunUntil(10000, [&] { return NotFormed(world, 3, 1).empty(); })) << NotFormed(world, 3, 1);
    const Standing standing = StandingOf(world);
    EXPECT_EQ(standing.primaries, (std::map<std::string, int>{{"a", 1}, {"b", 1}, {"c", 1}})) << "seed " << seed;
    EXPECT_EQ(standing.confined, 0) << "seed " << seed;
  }
}

TEST(FormationZones, ANodeThatTakesNoPartIsNotWaitedFor) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {  // in some of them it has the least id
    World world(seed, FormOptions(2, 1));
    world.configure = [](int n, bus::EngineOptions* options) {
      if (n == 0) options->form_primaries = 0;
    };
    for (int i = 0; i < 5; ++i) world.AddNode();
    ASSERT_TRUE(world.RunUntil(10000, [&] { return NotFormed(world, 2, 1).empty(); }))
        << "seed " << seed << ": " << NotFormed(world, 2, 1);
    world.Run(5000);
    EXPECT_EQ(world.topology(0)->me().primary_index, bus::kNobody);
  }
}

// The proposer has decided, and nobody has heard of it; the others are enough for a cluster. `crash`: it dies and comes
// back, else it is cut off.
void LoseTheProposer(uint64_t seed, bool crash) {
  World world(seed, FormOptions(2, 1, 1000));
  world.write_rate = 100;
  int proposer = -1;
  world.on_note = [&](int n, const bus::NoteEffect& note) {
    if (proposer >= 0 || note.text.find("nodes has formed") == std::string::npos) return;
    proposer = n;
    for (int other = 0; other < 5; ++other) {
      if (other == n) continue;
      world.Cut(n, other);
      world.Cut(other, n);
    }
  };
  for (int i = 0; i < 5; ++i) world.AddNode();
  ASSERT_TRUE(world.RunUntil(10000, [&] { return proposer >= 0; }));
  world.Run(20);  // until that is on its disk
  if (crash) world.Crash(proposer);
  const int other = proposer == 0 ? 1 : 0;
  ASSERT_TRUE(world.RunUntil(60000, [&] { return world.topology(other)->ok; })) << world.Trace();
  world.Heal();
  if (crash) world.Restart(proposer);
  EXPECT_TRUE(world.RunUntil(60000, [&] { return NotFormed(world, 2, 1).empty(); }))
      << "seed " << seed << ": " << NotFormed(world, 2, 1) << "\n"
      << world.Trace();
  EXPECT_EQ(world.failure(), "");
}

// Its record is all that the others hear before it goes for good: they know the plan that they have agreed to.
TEST(FormationZones, APlanIsCarriedOutWithoutItsProposer) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    World world(seed, FormOptions(3, 0, 1000));
    int proposer = -1;
    world.on_note = [&](int n, const bus::NoteEffect& note) {
      if (proposer < 0 && note.text.find("nodes has formed") != std::string::npos) proposer = n;
    };
    for (int i = 0; i < 3; ++i) world.AddNode();
    ASSERT_TRUE(world.RunUntil(10000, [&] { return proposer >= 0; }));
    const int other = proposer == 0 ? 1 : 0;
    ASSERT_TRUE(world.RunUntil(1000, [&] { return world.topology(other)->slots_assigned > 0; }));
    world.Crash(proposer);
    EXPECT_TRUE(world.RunUntil(10000, [&] { return world.topology(other)->slots_assigned == bus::kSlots; }))
        << "seed " << seed << "\n"
        << world.Trace();
  }
}

TEST(FormationZones, AProposerThatWasCutOffJoinsTheOthers) {
  for (uint64_t seed = 1; seed <= 20 && !HasFailure(); ++seed) LoseTheProposer(seed, false);
}

TEST(FormationZones, AProposerThatDiedJoinsTheOthers) {
  for (uint64_t seed = 1; seed <= 20 && !HasFailure(); ++seed) LoseTheProposer(seed, true);
}

// Zones of unequal size, nodes that start within seconds; in some lives nodes that take no part,
// or crash and come back, some without their disk.
void Life(uint64_t seed) {
  bus::Random random(bus::Mix(seed ^ 0x7a6f6e65));
  const auto below = [&random](int64_t n) { return static_cast<int64_t>(random.Below(static_cast<uint64_t>(n))); };
  const auto primaries = static_cast<uint32_t>(1 + below(5)), replicas = static_cast<uint32_t>(below(3));
  const int wanted = static_cast<int>(primaries * (1 + replicas));
  const bool idle = below(4) == 0, crashes = below(3) == 0;
  const int nodes = wanted + (idle ? 1 : 0);
  std::vector<std::string> zones;
  zones.reserve(static_cast<size_t>(nodes));
  const int64_t count = 1 + below(4);
  for (int n = 0; n < nodes; ++n) zones.emplace_back(1, static_cast<char>('a' + below(1 + below(count))));

  World world(seed, FormOptions(primaries, replicas, below(2) == 0 ? 1000 : 5000));
  world.write_rate = 100;
  world.faults.delay_max = below(3) == 0 ? 100 : 3;
  world.faults.loss = below(3) == 0 ? 50 : 0;
  world.configure = [&](int n, bus::EngineOptions* options) {
    options->availability_zone = zones[static_cast<size_t>(n)];
    if (idle && n == nodes - 1) options->form_primaries = 0;
  };
  for (int n = 0; n < nodes; ++n) {
    world.AddNode();
    world.Run(below(4) == 0 ? below(2000) : below(50));
  }
  std::vector<std::string> gone;
  for (int64_t left = crashes ? 1 + below(3) : 0; left > 0; --left) {
    world.Run(below(3000));
    const int n = static_cast<int>(below(nodes));
    const bus::TopologyPtr known = world.topology(n);
    const bool lose_disk = known != nullptr && known->me().slot_count == 0 && below(2) == 0;
    if (lose_disk) gone.push_back(world.id(n));
    world.Restart(n, below(2) == 0, lose_disk);
  }
  world.Run(below(3000));
  world.faults = Faults();
  if (!gone.empty()) world.Run(10000);
  for (const std::string& id : gone) {
    for (int n = 0; n < nodes; ++n) world.Command(n, bus::ForgetCommand{id});
  }
  const std::string what = "seed " + std::to_string(seed) + ", " + std::to_string(primaries) + " primaries with " +
                           std::to_string(replicas) + " replicas" + (idle ? ", an idle node" : "") +
                           (crashes ? ", crashes: " : ": ");
  ASSERT_TRUE(world.RunUntil(120000, [&] { return NotFormed(world, primaries, replicas).empty(); }))
      << what << NotFormed(world, primaries, replicas) << "\n"
      << world.Trace();
  world.Run(5000);
  ASSERT_EQ(world.failure(), "") << what << world.Trace();
  ASSERT_EQ(NotFormed(world, primaries, replicas), "") << what;
  if (idle) zones.pop_back();
  if (!crashes) {
    ASSERT_EQ(StandingOf(world).confined, MustBeConfined(zones, primaries, replicas)) << what << world.Trace();
  }
}

TEST(FormationZones, WhateverHappensMeanwhile) {
  const uint64_t count = kSanitized ? 20 : 400;
  for (uint64_t seed = 1; seed <= count && !HasFatalFailure(); ++seed) Life(seed);
}

}  // namespace
}  // namespace skein::sim
