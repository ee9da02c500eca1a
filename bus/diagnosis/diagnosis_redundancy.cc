// What would not survive the loss of one node, host or zone.
#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bus/api/location.h"
#include "bus/diagnosis/access_rules.h"
#include "bus/diagnosis/diagnosis_checks.h"
#include "bus/diagnosis/diagnosis_stops.h"
#include "bus/domains/failovers.h"

namespace skein::bus::diagnosis {
namespace {

// Joins a new node and makes it a replica of `primary`.
std::vector<std::string> AddReplica(const Cluster& cluster, NodeIndex primary) {
  return {cluster.Command(primary, "CLUSTER MEET NEW_HOST NEW_PORT"),
          cluster.Client(primary) + " -h NEW_HOST -p NEW_PORT CLUSTER REPLICATE " + cluster[primary].id()};
}

bool IsSpare(const Cluster& cluster, NodeIndex index) {
  const TopologyNode& node = cluster[index];
  return node.primary && node.slot_count == 0 && !node.leaving && !node.witness && node.stage == GroupStage::kNone &&
         cluster.replicas(index).empty() && cluster.account(index) != nullptr && cluster.account(index)->keys() == 0;
}

// The lost nodes of these primaries' shards. Empty if one has lost none, because their return would not help it.
Nodes LostCopies(const Cluster& cluster, const Nodes& primaries) {
  Nodes all;
  for (const NodeIndex primary : primaries) {
    const Nodes lost = cluster.Lost(cluster.ShardNodes(primary));
    if (lost.empty()) return {};
    all.insert(all.end(), lost.begin(), lost.end());
  }
  return all;
}

void CheckReplicas(const Cluster& cluster, Findings* out) {
  const Nodes alone = Where(cluster.Up(cluster.owners()), [&](NodeIndex primary) {
    // Other governed shards are reported as one-in-sync-copy.
    return (cluster.Configuration(primary) == nullptr || cluster.Mode(primary).unattended) &&
           cluster.Up(cluster.replicas(primary)).empty();
  });
  if (alone.empty()) return;
  out->push_back({kRisk, "no-replica", "No working replica for " + cluster.Names(alone),
                  "Restart the replica, or add an empty node as one. Repeat for each primary.",
                  NewReplicaCommands(cluster, alone[0])});
  out->back().caused_by = LostCopies(cluster, alone);
}

void CheckFailover(const Cluster& cluster, NodeIndex primary, Findings* out) {
  const bool governed = cluster.Configuration(primary) != nullptr;
  const Nodes replicas = Where(cluster.Up(cluster.replicas(primary)), [&](NodeIndex node) {
    return !governed || cluster.IsElectable(node) || (cluster.Mode(primary).unattended && cluster[node].no_failover);
  });
  if (replicas.empty()) return;
  const std::string text = absl::StrCat("Primary ", cluster.Name(primary), " cannot fail over automatically: ");
  if (!governed && cluster.Voters(primary).size() < 3) {
    out->push_back({kRisk, "too-few-voters", text + "an election needs three voters",
                    "Restart any node that is down, or add another replica. A witness (cluster-witness yes) also "
                    "counts, and needs only CLUSTER MEET.",
                    AddReplica(cluster, primary)});
    out->back().caused_by = cluster.Lost(cluster.members());
  } else if (std::ranges::all_of(replicas, [&](NodeIndex node) { return cluster[node].no_failover; })) {
    out->push_back({kRisk,
                    "failover-disabled",
                    absl::StrCat(text, governed && !cluster.Mode(primary).unattended ? "every in-sync" : "every",
                                 " replica has cluster-replica-no-failover set, or replica-priority 0"),
                    "Allow a replica to stand for election.",
                    {cluster.Command(replicas[0], cluster[replicas[0]].traits.priority == 0
                                                      ? "CONFIG SET cluster-replica-no-failover no replica-priority 100"
                                                      : "CONFIG SET cluster-replica-no-failover no")}});
    out->back().caused_by =
        Where(LostCopies(cluster, {primary}), [&](NodeIndex node) { return !cluster[node].no_failover; });
  }
}

// Nodes that can fail together: the zones or the hosts.
struct Domains {
  Domains(const Cluster& cluster, const DomainLevel& of_level) : level(of_level) {
    for (const NodeIndex node : cluster.members()) nodes[std::string(Of(cluster[node]))].push_back(node);
    nodes.erase("");
  }
  std::string_view Of(const TopologyNode& node) const { return node.location().*level.domain; }
  // A cluster in a single one is presumably meant to be there.
  Finding::Severity severity() const { return nodes.size() > 1 ? kRisk : kNote; }

  DomainLevel level;
  std::map<std::string, Nodes> nodes;
};

// The domains whose loss stops a shard, and the first such shard.
struct WeakDomains {
  void Add(const std::string& name, const ShardForecast& stopped) {
    if (names.empty()) shard = stopped;
    if (names.empty() || names.back() != name) names.push_back(name);
  }
  std::vector<std::string> names;
  ShardForecast shard;
};

// The failovers that spread the primaries, if they let the cluster survive the loss of `from`.
std::vector<std::string> SpreadVotes(const Cluster& cluster, const Domains& domains, const std::string& from) {
  const auto inside = [&](NodeIndex node) { return domains.Of(cluster[node]) == from; };
  size_t votes = Where(cluster.owners(), inside).size();
  std::vector<std::string> commands;
  const auto is_working = [&](NodeIndex node) { return cluster.IsWorkingReplica(node); };
  for (const NodeIndex replica : PlanFailovers(cluster.topology(), is_working)) {
    commands.push_back(cluster.Command(replica, "CLUSTER FAILOVER"));
    votes = votes + (inside(replica) ? 1 : 0) - (inside(cluster[replica].primary_index) ? 1 : 0);
  }
  if (BlocksMajority(votes, cluster.owners().size())) commands.clear();
  return commands;
}

// Adds the remedy for a shard that has no majority without the domain `name`.
Finding WithMoreVotes(const Cluster& cluster, const Domains& domains, const std::string& name, NodeIndex owner,
                      Finding finding) {
  const bool governed = cluster.Configuration(owner) != nullptr;
  absl::StrAppend(&finding.fix, "Spread the voters over at least three ", domains.level.name, "s: ");
  const bool chooses_voters = governed || cluster.owners().size() < 3;
  // With fewer domains, the finding stays when all nodes are back. A replaced primary is still listed as a primary.
  if (domains.nodes.size() >= 3) {
    finding.caused_by = Where(cluster.Lost(cluster.members()), [&](NodeIndex node) {
      return domains.Of(cluster[node]) != name && (chooses_voters || cluster[node].primary);
    });
  }
  if (chooses_voters) {
    absl::StrAppend(&finding.fix, "add nodes with ", governed ? "the same write-commit mode" : "cluster-witness yes",
                    " there. Shards choose their voters by themselves.");
    finding.commands = {cluster.Command(0, "CLUSTER MEET NEW_HOST NEW_PORT")};
  } else {
    finding.fix += "promote replicas there, adding them first if necessary.";
    finding.commands = SpreadVotes(cluster, domains, name);
  }
  return finding;
}

void ReportWeak(const Cluster& cluster, const StopForecast& forecast, const Domains& domains, const WeakDomains& weak,
                Findings* out) {
  if (weak.names.empty()) return;
  const Finding::Severity severity = domains.severity();
  Finding finding{severity, "single-point-of-failure",
                  absl::StrCat("The cluster would not keep serving without ", domains.level.name, " ", weak.names[0],
                               ". ", forecast.Explain(weak.shard).text),
                  cluster.Down(cluster.members()).empty() ? "" : "First restart the nodes that are down. "};
  if (weak.names.size() > 1) {
    absl::StrAppend(&finding.text,
                    ". It also depends on each of: ", absl::StrJoin(weak.names.begin() + 1, weak.names.end(), ", "));
  }
  if (weak.shard.outage == ShardForecast::Outage::kNoMajority) {
    return out->push_back(WithMoreVotes(cluster, domains, weak.names[0], weak.shard.owner, std::move(finding)));
  }
  absl::StrAppend(&finding.fix, "Add a replica outside that ", domains.level.name, ", and ask again.");
  finding.caused_by = Where(LostCopies(cluster, {weak.shard.owner}),
                            [&](NodeIndex node) { return domains.Of(cluster[node]) != weak.names[0]; });
  const bool holds_primary = domains.Of(cluster[weak.shard.owner]) == weak.names[0];
  finding.commands = holds_primary ? NewReplicaCommands(cluster, weak.shard.owner, &domains.level)
                                   : AddReplica(cluster, weak.shard.owner);
  out->push_back(std::move(finding));
}

// Whether the zone alone has half of the shard's votes, which this then reports.
bool ReportZoneMajority(const Cluster& cluster, const Domains& zones, const std::string& zone, NodeIndex owner,
                        Findings* out) {
  const Nodes& voters = cluster.Voters(owner);
  const auto count =
      std::ranges::count_if(voters, [&](NodeIndex n) { return n != kNobody && zones.Of(cluster[n]) == zone; });
  if (voters.size() < 3 || !BlocksMajority(static_cast<size_t>(count), voters.size())) return false;
  const std::string text =
      absl::StrCat("Zone ", zone, " holds ", count, " of ", voters.size(), " voters; without it ",
                   cluster.Configuration(owner) != nullptr ? "a shard" : "the cluster", " has no majority");
  if (std::ranges::count(*out, text, &Finding::text) == 0) {
    const Finding::Severity severity = zones.severity();
    out->push_back(WithMoreVotes(cluster, zones, zone, owner, {severity, "majority-in-one-zone", text, ""}));
  }
  return true;
}

void CheckZones(const Cluster& cluster, const StopForecast& forecast, Findings* out) {
  const Domains zones(cluster, kZoneLevel);
  Nodes together;
  WeakDomains weak;
  for (const auto& zone : zones.nodes) {
    const auto inside = [&](NodeIndex node) { return zones.Of(cluster[node]) == zone.first; };
    for (const ShardForecast& shard : forecast.Without(zone.second)) {
      const bool reported = !shard.has_majority() && ReportZoneMajority(cluster, zones, zone.first, shard.owner, out);
      if (shard.serves()) continue;
      const Nodes replicas = cluster.Up(cluster.replicas(shard.owner));
      if (zones.nodes.size() > 1 && inside(shard.owner) && !replicas.empty() && std::ranges::all_of(replicas, inside)) {
        together.push_back(shard.owner);
      } else if (!reported) {
        weak.Add(zone.first, shard);
      }
    }
  }
  ReportWeak(cluster, forecast, zones, weak, out);
  if (together.empty()) return;
  out->push_back({kRisk, "shard-in-one-zone", "No replica in another zone for " + cluster.Names(together),
                  "Add a replica in another zone. Repeat for each primary.",
                  NewReplicaCommands(cluster, together[0], &kZoneLevel)});
  const auto spans_zones = [&](NodeIndex owner) {
    return std::ranges::any_of(cluster.ShardNodes(owner),
                               [&](NodeIndex node) { return cluster[node].zone() != cluster[owner].zone(); });
  };
  if (std::ranges::all_of(together, spans_zones)) out->back().caused_by = LostCopies(cluster, together);
}

void CheckHosts(const Cluster& cluster, const StopForecast& forecast, Findings* out) {
  const Domains hosts(cluster, kHostLevel);
  WeakDomains weak;
  for (const auto& [host, nodes] : hosts.nodes) {
    if (hosts.nodes.size() == 1 && (host.starts_with("127.") || host == "::1")) return;  // a local trial
    for (const ShardForecast& shard : forecast.Without(nodes)) {
      if (!shard.serves()) weak.Add(host, shard);
    }
  }
  ReportWeak(cluster, forecast, hosts, weak, out);
}

}  // namespace

std::vector<std::string> NewReplicaCommands(const Cluster& cluster, NodeIndex primary, const DomainLevel* outside) {
  std::vector<Location> copies = {cluster[primary].location()};
  for (const NodeIndex replica : cluster.Up(cluster.replicas(primary))) copies.push_back(cluster[replica].location());
  const Nodes spares = Where(cluster.members(), [&](NodeIndex node) {
    if (!IsSpare(cluster, node)) return false;
    const proto::NodeStatus* const source = cluster.account(primary);
    return (source == nullptr || WhyWeaker(*cluster.account(node), *source).empty()) &&
           (outside == nullptr || cluster[node].location().*outside->domain != copies[0].*outside->domain);
  });
  if (spares.empty()) return AddReplica(cluster, primary);
  const NodeIndex best =
      std::ranges::min(spares, {}, [&](NodeIndex node) { return Neighbors::Of(cluster[node].location(), copies); });
  return {cluster.Command(best, "CLUSTER REPLICATE " + cluster[primary].id())};
}

void CheckRedundancy(const Cluster& cluster, Findings* out) {
  CheckReplicas(cluster, out);
  for (const NodeIndex primary : cluster.Up(cluster.owners())) CheckFailover(cluster, primary, out);
  const StopForecast forecast(cluster);
  // An outage has findings of its own, and would be blamed on every host and zone.
  const auto is_out = [](const ShardForecast& shard) { return !shard.serves() || shard.fails_over; };
  if (std::ranges::any_of(forecast.Without({}), is_out)) return;
  CheckZones(cluster, forecast, out);
  CheckHosts(cluster, forecast, out);
}

}  // namespace skein::bus::diagnosis
