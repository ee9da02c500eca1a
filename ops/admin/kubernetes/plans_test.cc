#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "ops/admin/kubernetes/resize_plan.h"
#include "ops/admin/kubernetes/rollout_plan.h"

namespace skein::admin {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;
using Drain = ResizePlan::Drain;
using Kind = RolloutStep::Kind;

// The node of pod kv-N has the ID idN.
std::string NodeLine(int pod, const std::string& primary, const std::string& slots = "") {
  const std::string n = std::to_string(pod);
  return "id" + n + " 10.0.0." + n + ":6379@16379,kv-" + n + ".nodes,nodename=x " +
         (primary == "-" ? "master " : "slave ") + primary + " 0 0 1 connected " + slots + "\n";
}

// The shards are {0, 2} and {3, 1}.
ResizePlan PlanFor(int pods, int primaries, const std::string& status, const std::string& more_nodes = "") {
  const std::string text =
      NodeLine(0, "-", "0-99") + NodeLine(1, "id3") + NodeLine(2, "id0") + NodeLine(3, "-", "100-16383") + more_nodes;
  return PlanResize(*ClusterMap::Parse(text, {"kv-0", 1}), status, {{"kv", pods}}, primaries);
}

TEST(ResizePlan, TheSameSizeOnlyForgetsFormerNodes) {
  const ResizePlan plan = PlanFor(4, 2, "", "old 10.0.0.9:6379@16379,kv-1.nodes slave,fail id3 0 0 1 disconnected\n");
  EXPECT_THAT(plan.drains, IsEmpty());
  EXPECT_THAT(plan.waits, IsEmpty());
  EXPECT_THAT(plan.forget, ElementsAre("old"));
}

TEST(ResizePlan, DissolvesTheShardWhosePrimaryLeaves) {
  const ResizePlan plan = PlanFor(2, 1, "");
  EXPECT_THAT(plan.drains, ElementsAre(Drain{"kv-3", "SLOTS"}, Drain{"kv-2", "NODE"}, Drain{"kv-3", "NODE"}));
  EXPECT_THAT(plan.staying, ElementsAre("kv-0", "kv-1"));
  EXPECT_THAT(plan.forget, ElementsAre("id2", "id3"));
  EXPECT_THAT(plan.waits, UnorderedElementsAre("kv-3 still has slots", "kv-1 is still a replica of kv-3"));
}

TEST(ResizePlan, ContinuesOrCancelsAnEarlierRun) {
  const std::string status = "draining_primaries:id3\r\nleaving_nodes:id2,id3\r\n";
  EXPECT_THAT(PlanFor(2, 1, status).drains, IsEmpty());
  EXPECT_THAT(PlanFor(4, 2, status).drains, ElementsAre(Drain{"kv-2", "CANCEL"}, Drain{"kv-3", "CANCEL"}));
}

TEST(ResizePlan, ForgetsRemovedPodsOnlyIfTheyHeldNothing) {
  const std::string fifth = "id4 10.0.0.4:6379@16379,kv-4.nodes master,fail - 0 0 1 disconnected";
  const auto sixth = [](const std::string& primary) {
    return "\nid5 10.0.0.5:6379@16379,kv-5.nodes slave,fail " + primary + " 0 0 1 disconnected\n";
  };
  for (const char* primary : {"id0", "id4"}) {
    const ResizePlan plan = PlanFor(4, 2, "", fifth + sixth(primary));
    EXPECT_THAT(plan.forget, ElementsAre("id4", "id5"));
    EXPECT_THAT(plan.drains, IsEmpty());
    EXPECT_THAT(plan.waits, IsEmpty());
    EXPECT_THAT(plan.leaving, IsEmpty());
  }
  const std::string text = NodeLine(0, "-", "0-99") + fifth + " 100-16383" + sixth("id4");
  const ResizePlan plan = PlanResize(*ClusterMap::Parse(text, {"kv-0", 1}), "", {{"kv", 1}}, 1);
  EXPECT_THAT(plan.gone, IsEmpty());
  EXPECT_THAT(plan.waits, ::testing::Contains(::testing::HasSubstr("kv-5 is down and may have the only copy")));
}

// One letter for each pod: o outdated, n new, both ready; O and N are not ready; D is outdated and disposable.
StatefulSetState SetOf(const std::string& name, std::string_view pods) {
  StatefulSetState set;
  set.name = name;
  set.observed = true;
  for (const char letter : pods) {
    PodState& pod = set.pods.emplace_back();
    pod.name = PodName(name, static_cast<int>(set.pods.size()) - 1);
    pod.outdated = letter != 'n' && letter != 'N';
    pod.ready = letter == 'o' || letter == 'n';
    pod.disposable = letter == 'D';
  }
  return set;
}

auto Step(Kind kind, size_t set, int ordinal) { return ::testing::FieldsAre(kind, set, ordinal, ""); }

StatefulSetState OnDelete(const std::string& name, std::string_view pods) {
  StatefulSetState set = SetOf(name, pods);
  set.on_delete = true;
  return set;
}

TEST(RolloutPlan, RestartsOnlyWhileAllOtherPodsAreReady) {
  EXPECT_THAT(PlanDeletions({OnDelete("a", "oon")}), Step(Kind::kRestartBatch, 0, 1));
  EXPECT_EQ(PlanDeletions({OnDelete("a", "ooN")}).reason, "a-2 is not ready");
  std::vector<StatefulSetState> sets = {OnDelete("a", "oo"), OnDelete("b", "oo")};
  sets[1].observed = false;
  EXPECT_EQ(PlanDeletions(sets).kind, Kind::kWait);
}

TEST(RolloutPlan, TheControllerKeepsOnDelete) {
  EXPECT_THAT(PlanDeletions({OnDelete("a", "on"), SetOf("b", "oo")}), Step(Kind::kSetOnDelete, 1, 0));
  EXPECT_EQ(PlanDeletions({OnDelete("a", "nN")}).reason, "a-1 is not ready");
  std::vector<StatefulSetState> sets = {OnDelete("a", "nn"), OnDelete("b", "oo")};
  EXPECT_THAT(PlanDeletions(sets), Step(Kind::kRestartBatch, 1, 1));
  sets[1].selected = false;
  EXPECT_EQ(PlanDeletions(sets).kind, Kind::kDone);
}

TEST(RolloutPlan, ACrashedPodDoesNotGetARevisionThatCannotStart) {
  std::vector<StatefulSetState> sets = {OnDelete("a", "DoN")};
  EXPECT_THAT(PlanDeletions(sets), Step(Kind::kDeletePod, 0, 0));
  sets[0].pods[2].disposable = true;
  EXPECT_EQ(PlanDeletions(sets).reason, "a-2 is not ready");
}

TEST(RolloutPlan, ABatchWaitsForTheLastButRepairsInAnyOrder) {
  EXPECT_EQ(PlanDeletions({OnDelete("a", "oo"), OnDelete("b", "No")}).reason, "b-0 is not ready");
  EXPECT_THAT(PlanDeletions({OnDelete("a", "DONo")}), Step(Kind::kDeletePod, 0, 0));
  EXPECT_THAT(PlanDeletions({OnDelete("a", "Ono")}), Step(Kind::kRestartBatch, 0, 0));
  EXPECT_EQ(PlanDeletions({OnDelete("a", "OOo")}).reason, "a-0 is not ready");
}

TEST(FindUnhealthy, NeedsAllSlotsAndSynchronizedReplicas) {
  std::vector<NodeStatus> nodes(2);
  for (NodeStatus& node : nodes) {
    node.state = NodeStatus::State::kUp;
    node.cluster_state = "ok";
    node.primary = true;
  }
  const auto problem = [&nodes] { return FindUnhealthy({"a", "b"}, nodes, true); };
  EXPECT_EQ(problem(), "no running node serves slots 0-16383");
  nodes[0].id = "id0";
  nodes[0].slots.set();
  EXPECT_EQ(problem(), "a has no replica");
  nodes[1].primary = false;
  nodes[1].primary_id = "id0";
  EXPECT_EQ(problem(), "b is not synchronized with its primary");
  nodes[1].following = true;
  EXPECT_EQ(problem(), "");
  nodes[1].out_of_sync = true;
  EXPECT_EQ(problem(), "b is not synchronized with its primary");
}

}  // namespace
}  // namespace skein::admin
