#include "bus/restarts/restart_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "bus/diagnosis/diagnosis_testing.h"

namespace skein::bus {
namespace {

class RestartPlan : public Diagnosis {
 protected:
  using Numbers = std::set<size_t>;

  // The IDs are valid, and sort as the indexes do.
  static std::string FullId(size_t node) { return std::string(35, 'a') + std::to_string(10000 + node); }
  static size_t IndexOf(const std::string& id) { return std::stoul(id.substr(36)); }

  void Build(NodeIndex primaries, NodeIndex copies, bool governed, uint32_t zones = 1) {
    const auto total = static_cast<NodeIndex>(primaries * copies);
    governed ? MakeGoverned(primaries, total, std::min<NodeIndex>(11, (total - 1) | 1)) : Make(primaries, total);
    for (uint32_t i = 0; i < total; ++i) {
      const std::string zone = std::to_string((i % primaries + i / primaries) % zones);
      topology_.nodes[i].SetIdentity({FullId(i), Id(i % primaries), "h", "", zone});
    }
  }
  Numbers InZone(const std::string& zone = "") const {
    Numbers nodes;
    for (size_t i = 0; i < topology_.nodes.size(); ++i) {
      if (zone.empty() || topology_.nodes[i].zone() == zone) nodes.insert(i);
    }
    return nodes;
  }

  // Also checks the plan against CLUSTER CAN-STOP.
  Numbers Plan(const Numbers& pending, size_t limit = SIZE_MAX) const {
    std::vector<const proto::NodeStatus*> accounts(accounts_.size());
    for (size_t i = 0; i < accounts_.size(); ++i) accounts[i] = &accounts_[i];
    Lines ids;
    for (const size_t node : pending) ids.push_back(FullId(node));
    ids = PlanRestart(topology_, accounts, ids, limit);
    if (ids.empty()) return {};
    const StopVerdict verdict = CanStop(topology_, accounts, ids).value();
    EXPECT_EQ(verdict.nodes.size(), ids.size());
    EXPECT_TRUE(verdict.reasons.empty()) << verdict.reasons.front().text;
    Numbers round;
    for (const std::string& id : ids) round.insert(IndexOf(id));
    return round;
  }

  // Returns the number of rounds. A primary that restarts hands its slots to the next copy.
  int RestartAll(Numbers pending, size_t primaries) {
    int rounds = 0;
    for (Numbers round; !pending.empty() && !(round = Plan(pending)).empty(); ++rounds) {
      Numbers shards;
      for (const size_t node : round) {
        EXPECT_EQ(pending.erase(node), 1u);
        EXPECT_TRUE(shards.insert(node % primaries).second);
        if (!topology_.nodes[node].primary) continue;
        const auto heir = static_cast<NodeIndex>((node + primaries) % topology_.nodes.size());
        EXPECT_FALSE(pending.contains(heir));
        std::swap(topology_.nodes[node].slot_count, topology_.nodes[heir].slot_count);
        for (size_t copy = node % primaries; copy < topology_.nodes.size(); copy += primaries) {
          topology_.nodes[copy].primary = copy == heir;
          topology_.nodes[copy].primary_index = copy == heir ? kNobody : heir;
        }
        if (!topology_.quorum.groups.empty()) topology_.quorum.groups[node % primaries].primary = heir;
      }
    }
    EXPECT_TRUE(pending.empty());
    return rounds;
  }
};

TEST_F(RestartPlan, TheNumberOfRoundsDoesNotGrowWithTheCluster) {
  for (const bool governed : {false, true}) {
    for (const NodeIndex copies : {2, 3}) {
      for (const int nodes : {18, 100, 2000}) {
        SCOPED_TRACE(testing::Message() << nodes << " nodes, " << copies << " copies, quorum " << governed);
        const auto primaries = static_cast<NodeIndex>(nodes / copies);
        Build(primaries, copies, governed, 3);
        EXPECT_LE(RestartAll(InZone(), primaries), copies + 2 + governed);
      }
    }
  }
}

TEST_F(RestartPlan, AZoneTakesOneRoundForEachThirdOfThePrimaries) {
  for (const NodeIndex primaries : {6, 666}) {
    Build(primaries, 3, /*governed=*/false, 3);
    // Here, each zone hands all its primaries to the next.
    for (int zone = 0; zone < 3; ++zone) EXPECT_EQ(RestartAll(InZone(std::to_string(zone)), primaries), zone + 1);
  }
}

TEST_F(RestartPlan, KeepsTheLimitAndAMajorityOfAllNodes) {
  Build(5, 2, /*governed=*/false);
  EXPECT_EQ(Plan(InZone()), (Numbers{5, 6, 7, 8}));
  EXPECT_EQ(Plan(InZone(), 2), (Numbers{5, 6}));
  EXPECT_EQ(Plan({0, 1, 2, 3, 4, 99}), (Numbers{0, 1}));
  Lose({8, 9});
  EXPECT_EQ(Plan(InZone()), (Numbers{5, 6}));
}

TEST_F(RestartPlan, LeavesOutTheCopiesThatAShardNeeds) {
  Build(9, 2, /*governed=*/false);
  Lose({9});
  accounts_[10].set_not_ready("loading");
  topology_.nodes[11].no_failover = true;
  Set(3, "min-replicas-to-write", "1");
  EXPECT_EQ(Plan({0, 1, 2, 12, 4}), (Numbers{4}));
  EXPECT_EQ(Plan({9, 10}), Numbers());
  Lose({8});
  EXPECT_EQ(Plan({4}), Numbers());
}

TEST_F(RestartPlan, KeepsAMajorityOfThePresentAndOfTheUpcomingVoters) {
  Build(30, 2, /*governed=*/true);
  for (ShardConfiguration& shard : topology_.quorum.groups) shard.voters = {50, 51, 52, 53, 54};
  EXPECT_EQ(Plan({50, 51, 52, 55}), (Numbers{50, 51, 55}));
  EXPECT_EQ(Plan({0, 1, 2, 3, 4, 5, 6, 11}), (Numbers{0, 1, 2, 3, 4, 11}));
  accounts_[54].set_state_file_error("full");
  EXPECT_EQ(Plan({50, 51, 52, 55}), (Numbers{50, 55}));
}

}  // namespace
}  // namespace skein::bus
