// What would not survive the loss of one node or of one zone.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus::diagnosis {
namespace {

// Joins a new node and makes it a replica of `primary`.
std::vector<std::string> AddReplica(const Cluster& cluster, NodeIndex primary) {
  return {cluster.Command(primary, "CLUSTER MEET NEW_HOST NEW_PORT"),
          "redis-cli -h NEW_HOST -p NEW_PORT CLUSTER REPLICATE " + cluster[primary].id()};
}

bool IsSpare(const Cluster& cluster, NodeIndex index) {
  const TopologyNode& node = cluster[index];
  return node.primary && node.slot_count == 0 && !node.leaving && node.stage == GroupStage::kNone &&
         cluster.replicas(index).empty() && cluster.account(index) != nullptr && cluster.account(index)->keys() == 0;
}

void CheckReplicas(const Cluster& cluster, Findings* out) {
  const Nodes alone = Where(cluster.Up(cluster.owners()), [&](NodeIndex primary) {
    // A governed shard is reported as one-in-sync-copy.
    return cluster.Configuration(primary) == nullptr && cluster.Up(cluster.replicas(primary)).empty();
  });
  if (alone.empty()) return;
  out->push_back({kRisk, "no-replica", "No working replica for " + cluster.Names(alone),
                  "Restart the replica, or add an empty node as one. Repeat for each primary.",
                  NewReplicaCommands(cluster, alone[0])});
}

void CheckFailover(const Cluster& cluster, NodeIndex primary, Findings* out) {
  const bool governed = cluster.Configuration(primary) != nullptr;
  const Nodes replicas = Where(cluster.Up(cluster.replicas(primary)),
                               [&](NodeIndex node) { return !governed || cluster.IsElectable(node); });
  if (replicas.empty()) return;
  const std::string text = absl::StrCat("Primary ", cluster.Name(primary), " cannot fail over automatically: ");
  if (!governed && cluster.Voters(primary).size() < 3) {
    out->push_back({kRisk, "too-few-voters", text + "an election needs three voters", "Add another replica.",
                    AddReplica(cluster, primary)});
  } else if (std::ranges::all_of(replicas, [&](NodeIndex node) { return cluster[node].no_failover; })) {
    out->push_back(
        {kRisk,
         "failover-disabled",
         absl::StrCat(text, governed ? "every in-sync" : "every", " replica has cluster-replica-no-failover set"),
         "Allow a replica to stand for election.",
         {cluster.Command(replicas[0], "CONFIG SET cluster-replica-no-failover no")}});
  }
}

void CheckShardZones(const Cluster& cluster, Findings* out) {
  const Nodes together = Where(cluster.Up(cluster.owners()), [&](NodeIndex primary) {
    const std::string& zone = cluster[primary].zone();
    const Nodes replicas = cluster.Up(cluster.replicas(primary));
    return !zone.empty() && !replicas.empty() &&
           std::ranges::all_of(replicas, [&](NodeIndex node) { return cluster[node].zone() == zone; });
  });
  if (together.empty()) return;
  out->push_back({kRisk, "shard-in-one-zone", "No replica in another zone for " + cluster.Names(together),
                  "Add a replica in another zone. Repeat for each primary.", AddReplica(cluster, together[0])});
}

// Failovers that move votes out of `zone` without giving another zone half of them.
std::vector<std::string> SpreadVotes(const Cluster& cluster, const std::string& zone,
                                     std::map<std::string, size_t> votes) {
  std::vector<std::string> commands;
  const size_t total = cluster.owners().size();
  for (const NodeIndex primary : cluster.Up(cluster.owners())) {
    if (cluster[primary].zone() != zone || 2 * votes[zone] < total) continue;
    for (const NodeIndex replica : cluster.Up(cluster.replicas(primary))) {
      const std::string& target = cluster[replica].zone();
      if (target.empty() || !cluster.IsElectable(replica) || 2 * (votes[target] + 1) >= total) continue;
      commands.push_back(cluster.Command(replica, "CLUSTER FAILOVER"));
      ++votes[target];
      --votes[zone];
      break;
    }
  }
  return commands;
}

void CheckVoterZones(const Cluster& cluster, NodeIndex owner, Finding::Severity severity, Findings* out) {
  const Nodes& voters = cluster.Voters(owner);
  const bool governed = cluster.Configuration(owner) != nullptr;
  if (voters.size() < 3) return;
  std::map<std::string, size_t> votes;
  for (const NodeIndex voter : voters) {
    if (voter != kNobody) ++votes[cluster[voter].zone()];
  }
  for (const auto& [zone, count] : votes) {
    if (zone.empty() || 2 * count < voters.size()) continue;
    const std::string text =
        absl::StrCat("Zone ", zone, " holds ", count, " of ", voters.size(), " voters; without it ",
                     governed ? "a shard" : "the cluster", " has no majority");
    if (std::ranges::count(*out, text, &Finding::text) != 0) continue;
    if (governed) {
      out->push_back({severity,
                      "majority-in-one-zone",
                      text,
                      "Add nodes with write-commit quorum in other zones, up to three zones. Shards spread their "
                      "voters by themselves.",
                      {cluster.Command(0, "CLUSTER MEET NEW_HOST NEW_PORT")}});
      continue;
    }
    out->push_back({severity, "majority-in-one-zone", text,
                    "Spread the voters over at least three zones: promote replicas in other zones, adding them first "
                    "if necessary.",
                    SpreadVotes(cluster, zone, votes)});
  }
}

}  // namespace

std::vector<std::string> NewReplicaCommands(const Cluster& cluster, NodeIndex primary) {
  const Nodes spares = Where(cluster.members(), [&](NodeIndex node) { return IsSpare(cluster, node); });
  if (spares.empty()) return AddReplica(cluster, primary);
  return {cluster.Command(spares[0], "CLUSTER REPLICATE " + cluster[primary].id())};
}

void CheckRedundancy(const Cluster& cluster, Findings* out) {
  CheckReplicas(cluster, out);
  for (const NodeIndex primary : cluster.Up(cluster.owners())) CheckFailover(cluster, primary, out);
  std::set<std::string> zones;
  for (const NodeIndex node : cluster.members()) zones.insert(cluster[node].zone());
  zones.erase("");
  // A cluster in a single zone is presumably meant to be there.
  const Finding::Severity severity = zones.size() > 1 ? kRisk : kNote;
  if (zones.size() > 1) CheckShardZones(cluster, out);
  for (const NodeIndex owner : cluster.owners()) CheckVoterZones(cluster, owner, severity, out);
}

}  // namespace skein::bus::diagnosis
