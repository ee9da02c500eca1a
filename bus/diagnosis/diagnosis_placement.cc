// What formation, the search for seeds, spare nodes and the spreading of primaries are waiting for.
#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/diagnosis/diagnosis_checks.h"
#include "bus/domains/failovers.h"

namespace skein::bus::diagnosis {
namespace {

void CheckSeeds(const Cluster& cluster, Findings* out) {
  const std::string& failing = cluster.topology().placement.failing_seeds;
  if (failing.empty()) return;
  // A node that serves alone may have been started first on purpose.
  const Finding::Severity severity = cluster.topology().ok ? kNote : kProblem;
  out->push_back({severity, "seeds-failing", "Some of cluster-seeds lead to no member of this cluster: " + failing,
                  "Start those nodes, or correct cluster-seeds. A seed is host:bus-port, and the bus port is normally "
                  "the client port plus 10000. All nodes need the same cluster-secret or CA."});
}

void CheckSecondCluster(const Cluster& cluster, Findings* out) {
  for (const NodeIndex node : cluster.members()) {
    const proto::NodeStatus* const status = cluster.answer(node);
    if (status == nullptr || !IsPlainWord(status->second_cluster_node())) continue;
    out->push_back({kProblem,
                    "second-cluster",
                    absl::StrCat("cluster-seeds connects this cluster with a second one that also has slots, so "
                                 "clients may write to either. The other cluster includes ",
                                 status->second_cluster_node(), " (seen by ", cluster.Name(node), ")"),
                    "Choose the cluster to keep, and send all clients to it. Back up the other one, stop all its "
                    "nodes, and start them with empty data directories. If the clusters are meant to be separate, "
                    "correct cluster-seeds in both instead.",
                    {},
                    "The writes to the cluster that you give up, unless you restore them from its backup.",
                    "ops/runbooks/second-cluster.md"});
    return;
  }
}

// Running nodes without a role.
Nodes IdleNodes(const Cluster& cluster) {
  return Where(cluster.Up(cluster.members()), [&](NodeIndex index) {
    const TopologyNode& node = cluster[index];
    return node.primary && node.slot_count == 0 && !node.leaving && !node.witness && !IsJoining(node.stage);
  });
}

// Why the cluster has fewer primaries or replicas than it should although it has used all spare nodes, or "".
std::string Shortage(const Cluster& cluster, bool has_spare) {
  const PlacementStatus& wanted = cluster.topology().placement;
  const auto stays = [&](NodeIndex node) { return !cluster[node].leaving && !cluster[node].witness; };
  const Nodes primaries = Where(cluster.members(), [&](NodeIndex index) {
    const TopologyNode& node = cluster[index];
    return node.slot_count != 0 ? node.stage != GroupStage::kDraining : IsJoining(node.stage) && !node.fail;
  });
  const auto usable = [&](NodeIndex node) { return stays(node) && cluster[node].stage != GroupStage::kDraining; };
  const size_t running = Where(cluster.Up(cluster.members()), usable).size();
  const size_t needed = size_t{wanted.primaries} * (1 + wanted.replicas);
  if (wanted.auto_balance && primaries.size() < wanted.primaries && (running < needed || !has_spare)) {
    return absl::StrCat("The cluster has ", primaries.size(), " of the ", wanted.primaries,
                        " shards of cluster-primaries. It grows once ", needed, " nodes are running, of which the new ",
                        "ones are empty; ", running, " are running");
  }
  // A replica that is down has a finding of its own.
  const Nodes short_of_replicas = Where(
      primaries, [&](NodeIndex primary) { return Where(cluster.replicas(primary), stays).size() < wanted.replicas; });
  if (short_of_replicas.empty() || has_spare) return "";
  return absl::StrCat("No spare node is left to give ", cluster.Names(short_of_replicas), " the ", wanted.replicas,
                      wanted.replicas == 1 ? " replica" : " replicas", " of cluster-replicas");
}

void CheckSpares(const Cluster& cluster, Findings* out) {
  if (cluster.topology().placement.primaries == 0) return;
  const Nodes idle = IdleNodes(cluster);
  const Nodes excluded = Where(idle, [&](NodeIndex node) { return !cluster[node].takes_part; });
  std::string text = Shortage(cluster, idle.size() > excluded.size());
  if (text.empty()) return;
  if (!excluded.empty()) {
    absl::StrAppend(&text, ". Nodes that have started with keys or without cluster-primaries are not used: ",
                    cluster.Names(excluded));
  }
  out->push_back({kNote, "nodes-missing", text,
                  "Start empty nodes with the same cluster-seeds, cluster-primaries and cluster-replicas, or lower "
                  "those numbers on all nodes."});
  const PlacementStatus& wanted = cluster.topology().placement;
  const Nodes usable =
      Where(cluster.members(), [&](NodeIndex node) { return !cluster[node].witness && !cluster[node].leaving; });
  if (usable.size() - excluded.size() >= size_t{wanted.primaries} * (1 + wanted.replicas)) {
    out->back().caused_by = cluster.Lost(usable);
  }
}

void CheckSpread(const Cluster& cluster, Findings* out) {
  if (!cluster.topology().placement.auto_balance) return;
  const auto is_working = [&](NodeIndex node) { return cluster.IsWorkingReplica(node); };
  const Nodes plan = PlanFailovers(cluster.topology(), is_working);
  if (plan.empty()) return;
  std::string waits_for(FailoversWaitFor(cluster.topology(), is_working));
  if (waits_for.empty()) {
    waits_for = "the cluster to stay unchanged for two node timeouts and for cluster-auto-balance-delay";
  }
  out->push_back({kNote,
                  "spread-pending",
                  absl::StrCat("To spread the primaries over the zones and hosts, ", cluster.Name(plan[0]),
                               " is to take over next. It waits for ", waits_for),
                  "If this finding stays, check that the replica has cluster-auto-balance yes, and read its events: a "
                  "failover that fails is retried at growing intervals.",
                  {cluster.Command(plan[0], "CLUSTER EVENTS")}});
  out->back().caused_by = cluster.Lost(cluster.members());
}

}  // namespace

bool CheckFormation(const Cluster& cluster, Findings* out) {
  const PlacementStatus& status = cluster.topology().placement;
  if (status.formation_waits_for.empty()) return false;
  out->push_back(
      {kProblem, "formation-pending", "No cluster has formed: " + status.formation_waits_for, status.formation_needs});
  // Of several converted servers, the operator has to choose one.
  const auto has_keys = [&](NodeIndex node) {
    return cluster.account(node) != nullptr && cluster.account(node)->keys() != 0;
  };
  return !cluster.topology().unsharded || std::ranges::count_if(cluster.members(), has_keys) < 2;
}

void CheckPlacement(const Cluster& cluster, Findings* out) {
  CheckSeeds(cluster, out);
  CheckSecondCluster(cluster, out);
  if (cluster.topology().slots_assigned != kSlots) return;
  CheckSpares(cluster, out);
  CheckSpread(cluster, out);
}

}  // namespace skein::bus::diagnosis
