// Nodes that return with their name and an empty disk: their places, their predecessors, and lost shards.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/formed.h"
#include "tests/sim/quorum_cluster.h"

namespace skein::sim {
namespace {

using testing::IsSubstring;

// Node n is named "pod-n", unless `names` says otherwise.
class Pods {
 public:
  static constexpr int64_t kTimeoutMs = 5000;

  Pods(uint64_t seed, uint32_t primaries, uint32_t replicas)
      : world(seed, FormOptions(primaries, replicas, kTimeoutMs)), primaries_(primaries), replicas_(replicas) {
    world.write_rate = 10;
    world.configure = [this](int n, bus::EngineOptions* options) {
      options->name = names.contains(n) ? names[n] : absl::StrCat("pod-", n);
    };
  }

  bool Form(bool replace_lost_shards) {
    automatic_ = replace_lost_shards;
    for (uint32_t i = 0; i < primaries_ * (1 + replicas_); ++i) Configure(world.AddNode());
    const bool formed = Heals();
    world.Run(2 * kTimeoutMs);
    return formed;
  }
  // To its full size, without any node that is gone.
  bool Heals() {
    return world.RunUntil(12 * kTimeoutMs, [&] { return Wrong().empty(); });
  }
  std::string Wrong() const { return world.failure() + NotFormed(world, primaries_, replicas_); }
  void Replace(int n) {
    world.Restart(n, /*new_ip=*/true, /*lose_disk=*/true);
    Configure(n);
  }
  // A further node with the name of `n`.
  int AddNamesake(int n) {
    names[world.size()] = absl::StrCat("pod-", n);
    const int namesake = world.AddNode();
    Configure(namesake);
    return namesake;
  }
  // Each with its primary first.
  std::vector<std::vector<int>> Shards() const {
    std::vector<std::vector<int>> shards;
    for (int primary = 0; primary < world.size(); ++primary) {
      if (!world.Owns(primary)) continue;
      shards.push_back({primary});
      for (int n = 0; n < world.size(); ++n) {
        if (world.up(n) && world.Follows(n, primary)) shards.back().push_back(n);
      }
    }
    return shards;
  }
  bool Knows(int n, const std::string& id) const {
    return std::ranges::count(world.topology(n)->nodes, id, &bus::TopologyNode::id) != 0;
  }
  void Isolate(const std::vector<int>& side) {
    for (const int inside : side) {
      for (int n = 0; n < world.size(); ++n) {
        if (std::ranges::count(side, n) == 0) world.Cut(n, inside), world.Cut(inside, n);
      }
    }
  }
  bus::OperatorReply ReplaceLostShards(int n) {
    const ReplyPtr reply = world.Command(n, bus::ReplaceLostShardsCommand{});
    EXPECT_TRUE(world.RunUntil(2 * kTimeoutMs, [&] { return reply->done; }));
    return reply->reply;
  }

  World world;
  std::map<int, std::string> names;

 private:
  void Configure(int n) { world.Command(n, bus::ScaleCommand{primaries_, replicas_, false, automatic_}); }

  const uint32_t primaries_, replicas_;
  bool automatic_ = false;
};

struct Size {
  uint32_t primaries, replicas;
};

TEST(Replacement, TakesThePlaceOfAReplicaWithoutWaitingForTheNodeTimeout) {
  for (const Size size : {Size{1, 1}, {1, 2}, {2, 1}, {3, 1}, {3, 2}}) {
    for (uint64_t seed = 1; seed <= 5; ++seed) {
      SCOPED_TRACE(absl::StrCat(size.primaries, "x", size.replicas, " seed ", seed));
      Pods pods(seed, size.primaries, size.replicas);
      ASSERT_TRUE(pods.Form(false)) << pods.Wrong();
      const std::vector<int> shard = pods.Shards()[0];
      pods.Replace(shard[1]);
      EXPECT_TRUE(pods.world.RunUntil(Pods::kTimeoutMs - 500, [&] { return pods.world.Follows(shard[1], shard[0]); }));
      EXPECT_TRUE(pods.Heals()) << pods.Wrong();
    }
  }
}

TEST(Replacement, EveryNodeInTurnLeavesNoPredecessor) {
  for (const Size size : {Size{1, 2}, {2, 1}, {3, 1}}) {
    for (uint64_t seed = 1; seed <= 5; ++seed) {
      SCOPED_TRACE(absl::StrCat(size.primaries, "x", size.replicas, " seed ", seed));
      Pods pods(seed, size.primaries, size.replicas);
      pods.world.faults.delay_max = 40;
      ASSERT_TRUE(pods.Form(true)) << pods.Wrong();
      for (int n = 0; n < pods.world.size(); ++n) {
        pods.Replace(n);
        ASSERT_TRUE(pods.Heals()) << n << ": " << pods.Wrong();
        pods.world.Run(2 * Pods::kTimeoutMs);
        EXPECT_EQ(pods.world.topology(n)->lost_shards_replaced, 0u);
      }
    }
  }
}

TEST(Replacement, ANameThatRunningNodesShareIdentifiesNobody) {
  Pods pods(1, 3, 1);
  for (int n = 0; n < 6; ++n) pods.names[n] = "pod-0";
  ASSERT_TRUE(pods.Form(true));
  const std::vector<int> shard = pods.Shards()[0];
  for (const int n : shard) pods.world.Crash(n);
  const int spare = pods.AddNamesake(0);
  pods.world.Run(10 * Pods::kTimeoutMs);
  EXPECT_FALSE(pods.world.Owns(spare));
  for (const int n : shard) pods.world.Restart(n);
  EXPECT_TRUE(pods.Heals()) << pods.Wrong();
}

TEST(Replacement, APredecessorMayStillBeShuttingDown) {
  Pods pods(1, 3, 1);
  ASSERT_TRUE(pods.Form(false));
  const int replica = pods.Shards()[0][1];
  pods.AddNamesake(replica);
  pods.world.Run(3 * Pods::kTimeoutMs);
  EXPECT_EQ(pods.Wrong(), "");
  pods.world.Crash(replica);
  EXPECT_TRUE(pods.Heals()) << pods.Wrong();
}

TEST(Replacement, APredecessorStaysWhileItsShardIsDown) {
  Pods pods(1, 3, 1);
  ASSERT_TRUE(pods.Form(true));
  for (int n = 0; n < 6; ++n) pods.world.Command(n, bus::SettingsCommand{Pods::kTimeoutMs, false, false});
  const std::vector<int> shard = pods.Shards()[0];
  const int other = pods.Shards()[1][0];
  const std::string replica = pods.world.id(shard[1]);
  pods.world.Crash(shard[0]);
  pods.Replace(shard[1]);
  pods.world.Run(10 * Pods::kTimeoutMs);
  EXPECT_TRUE(pods.world.topology(other)->ok);
  EXPECT_TRUE(pods.Knows(other, replica));
  EXPECT_TRUE(pods.world.topology(other)->lost_shards.empty());
  EXPECT_PRED_FORMAT2(IsSubstring, "its data may come back", pods.ReplaceLostShards(other).text);
  pods.world.Restart(shard[0]);
  ASSERT_TRUE(pods.Heals()) << pods.Wrong();
  EXPECT_TRUE(pods.world.Owns(shard[0]));
}

TEST(LostShards, SpareNodesTakeOver) {
  struct Case {
    Size size;
    size_t lost;
  };
  for (const auto [size, lost] : {Case{{3, 1}, 1}, {{3, 1}, 2}, {{3, 0}, 1}, {{2, 1}, 1}, {{2, 0}, 1}, {{4, 2}, 2}}) {
    for (uint64_t seed = 1; seed <= 8; ++seed) {
      SCOPED_TRACE(absl::StrCat(lost, " of ", size.primaries, "x", size.replicas, " seed ", seed));
      Pods pods(seed, size.primaries, size.replicas);
      pods.world.faults.delay_max = 40;
      ASSERT_TRUE(pods.Form(true)) << pods.Wrong();
      std::vector<std::vector<int>> shards = pods.Shards();
      std::ranges::rotate(shards, shards.begin() + static_cast<int>(seed % shards.size()));
      std::vector<int> nodes;
      for (size_t i = 0; i < lost; ++i) nodes.insert(nodes.end(), shards[i].rbegin(), shards[i].rend());
      for (const int n : nodes) pods.world.Crash(n);
      for (const int n : nodes) {
        pods.Replace(n);
        pods.world.Run(static_cast<int64_t>(pods.world.random().Below(seed * 500)));
      }
      ASSERT_TRUE(pods.Heals()) << pods.Wrong();
      for (int n = 0; n < pods.world.size(); ++n) EXPECT_EQ(pods.world.topology(n)->lost_shards_replaced, lost);
    }
  }
}

TEST(LostShards, WaitForTheCommandWithoutTheDirective) {
  Pods pods(1, 3, 1);
  ASSERT_TRUE(pods.Form(false));
  const std::vector<int> shard = pods.Shards()[0];
  const int other = pods.Shards()[1][1];
  EXPECT_EQ(pods.ReplaceLostShards(other).kind, bus::OperatorReply::Kind::kInteger);
  for (const int n : shard) pods.Replace(n);
  pods.world.Run(10 * Pods::kTimeoutMs);
  for (int n = 0; n < 6; ++n) EXPECT_EQ(pods.world.topology(n)->lost_shards.size(), 1u);
  EXPECT_EQ(pods.ReplaceLostShards(other).number, 1);
  ASSERT_TRUE(pods.Heals()) << pods.Wrong();
  EXPECT_TRUE(pods.world.Owns(shard[0]));
  EXPECT_TRUE(pods.world.topology(other)->lost_shards.empty());
}

TEST(LostShards, IncludeASuccessorThatWasStillSynchronizing) {
  Pods pods(1, 3, 1);
  ASSERT_TRUE(pods.Form(true));
  const std::vector<int> shard = pods.Shards()[0];
  pods.world.faults.sync_ms = Pods::kTimeoutMs;
  pods.Replace(shard[1]);
  ASSERT_TRUE(pods.world.RunUntil(Pods::kTimeoutMs, [&] { return pods.world.Follows(shard[1], shard[0]); }));
  pods.Replace(shard[0]);
  pods.world.Run(10 * Pods::kTimeoutMs);
  EXPECT_FALSE(pods.world.Owns(shard[0]));
  pods.Replace(shard[1]);
  ASSERT_TRUE(pods.Heals()) << pods.Wrong();
  EXPECT_EQ(pods.world.topology(shard[0])->lost_shards_replaced, 1u);
}

// The importer may have the only copy of the keys, which an empty owner with a higher epoch would make it delete.
TEST(LostShards, AreNotReplacedWhileTheirSlotsAreImported) {
  for (const bool job_ended : {false, true}) {
    SCOPED_TRACE(job_ended);
    Pods pods(1, 3, 1);
    World& world = pods.world;
    ASSERT_TRUE(pods.Form(true));
    const std::vector<int> shard = pods.Shards()[0];
    const int importer = pods.Shards()[1][0], other = pods.Shards()[2][0];
    const std::string job = bus::NodeId::Make(&world.random()).Hex(), source = world.id(shard[0]);
    const uint16_t slot = world.topology(shard[0])->me().slots.at(0).first;
    const ReplyPtr expected =
        world.Command(importer, bus::TransferCommand{bus::TransferStep::kExpect, job, source, {{slot, slot}}});
    world.Run(Pods::kTimeoutMs);
    ASSERT_EQ(expected->reply.text, "OK");
    for (const int n : shard) world.Crash(n);
    if (job_ended) world.Command(importer, bus::TransferCommand{bus::TransferStep::kDoubt, job});
    for (const int n : shard) pods.Replace(n);
    world.Run(10 * Pods::kTimeoutMs);
    for (const int n : {shard[0], shard[1], importer, other}) {
      EXPECT_PRED_FORMAT2(IsSubstring, "was importing some of its slots", pods.ReplaceLostShards(n).text);
      EXPECT_EQ(world.topology(n)->lost_shards.size(), 1u);
      EXPECT_EQ(world.topology(n)->lost_shards_replaced, 0u);
      EXPECT_TRUE(pods.Knows(n, source));
    }
    EXPECT_FALSE(world.Owns(shard[0]) || world.Owns(shard[1]));

    // The way out that ops/runbooks/lost-shard.md gives.
    const bus::TopologyPtr seen = world.topology(importer);
    const bus::TopologyNode& lost = *std::ranges::find(seen->nodes, source, &bus::TopologyNode::id);
    for (const bus::TopologyNode& node : seen->nodes) {
      if (node.shard_id() == lost.shard_id()) world.Command(importer, bus::ForgetCommand{node.id()});
    }
    world.Run(Pods::kTimeoutMs);
    world.Command(importer, bus::AddSlotsCommand{lost.slots});
    EXPECT_TRUE(world.RunUntil(10 * Pods::kTimeoutMs, [&] { return world.topology(other)->ok; }));
    EXPECT_EQ(world.topology(other)->slots_assigned, bus::kSlots);
    EXPECT_EQ(world.failure(), "");
  }
}

TEST(LostShards, APartitionLosesNone) {
  Pods pods(1, 3, 1);
  ASSERT_TRUE(pods.Form(true));
  const std::vector<int> shard = pods.Shards()[0];
  const int spare = pods.AddNamesake(99);
  ASSERT_TRUE(pods.Heals());
  pods.Isolate(shard);
  pods.world.Run(10 * Pods::kTimeoutMs);
  EXPECT_FALSE(pods.world.Owns(spare));
  EXPECT_EQ(pods.ReplaceLostShards(spare).kind, bus::OperatorReply::Kind::kError);
  pods.world.Heal();
  ASSERT_TRUE(pods.Heals()) << pods.Wrong();
  EXPECT_EQ(pods.world.topology(spare)->lost_shards_replaced, 0u);
}

TEST(LostShards, NamesakesInAMinorityTakeNothing) {
  Pods pods(1, 3, 1);
  ASSERT_TRUE(pods.Form(true));
  const std::vector<int> shard = pods.Shards()[0];
  std::vector<int> minority = pods.Shards()[1];
  for (const int n : shard) minority.push_back(pods.AddNamesake(n));
  pods.Isolate(minority);
  pods.world.Run(10 * Pods::kTimeoutMs);
  EXPECT_PRED_FORMAT2(IsSubstring, "no majority", pods.ReplaceLostShards(minority[2]).text);
  pods.world.Heal();
  ASSERT_TRUE(pods.Heals()) << pods.Wrong();
  EXPECT_TRUE(pods.world.Owns(shard[0]));
  EXPECT_EQ(pods.world.topology(shard[0])->lost_shards_replaced, 0u);
}

TEST(Replacement, AQuorumVoterStaysUntilItsShardsHaveReplacedIt) {
  bus::EngineOptions options = FormOptions(3, 1);
  options.quorum = true;
  QuorumCluster cluster(1, options, 7, QuorumPlant::kNone);
  World& world = cluster.world();
  int voter = -1;
  world.configure = [&, configure = world.configure](int n, bus::EngineOptions* own) {
    configure(n, own);
    own->name = absl::StrCat("pod-", n == 6 ? voter : n);
  };
  for (int n = 0; n < 6; ++n) world.AddNode();
  cluster.Await("not formed", [&] { return NotFormed(world, 3, 1); });
  cluster.Await("not settled", [&] { return cluster.Unsettled(); });
  const bus::TopologyPtr before = world.topology(0);
  for (const bus::NodeIndex index : before->quorum.groups.at(0).voters) {
    if (!before->nodes[index].primary) voter = world.Find(before->nodes[index].id());
  }
  const int other = (voter + 1) % 6;
  const auto deliver = world.on_send;
  world.on_send = [&](int from, int to, bus::MessagePtr message) {
    if (!message->has_paxos()) return deliver(from, to, std::move(message));
    auto empty = std::make_shared<proto::BusMessage>();
    empty->mutable_records();
    return bus::MessagePtr(empty);
  };
  world.Crash(voter);
  world.AddNode();
  cluster.Pass(10 * options.node_timeout_ms);
  EXPECT_EQ(world.topology(other)->nodes.size(), 7u);
  world.on_send = deliver;
  cluster.Await("not forgotten", [&] { return NotFormed(world, 3, 1); });
  EXPECT_EQ(world.failure(), "");
}

}  // namespace
}  // namespace skein::sim
