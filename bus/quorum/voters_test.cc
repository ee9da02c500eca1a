#include "bus/quorum/voters.h"

#include <gtest/gtest.h>

#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

std::vector<EligibleNode> Running(int count) {
  std::vector<EligibleNode> nodes;
  for (int n = 1; n <= count; ++n) nodes.push_back({Id(n), "", /*connected=*/true, /*suspected=*/false});
  return nodes;
}

TEST(ChooseVoters, TheirNumberDependsOnTheCluster) {
  for (const auto& [nodes, voters] : {std::pair(1, 1u), {2, 1}, {3, 3}, {4, 3}, {5, 5}, {9, 5}}) {
    EXPECT_EQ(ChooseVoters(FirstConfiguration(0), Running(nodes)).size(), voters) << nodes << " nodes";
  }
  EXPECT_EQ(ChooseVoters(FirstConfiguration(0), Running(2)), std::vector{Id(1)});
}

TEST(ChooseVoters, ASmallerSetKeepsTheConnectedVoters) {
  for (int lost = 2; lost <= 4; ++lost) {
    std::vector<EligibleNode> nodes = Running(5);
    nodes[4].suspected = true;
    nodes[lost - 1].connected = false;
    std::vector expected{Id(1), Id(2), Id(3), Id(4)};
    std::erase(expected, Id(lost));
    EXPECT_EQ(ChooseVoters(FirstConfiguration(5), nodes), expected);
  }
}

TEST(ChooseVoters, OnlyASuspectedVoterIsReplaced) {
  const Configuration configuration = FirstConfiguration(5);
  std::vector<EligibleNode> nodes = Running(6);
  nodes[1].connected = false;
  EXPECT_EQ(ChooseVoters(configuration, nodes), configuration.voters);
  nodes[1].suspected = true;
  EXPECT_EQ(ChooseVoters(configuration, nodes), (std::vector{Id(1), Id(3), Id(4), Id(5), Id(6)}));
}

TEST(ChooseVoters, ThreeStayWhenOneOfThreeNodesFails) {
  std::vector<EligibleNode> nodes = Running(3);
  nodes[2].suspected = true;
  EXPECT_EQ(ChooseVoters(FirstConfiguration(3), nodes).size(), 3u);
}

TEST(ChooseVoters, NoZoneOfThreeHasAMajority) {
  std::vector<EligibleNode> nodes = Running(9);
  for (size_t i = 0; i < nodes.size(); ++i) nodes[i].zone = i < 5 ? "a" : i < 7 ? "b" : "c";
  const std::vector<NodeId> voters = ChooseVoters(FirstConfiguration(5), nodes);
  ASSERT_EQ(voters.size(), 5u);
  EXPECT_GT(voters[2], Id(5));
}

}  // namespace
}  // namespace skein::bus::quorum
