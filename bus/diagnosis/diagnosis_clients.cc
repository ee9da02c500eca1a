// What the clients experience, whatever the cause: errors, and long waits for commits.
#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus::diagnosis {
namespace {

const char* AdviceForError(std::string_view code) {
  if (code == "OOM") return "Raise maxmemory, add a shard, delete keys, or allow eviction with maxmemory-policy.";
  if (code == "MISCONF") return "Free space on the disk, or repair it.";
  if (code == "NOREPLICAS") return "Restart or add a replica, or lower min-replicas-to-write.";
  if (code == "BUSY") return "Wait for the running script, or end it with SCRIPT KILL or FUNCTION KILL.";
  if (code == "READONLY") return "The clients write to a replica. Check how they find the primary.";
  if (code == "REFUSED") return "Check maxclients, the limit on open files, and protected-mode.";
  if (code == "DISCONNECTED") return "The node's log names the clients and the limit that they exceed.";
  if (code == "CROSSSLOT") return "Give the keys of each command one hash tag, or use a whole database.";
  if (code == "NOPERM") return "Every call of a command is denied. ACL LOG names the user and the missing permission.";
  if (code == "ERR")
    return "Every call of a command is refused. INFO names it, and the clients' errors give the reason.";
  if (code == "NOAUTH" || code == "WRONGPASS")
    return "Every call of a command is denied. Check the clients' passwords, and look at ACL LOG.";
  return "Resolve the other findings first. If there are none, check the node's log, and which commands are rejected.";
}

// The unreachable nodes behind the first outage that has any.
Nodes CausesOfOutage(const Findings& findings) {
  const auto outage = std::ranges::find_if(
      findings, [](const Finding& finding) { return finding.severity == kProblem && !finding.caused_by.empty(); });
  return outage == findings.end() ? Nodes() : outage->caused_by;
}

// One finding for each error code, however many nodes return it.
void CheckClientFailures(const Cluster& cluster, Findings* out) {
  struct Affected {
    Nodes nodes;
    std::string example;
    uint64_t count = 0;
    int64_t duration_ms = 0;
  };
  std::map<std::string, Affected> by_code;
  for (const NodeIndex node : cluster.members()) {
    if (cluster.answer(node) == nullptr) continue;
    for (const proto::ClientTrouble::Failure& failure : cluster.answer(node)->trouble().failure()) {
      Affected& affected = by_code[failure.code()];
      if (affected.nodes.empty()) affected.example = failure.example();
      affected.nodes.push_back(node);
      affected.count += failure.count();
      affected.duration_ms = std::max(affected.duration_ms, failure.duration_ms());
    }
  }
  const Nodes causes = CausesOfOutage(*out);
  for (const auto& [code, affected] : by_code) {
    out->push_back({kProblem,
                    "clients-failing",
                    absl::StrCat("Clients of ", cluster.Names(affected.nodes), " have failed ", affected.count,
                                 " times in the last ", affected.duration_ms / 1000, " s with ", affected.example),
                    AdviceForError(code),
                    {cluster.Command(affected.nodes[0], "INFO errorstats commandstats")},
                    code == "OOM" ? "The keys that you delete or let the node evict." : "Nothing.",
                    "docs/monitoring.md#failing-clients"});
    if (code == "CLUSTERDOWN" || code == "MASTERDOWN" || code == "INDOUBT") out->back().caused_by = causes;
  }
}

// The replicas that a primary most likely waits for: those that are silent or known to be slow, or else all.
Nodes AwaitedReplicas(const Cluster& cluster, NodeIndex primary) {
  const Nodes& replicas = cluster.replicas(primary);
  const Nodes suspects = Where(replicas, [&](NodeIndex node) {
    return cluster.answer(node) == nullptr || cluster.HasBadDisk(node) ||
           std::ranges::count(cluster.answer(primary)->slow_replica(), cluster[node].id()) != 0;
  });
  return suspects.empty() ? replicas : suspects;
}

void CheckSlowCommits(const Cluster& cluster, NodeIndex node, Findings* out) {
  if (cluster.answer(node) == nullptr || !cluster.answer(node)->trouble().has_slow_commits()) return;
  const proto::ClientTrouble::SlowCommits& slow = cluster.answer(node)->trouble().slow_commits();
  const Nodes replicas = slow.own_disk() ? Nodes() : AwaitedReplicas(cluster, node);
  out->push_back(
      {kProblem,
       "slow-commits",
       absl::StrCat("Clients of ", cluster.Name(node), " have waited at least ", slow.wait_ms(), " ms for ",
                    slow.own_disk() ? "its disk" : "a replica", replicas.empty() ? "" : ": ", cluster.Names(replicas)),
       slow.own_disk() ? "Check the disk, and what else uses it. If a replica has a faster disk, send it "
                         "CLUSTER FAILOVER."
                       : "Check the replica's process, its disk and its network.",
       {cluster.Command(node, "INFO replication persistence")},
       "Nothing.",
       "docs/monitoring.md#slow-commits",
       cluster.Lost(replicas)});
}

}  // namespace

void CheckClients(const Cluster& cluster, Findings* out) {
  CheckClientFailures(cluster, out);
  for (const NodeIndex node : cluster.members()) CheckSlowCommits(cluster, node, out);
}

}  // namespace skein::bus::diagnosis
