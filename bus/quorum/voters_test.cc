#include "bus/quorum/voters.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

std::vector<EligibleNode> Running(int count) {
  std::vector<EligibleNode> nodes;
  for (int n = 1; n <= count; ++n) nodes.push_back({.id = Id(n), .connected = true});
  return nodes;
}

std::vector<NodeId> Choose(const Configuration& configuration, const std::vector<EligibleNode>& nodes) {
  return ChooseVoters(configuration, nodes);
}

TEST(ChooseVoters, TheirNumberDependsOnTheCluster) {
  for (const auto& [nodes, voters] : {std::pair(1, 1u), {2, 1}, {3, 3}, {4, 3}, {5, 5}, {8, 7}, {40, 11}}) {
    EXPECT_EQ(Choose(FirstConfiguration(0), Running(nodes)).size(), voters) << nodes << " nodes";
  }
  EXPECT_EQ(Choose(FirstConfiguration(0), Running(2)), std::vector{Id(1)});
}

TEST(ChooseVoters, ASmallerSetKeepsTheConnectedVoters) {
  for (int lost = 2; lost <= 4; ++lost) {
    std::vector<EligibleNode> nodes = Running(5);
    nodes[4].suspected = true;
    nodes[lost - 1].connected = false;
    std::vector expected{Id(1), Id(2), Id(3), Id(4)};
    std::erase(expected, Id(lost));
    EXPECT_EQ(Choose(FirstConfiguration(5), nodes), expected);
  }
}

TEST(ChooseVoters, OnlyASuspectedVoterIsReplaced) {
  const Configuration configuration = FirstConfiguration(5);
  std::vector<EligibleNode> nodes = Running(6);
  nodes[1].connected = false;
  EXPECT_EQ(Choose(configuration, nodes), configuration.voters);
  nodes[1].suspected = true;
  EXPECT_EQ(Choose(configuration, nodes), (std::vector{Id(1), Id(3), Id(4), Id(5), Id(6)}));
}

TEST(ChooseVoters, ThreeStayWhenOneOfThreeNodesFails) {
  std::vector<EligibleNode> nodes = Running(3);
  nodes[2].suspected = true;
  EXPECT_EQ(Choose(FirstConfiguration(3), nodes).size(), 3u);
}

TEST(ChooseVoters, OwnersGetTheMajority) {
  for (const int count : {4, 6, 12, 40}) {
    std::vector<EligibleNode> nodes = Running(count);
    for (int n = count / 2; n < count; ++n) nodes[n].owner = true;
    const std::vector<NodeId> voters = Choose(FirstConfiguration(0), nodes);
    EXPECT_EQ(voters[voters.size() / 2], nodes[count / 2].id) << count << " nodes";
  }
}

// The owners have the highest IDs. Node i is in domain i % `domains`.
TEST(ChooseVoters, OwnersWithSeveralReplicasHaveTheMajorityAndNoDomainHasIt) {
  constexpr std::string_view kNames[] = {"a", "b", "c"};
  for (const auto domain : {&Location::zone, &Location::host}) {
    for (const int domains : {1, 3}) {
      for (const int owners : {3, 4, 5, 6, 12, 50}) {
        SCOPED_TRACE(testing::Message() << owners << " owners in " << domains << " domains");
        std::vector<EligibleNode> nodes = Running(4 * owners);
        for (int i = 0; i < 4 * owners; ++i) {
          nodes[i].location.*domain = kNames[i % domains];
          nodes[i].owner = i >= 3 * owners;
        }
        const std::vector<NodeId> voters = Choose(FirstConfiguration(0), nodes);
        const auto have_majority = [&](const auto& counts) {
          const auto votes = [&](const auto& n) { return counts(n) && std::ranges::binary_search(voters, n.id); };
          return 2 * std::ranges::count_if(nodes, votes) > std::ssize(voters);
        };
        EXPECT_EQ(voters.size(), std::min<size_t>(2 * owners - 1, kMaxVoters));
        EXPECT_TRUE(have_majority([](const auto& n) { return n.owner; }));
        for (const std::string_view name : kNames) {
          EXPECT_TRUE(domains == 1 || !have_majority([&](const auto& n) { return n.location.*domain == name; }));
        }
      }
    }
  }
}

TEST(ChooseVoters, OwnersNeverCostTheSurvivalOfAZoneOrHost) {
  constexpr std::string_view kZones[] = {"a", "b", "c"}, kHosts[] = {"1", "2", "3", "4", "5", "6"};
  Random random(1);
  for (int round = 0; round < 500; ++round) {
    std::vector<EligibleNode> nodes = Running(7 + static_cast<int>(random.Below(12)));
    for (size_t i = 0; i < nodes.size(); ++i) {
      const size_t host = i < 3 ? 2 * i : random.Below(1 + random.Below(6));
      nodes[i].location = {kZones[host / 2], kHosts[host]};
    }
    for (int i = 0; i < 4; ++i) nodes[random.Below(nodes.size())].owner = true;
    const std::vector<NodeId> voters = Choose(FirstConfiguration(0), nodes);
    for (const std::string_view zone : kZones) {
      const auto votes_there = [&](const EligibleNode& node) {
        return node.location.zone == zone && std::ranges::binary_search(voters, node.id);
      };
      EXPECT_LT(2 * std::ranges::count_if(nodes, votes_there), std::ssize(voters)) << "round " << round;
    }
  }
}

TEST(ChooseVoters, AWitnessIsPreferred) {
  std::vector<EligibleNode> nodes = Running(4);
  nodes[3].witness = true;
  EXPECT_EQ(Choose(FirstConfiguration(3), nodes), (std::vector{Id(1), Id(2), Id(4)}));
}

TEST(ChooseVoters, OfTwoZonesThatWithMostPrimariesHasTheMajority) {
  std::vector<EligibleNode> nodes = Running(6);
  for (size_t i = 3; i < 6; ++i) {
    nodes[i].location.zone = "b";
    nodes[i].owner = true;
  }
  EXPECT_EQ(Choose(FirstConfiguration(5), nodes), (std::vector{Id(1), Id(2), Id(4), Id(5), Id(6)}));
}

TEST(ChooseVoters, OfThreeHostsInTwoZonesNoneHasTheMajority) {
  std::vector<EligibleNode> nodes = Running(4);
  nodes[0].location = nodes[1].location = {"a", "1"};
  nodes[0].owner = true;
  nodes[2].location = {"b", "2"};
  nodes[3].location = {"b", "3"};
  EXPECT_EQ(Choose(FirstConfiguration(0), nodes), (std::vector{Id(1), Id(3), Id(4)}));
}

TEST(ChooseVoters, AllGroupsAgreeAndNoneOfThreeDomainsHasAMajority) {
  constexpr std::string_view kNames[] = {"a", "b", "c", "d"};
  Random random(1);
  for (int round = 0; round < 200; ++round) {
    const auto domain = round % 2 == 0 ? &Location::zone : &Location::host;
    std::vector<EligibleNode> nodes = Running(3 + static_cast<int>(random.Below(30)));
    // The domains differ in size.
    for (size_t i = 0; i < nodes.size(); ++i)
      nodes[i].location.*domain = kNames[i < 3 ? i : random.Below(1 + random.Below(4))];
    const std::vector<NodeId> voters = Choose(FirstConfiguration(0), nodes);
    for (const std::string_view name : kNames) {
      const auto votes_there = [&](const EligibleNode& node) {
        return node.location.*domain == name && std::ranges::binary_search(voters, node.id);
      };
      EXPECT_LT(2 * std::ranges::count_if(nodes, votes_there), std::ssize(voters)) << "round " << round;
    }
    Configuration other = FirstConfiguration(5);
    other.group = Id(kGroup + 1);
    other.primary = Id(3);
    std::ranges::reverse(nodes);
    EXPECT_EQ(Choose(other, nodes), voters) << "round " << round;
  }
}

TEST(ChooseVoters, SuspicionGivesNoDomainAMajority) {
  constexpr std::string_view kNames[] = {"a", "b", "c", "d"};
  Random random(1);
  for (int round = 0; round < 200; ++round) {
    SCOPED_TRACE(round);
    const auto domain = round % 2 == 0 ? &Location::zone : &Location::host;
    std::vector<EligibleNode> nodes = Running(3 + static_cast<int>(random.Below(30)));
    for (size_t i = 0; i < nodes.size(); ++i)
      nodes[i].location.*domain = kNames[i < 3 ? i : random.Below(1 + random.Below(4))];
    Configuration configuration = FirstConfiguration(0);
    const std::vector<NodeId> healthy = configuration.voters = Choose(configuration, nodes);
    const auto count = [&](const auto& counts) {
      return 2 * std::ranges::count_if(nodes, [&](const auto& n) { return configuration.HasVoter(n.id) && counts(n); });
    };
    // The nodes of a paused domain are suspected one after the other.
    const std::string_view paused = kNames[random.Below(3)];
    for (EligibleNode& node : nodes) {
      if (node.location.*domain != paused) continue;
      node.suspected = true;
      node.connected = random.Below(2) == 0;
      configuration.voters = Choose(configuration, nodes);
      const int64_t voters = std::ssize(configuration.voters);
      for (const std::string_view name : kNames)
        EXPECT_LT(count([&](auto& n) { return n.location.*domain == name; }), voters);
      EXPECT_GT(count([](auto& n) { return !n.suspected; }), voters);
    }
    EXPECT_EQ(Choose(configuration, nodes), configuration.voters);
    for (EligibleNode& node : nodes) node.connected = !(node.suspected = false);
    EXPECT_EQ(Choose(configuration, nodes), healthy);
  }
}

TEST(ChooseVoters, ASuspectedHostKeepsOnlyTheVoteThatTheSpreadNeeds) {
  constexpr std::string_view kHosts[] = {"c", "c", "a", "b", "a", "b"};
  std::vector<EligibleNode> nodes = Running(6);
  for (size_t i = 0; i < 6; ++i) nodes[i].location.host = kHosts[i];
  nodes[0].suspected = nodes[1].suspected = true;
  EXPECT_EQ(Choose(FirstConfiguration(5), nodes), (std::vector{Id(1), Id(3), Id(4), Id(5), Id(6)}));
}

}  // namespace
}  // namespace skein::bus::quorum
