#include "node/balance/stall_watch.h"

#include <algorithm>
#include <array>
#include <utility>

#include "fmt/format.h"
#include "node/balance/planner.h"
#include "node/migration/job_board.h"
#include "node/migration/messages.h"

namespace skein::node {
namespace {

// A wait is a stall after this time, or after the node timeout if that is shorter.
constexpr int64_t kStallMs = 10'000;
// For how long the failures of an operator's jobs are reported after the last one.
constexpr int64_t kManualFailureMs = 60'000;

MigrationWait TransferWait(const bus::Topology& cluster) {
  if (!cluster.me().primary) return {};
  for (const bus::SlotTransfer& transfer : cluster.transfers) {
    if (transfer.stage == bus::TransferStage::kGiven || transfer.stage == bus::TransferStage::kInDoubt) {
      return {MigrationNeed::kNodes,
              fmt::format("the other shard to decide the cutover of migration {}. Bring that shard back, or remove its "
                          "nodes with CLUSTER FORGET if it is lost",
                          transfer.id)};
    }
  }
  return {};
}

MigrationWait MissingNodes(const bus::Topology& cluster, const bus::ScaleCommand& scale) {
  uint64_t groups = 0, staying = 0;
  for (const bus::TopologyNode& node : cluster.nodes) {
    groups += (node.slot_count != 0 && node.stage != bus::GroupStage::kDraining) || bus::IsJoining(node.stage) ? 1 : 0;
    staying += node.fail || node.leaving || node.witness || node.handshake ? 0 : 1;
  }
  const uint64_t wanted = uint64_t{scale.primaries} * (1 + scale.replicas);
  if (groups >= scale.primaries || staying >= wanted) return {};
  return {MigrationNeed::kNodes,
          fmt::format("more nodes: {} shards need {}, and there are {}. Start the others, or lower cluster-primaries",
                      scale.primaries, wanted, staying)};
}

}  // namespace

MigrationWait MigrationWait::AfterFailures(uint32_t failures, const bus::Topology& cluster,
                                           const std::string& target_id, std::string_view error) {
  const bus::TopologyNode* const target = FindMember(cluster, target_id);
  return {IsNoRoom(error) ? MigrationNeed::kMemory : MigrationNeed::kRepair,
          fmt::format("a migration{} to succeed. Last error: {}",
                      target == nullptr ? "" : " to " + AddressText(*target), error),
          target_id, failures >= kStallFailures};
}

MigrationWait GrowthWait(const bus::Topology& cluster, const bus::ScaleCommand& scale) {
  if (cluster.me().stage == bus::GroupStage::kForming) {
    return {MigrationNeed::kNodes, fmt::format("its new shard to have {} synchronized replicas (cluster-replicas). "
                                               "Start more nodes, or check those that are synchronizing",
                                               scale.replicas)};
  }
  // One node speaks for the cluster.
  if (scale.auto_balance) return cluster.Owns(0) ? MissingNodes(cluster, scale) : MigrationWait();
  if (cluster.me().slot_count == 0 || AnyDrains(cluster)) return {};
  for (const PlannedMove& move : PlanMoves(cluster)) {
    if (move.from != 0) continue;
    return {MigrationNeed::kConfiguration,
            fmt::format("cluster-auto-balance yes, because {} expects slots. Use the same value on all nodes",
                        AddressText(cluster.nodes[move.to]))};
  }
  return {};
}

MigrationWait StallWatch::ManualFailures(const View& view) {
  const JobSummary& jobs = view.jobs;
  if (std::exchange(seen_failures_, jobs.failed) != jobs.failed) last_failure_ms_ = view.now_ms;
  if (view.balancing || view.now_ms - last_failure_ms_ >= kManualFailureMs) ignored_failures_ = jobs.failed;
  const uint64_t failures = std::min<uint64_t>(jobs.failed_in_a_row, jobs.failed - ignored_failures_);
  if (failures < MigrationWait::kStallFailures) return {};
  return MigrationWait::AfterFailures(jobs.failed_in_a_row, view.cluster, jobs.last_target_id, jobs.last_error);
}

void StallWatch::Tick(const View& view) {
  MigrationWait job;
  if (!view.jobs.waiting.empty()) job = {MigrationNeed::kRepair, "a migration to continue: " + view.jobs.waiting};
  const std::array waits = {TransferWait(view.cluster), job, view.balancer, ManualFailures(view)};
  auto chosen = std::ranges::find(waits, true, &MigrationWait::stalled);
  if (chosen == waits.end()) chosen = std::ranges::find_if(waits, [](const auto& wait) { return !wait.text.empty(); });
  MigrationWait next = chosen == waits.end() ? MigrationWait() : *chosen;

  const storage::MutexLock lock(&mutex_);
  if (next.text != wait_.text) since_ms_ = view.now_ms;
  if (next.need != MigrationNeed::kNone && view.now_ms - since_ms_ >= std::min(kStallMs, view.node_timeout_ms))
    next.stalled = true;
  wait_ = std::move(next);
}

MigrationWait StallWatch::wait() const {
  const storage::MutexLock lock(&mutex_);
  return wait_;
}

}  // namespace skein::node
