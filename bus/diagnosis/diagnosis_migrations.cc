// Balancing and slot migrations that members report as stalled.
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus::diagnosis {
namespace {

// For the nodes of the target's shard that have its lowest limit.
std::vector<std::string> RaiseLimitCommands(const Cluster& cluster, const std::string& target_id) {
  const Nodes target = Where(cluster.members(), [&](NodeIndex node) { return cluster[node].id() == target_id; });
  if (target.empty()) return {};
  std::map<uint64_t, std::vector<std::string>> by_limit;
  for (const NodeIndex node : cluster.ShardNodes(target[0])) {
    if (cluster.account(node) == nullptr || cluster.account(node)->max_memory() == 0) continue;
    by_limit[cluster.account(node)->max_memory()].push_back(cluster.Command(node, "CONFIG SET maxmemory NEW_LIMIT"));
  }
  return by_limit.empty() ? std::vector<std::string>() : by_limit.begin()->second;
}

}  // namespace

void CheckMigrations(const Cluster& cluster, Findings* out) {
  // An outage stalls everything, and has its own findings.
  if (!cluster.topology().ok) return;
  std::map<std::pair<std::string, std::string>, Nodes> by_cause;
  for (const NodeIndex node : cluster.members()) {
    if (cluster.account(node) == nullptr || !cluster.account(node)->has_migration_stall()) continue;
    const proto::NodeStatus::MigrationStall& stall = cluster.account(node)->migration_stall();
    // Each source has its own figures in a refusal for lack of memory.
    by_cause[{stall.peer_id(), stall.needs_memory() ? "" : stall.text()}].push_back(node);
  }
  for (const auto& [cause, nodes] : by_cause) {
    const proto::NodeStatus::MigrationStall& stall = cluster.account(nodes[0])->migration_stall();
    const std::string text = absl::StrCat("Slot migration or balancing has stalled: ", cluster.Names(nodes),
                                          nodes.size() == 1 ? " waits for " : " wait for ", stall.text());
    if (stall.needs_memory()) {
      out->push_back({kRisk, "migration-needs-memory", text,
                      "Raise maxmemory on the receiving shard if its machines have room, or add a shard. For a cache, "
                      "set cluster-slot-migration-allow-eviction yes instead, which lets the targets evict keys.",
                      RaiseLimitCommands(cluster, stall.peer_id()),
                      "Nothing with a higher limit. Otherwise the keys that are evicted."});
    } else {
      out->push_back({kRisk,
                      "migration-stalled",
                      text,
                      "Remove the cause. Automatic balancing and drains then continue; repeat other migrations.",
                      {cluster.Command(nodes[0], "CLUSTER GETSLOTMIGRATIONS")}});
      const Nodes peer =
          Where(cluster.members(), [&](NodeIndex node) { return cluster[node].id() == stall.peer_id(); });
      out->back().caused_by = cluster.Lost(peer);
    }
  }
}

}  // namespace skein::bus::diagnosis
