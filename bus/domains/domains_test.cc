// The choices are compared with the best ones, which are found by trying all.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bus/domains/failovers.h"
#include "bus/domains/primaries.h"
#include "bus/domains/replicas.h"

namespace skein::bus {
namespace {

using Indexes = std::vector<size_t>;
using Locations = std::vector<Location>;
using Shards = std::vector<Locations>;  // each begins with its primary

std::string_view Letter(size_t index) { return std::string_view("abcdefgh").substr(index, 1); }

// One node for each letter, which is its domain at `level`.
Locations At(const DomainLevel& level, std::string_view letters) {
  Locations nodes(letters.size());
  for (size_t i = 0; i < letters.size(); ++i) nodes[i].*level.domain = letters.substr(i, 1);
  return nodes;
}

// On up to six hosts of unequal size, in up to four zones.
Locations RandomLocations(size_t count, std::mt19937* random) {
  const size_t hosts = 2 + (*random)() % 5, zones = 1 + (*random)() % 4;
  Locations machines, nodes;
  for (size_t i = 0; i < hosts; ++i) machines.push_back({Letter((*random)() % zones), Letter(i)});
  while (nodes.size() < count) nodes.push_back(machines[(*random)() % hosts]);
  return nodes;
}

std::string Describe(const Shards& shards) {
  std::string text;
  for (const Locations& shard : shards) {
    for (const Location& copy : shard) text.append(copy.zone).append(".").append(copy.host).append(" ");
    text += "| ";
  }
  return text;
}

std::vector<Applicant> Applicants(const Locations& nodes) {
  std::vector<Applicant> applicants;
  for (const Location& node : nodes) applicants.push_back({node});
  return applicants;
}

Shards Form(const Locations& nodes, size_t primaries, size_t replicas) {
  const Indexes chosen = ChooseSpread(nodes, primaries);
  std::vector<ReplicaGroup> groups;
  Locations rest;
  Shards shards;
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (std::ranges::count(chosen, i) == 0) {
      rest.push_back(nodes[i]);
    } else {
      groups.push_back({shards.emplace_back(1, nodes[i]), replicas});
    }
  }
  const Indexes plan = ChooseGroups(Applicants(rest), groups);
  for (size_t i = 0; i < rest.size(); ++i) {
    if (plan[i] != kNoGroup) shards[plan[i]].push_back(rest[i]);
  }
  return shards;
}

// Whether every shard keeps a copy, and three or more primaries their majority, without any one domain.
bool Survives(const Shards& shards, const DomainLevel& level) {
  return std::ranges::all_of(shards, [&](const Locations& shard) {
    const auto inside = [&](const Location& node) { return node.*level.domain == shard[0].*level.domain; };
    const auto votes = std::ranges::count_if(shards, [&](const Locations& other) { return inside(other[0]); });
    return !std::ranges::all_of(shard, inside) && (shards.size() < 3 || 2 * votes < std::ssize(shards));
  });
}

bool CanSurvive(Locations nodes, size_t primaries, size_t replicas, const DomainLevel& level) {
  std::ranges::sort(nodes, {}, level.domain);
  Shards shards(primaries, Locations(1 + replicas));
  do {
    for (size_t i = 0; i < primaries * (1 + replicas); ++i) shards[i % primaries][i / primaries] = nodes[i];
    if (Survives(shards, level)) return true;
  } while (std::ranges::next_permutation(nodes, {}, level.domain).found);
  return false;
}

TEST(Domains, OfEqualNodesTheFirstIsChosen) {
  EXPECT_EQ(ChooseSpread(Locations(6), 3), (Indexes{0, 1, 2}));
  const std::vector<ReplicaGroup> groups(3, {Locations(1), 2});
  EXPECT_EQ(ChooseGroups(std::vector<Applicant>(7), groups), (Indexes{0, 1, 2, 0, 1, 2, kNoGroup}));
}

TEST(Domains, PrimariesAreSpread) {
  for (const DomainLevel& level : {kZoneLevel, kHostLevel}) {
    EXPECT_EQ(ChooseSpread(At(level, "aabbcc"), 3), (Indexes{0, 2, 4}));
    EXPECT_EQ(ChooseSpread(At(level, "aaaaaabbc"), 3), (Indexes{0, 6, 8}));
  }
  // Two primaries in each zone would put half of the votes on host 1.
  const Locations nodes = {{"a", "1"}, {"a", "1"}, {"b", "2"}, {"b", "3"}, {"b", "4"}};
  EXPECT_EQ(ChooseSpread(nodes, 4), (Indexes{0, 2, 3, 4}));
}

TEST(Domains, ASpareGoesWhereItIsNeededMostAndThenElsewhere) {
  for (const DomainLevel& level : {kZoneLevel, kHostLevel}) {
    const auto choose = [&](std::string_view spares, const std::vector<std::string_view>& shards, size_t replicas) {
      std::vector<ReplicaGroup> groups;
      groups.reserve(shards.size());
      for (const std::string_view shard : shards) groups.push_back({At(level, shard), replicas});
      return ChooseGroups(Applicants(At(level, spares)), groups);
    };
    EXPECT_EQ(choose("a", {"a", "b", "ca"}, 1), Indexes{1});
    EXPECT_EQ(choose("a", {"a", "bc"}, 2), Indexes{0}) << "a replica nearby is better than none";
    EXPECT_EQ(choose("c", {"ab", "bb"}, 2), Indexes{1});
    EXPECT_EQ(choose("ab", {"a"}, 1), (Indexes{kNoGroup, 0}));
    EXPECT_EQ(choose("abc", {"ab", "b"}, 1), (Indexes{kNoGroup, kNoGroup, 1})) << "it can be the third voter";
  }
}

TEST(Domains, NoCopiesShareADomainIfThereAreEnoughOfEqualSize) {
  std::mt19937 random(1);
  for (int round = 0; round < 200; ++round) {
    const size_t primaries = 1 + random() % 12, replicas = 1 + random() % 3, zones = 1 + replicas + random() % 2;
    Locations nodes;
    for (size_t i = 0; i < primaries * (1 + replicas); ++i) nodes.push_back({Letter(i % zones)});
    std::ranges::shuffle(nodes, random);
    const Shards shards = Form(nodes, primaries, replicas);
    for (const Locations& shard : shards) {
      for (const Location& copy : shard) ASSERT_EQ(Neighbors::Of(copy, shard).zone, 1u) << Describe(shards);
    }
  }
}

TEST(Domains, ASafePlacementIsFoundIfThereIsOne) {
  std::mt19937 random(1);
  for (int round = 0; round < 1000; ++round) {
    const size_t primaries = 1 + random() % 5, replicas = 1 + random() % 2;
    const Locations nodes = RandomLocations(primaries * (1 + replicas) + random() % 2, &random);
    if (nodes.size() > 10) continue;
    const Shards shards = Form(nodes, primaries, replicas);
    for (const Locations& shard : shards) ASSERT_EQ(shard.size(), 1 + replicas);
    for (const DomainLevel& level : {kZoneLevel, kHostLevel}) {
      ASSERT_TRUE(Survives(shards, level) || !CanSurvive(nodes, primaries, replicas, level))
          << level.name << ": " << Describe(shards);
    }
  }
}

TEST(Domains, ThePlanDoesNotChangeWhileItIsCarriedOut) {
  std::mt19937 random(1);
  for (int round = 0; round < 50; ++round) {
    std::vector<ReplicaGroup> groups;
    for (const Location& primary : RandomLocations(6, &random)) groups.push_back({{primary}, 2});
    std::vector<Applicant> applicants = Applicants(RandomLocations(10 + random() % 5, &random));
    const Indexes plan = ChooseGroups(applicants, groups);
    for (int step = 0; step < 10; ++step) {
      const size_t next = random() % applicants.size();
      applicants[next].group = plan[next];
      ASSERT_EQ(ChooseGroups(applicants, groups), plan);
    }
  }
}

Topology TopologyOf(const Shards& shards) {
  Topology topology{};
  for (const Locations& shard : shards) {
    const auto primary = static_cast<NodeIndex>(topology.nodes.size());
    for (const Location& copy : shard) {
      const size_t index = topology.nodes.size();
      TopologyNode& node = topology.nodes.emplace_back();
      node.SetIdentity(
          {.id = std::to_string(100 + index), .zone = std::string(copy.zone), .machine = std::string(copy.host)});
      node.primary_index = index == primary ? kNobody : primary;
      node.slot_count = index == primary ? 1 : 0;
    }
  }
  return topology;
}

std::vector<NodeIndex> Plan(const Topology& topology) {
  return PlanFailovers(topology, [&](NodeIndex node) { return !topology.nodes[node].loading; });
}

// Primaries beyond a safe share of a zone, and of a host; then pairs of primaries in one zone, and on one host of the
// only zone.
std::array<size_t, 4> Crowding(const Shards& shards) {
  std::array<size_t, 4> sum = {};
  Locations before, all;
  for (const Locations& shard : shards) all.insert(all.end(), shard.begin(), shard.end());
  const bool one_zone = Neighbors::Of(all[0], all).zone == all.size();
  for (const Locations& shard : shards) {
    const Neighbors near = Neighbors::Of(shard[0], before);
    sum = {sum[0] + (2 * (near.zone + 1) >= shards.size()), sum[1] + (2 * (near.host + 1) >= shards.size()),
           sum[2] + near.zone, sum[3] + (one_zone ? near.host : 0)};
    before.push_back(shard[0]);
  }
  return sum;
}

// The least crowding, and the fewest failovers that reach it.
std::pair<std::array<size_t, 4>, size_t> BestSpread(Shards shards, size_t first = 0) {
  if (first == shards.size()) return {Crowding(shards), 0};
  auto best = BestSpread(shards, first + 1);
  for (size_t i = 1; i < shards[first].size(); ++i) {
    std::swap(shards[first][0], shards[first][i]);
    const auto [crowding, failovers] = BestSpread(shards, first + 1);
    best = std::min(best, std::pair(crowding, failovers + 1));
  }
  return best;
}

TEST(PlannedFailovers, AreTheFewestThatGiveTheBestSpread) {
  std::mt19937 random(1);
  for (int round = 0; round < 1000; ++round) {
    const size_t size = 2 + random() % 2;
    Shards shards(1 + random() % 5);
    const Locations nodes = RandomLocations(size * shards.size(), &random);
    for (size_t i = 0; i < nodes.size(); ++i) shards[i / size].push_back(nodes[i]);
    SCOPED_TRACE(Describe(shards));
    const auto [least, failovers] = BestSpread(shards);
    for (size_t left = failovers; left > 0; --left) {
      const std::vector<NodeIndex> plan = Plan(TopologyOf(shards));
      ASSERT_EQ(plan.size(), left);
      const std::array<size_t, 4> before = Crowding(shards);
      std::swap(shards[plan[0] / size][0], shards[plan[0] / size][plan[0] % size]);
      // What could be lost before can still be lost.
      for (const size_t level : {0u, 1u}) ASSERT_TRUE(before[level] != 0 || Crowding(shards)[level] == 0) << level;
    }
    EXPECT_EQ(Crowding(shards), least);
    EXPECT_TRUE(Plan(TopologyOf(shards)).empty());
  }
}

TEST(PlannedFailovers, GoThroughAThirdDomain) {
  for (const DomainLevel& level : {kZoneLevel, kHostLevel}) {
    EXPECT_EQ(Plan(TopologyOf({At(level, "ab"), At(level, "ab"), At(level, "bc")})), (std::vector<NodeIndex>{5, 1}));
  }
}

TEST(PlannedFailovers, PassOverReplicasThatCannotTakeOver) {
  Topology topology = TopologyOf(Shards(3, At(kHostLevel, "ab")));
  topology.nodes[1].no_failover = true;
  EXPECT_EQ(Plan(topology), std::vector<NodeIndex>{3});
  topology.nodes[3].loading = true;
  EXPECT_EQ(Plan(topology), std::vector<NodeIndex>{5});
}

}  // namespace
}  // namespace skein::bus
