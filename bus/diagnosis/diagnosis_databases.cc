// Whole databases: their sizes, the members that cannot store them, and changes of their placement.
#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus::diagnosis {
namespace {

// This is well below the threshold of memory-limit, because the remedy may be a larger machine.
constexpr uint64_t kLargeDatabasePercent = 70;

void CheckWholeDatabaseSize(const Cluster& cluster, NodeIndex node, Findings* out) {
  const proto::NodeStatus& status = *cluster.account(node);
  std::set<uint32_t> numbers;
  uint64_t bytes = 0;
  for (const proto::NodeStatus::Databases::Whole& whole : status.databases().whole()) {
    if (!whole.owned() || whole.bytes() == 0) continue;
    numbers.insert(whole.number());
    bytes += whole.bytes();
  }
  const uint64_t system = status.system_memory();
  const bool configured = status.max_memory() != 0 && (system == 0 || status.max_memory() <= system);
  const uint64_t limit = configured ? status.max_memory() : system;
  if (limit == 0 || bytes * 100 / limit < kLargeDatabasePercent) return;
  const bool several = numbers.size() > 1;
  out->push_back({kRisk, "whole-database-large",
                  absl::StrCat(several ? "Whole databases " : "Whole database ", absl::StrJoin(numbers, ", "),
                               several ? " use " : " uses ", bytes * 100 / limit, "% of the ",
                               configured ? "maxmemory" : "memory", " of ", cluster.Name(node)),
                  absl::StrCat("A whole database cannot be spread over several shards. Delete keys that you no longer "
                               "need, such as finished jobs, or ",
                               configured ? "raise maxmemory on every node of this shard if the machines have room."
                                          : "give every node of this shard more memory.")});
  if (configured) out->back().commands = {cluster.Command(node, "CONFIG SET maxmemory NEW_LIMIT")};
}

void CheckUnreachableKeys(const Cluster& cluster, Findings* out) {
  std::map<uint32_t, Nodes> holders;
  for (const NodeIndex node : cluster.members()) {
    if (cluster.account(node) == nullptr) continue;
    const auto& numbers = cluster.account(node)->databases().unreachable();
    for (const uint32_t number : std::set<uint32_t>(numbers.begin(), numbers.end())) holders[number].push_back(node);
  }
  for (const auto& [number, nodes] : holders) {
    const DatabasePlacement placement = cluster.topology().databases.Of(number);
    // A node that has not learned of the last change would prompt the advice to undo it.
    const Nodes informed =
        Where(nodes, [&](NodeIndex node) { return cluster[node].placements.Of(placement.database) == placement; });
    if (placement.changing() || informed.empty()) continue;
    out->push_back(
        {kProblem,
         "database-keys-unreachable",
         absl::StrCat("Database ", number, " is ", placement.whole ? "whole" : "sharded",
                      ", so clients cannot reach the keys on ", cluster.Names(informed),
                      " that were stored while it was ", placement.whole ? "sharded" : "whole"),
         "Change the database back to read or delete those keys. That is refused while it has other keys, so first "
         "copy those to another database and empty this one.",
         {cluster.Command(informed[0],
                          absl::StrCat("CLUSTER DATABASE ", number, placement.whole ? " SHARDED" : " WHOLE"))}});
  }
}

void CheckPlacementChange(const Cluster& cluster, const DatabasePlacement& change, Findings* out) {
  const Nodes awaited = Where(cluster.members(), [&](NodeIndex node) {
    return cluster[node].placements.Of(change.database) < change.At(DatabasePlacement::Stage::kAgreed);
  });
  if (awaited.empty()) return;
  out->push_back(
      {kProblem, "database-change-pending",
       absl::StrCat("Database ", change.database, " is closed while it is being made ",
                    change.whole ? "sharded" : "whole", ", and the change waits for ", cluster.Names(awaited)),
       "Bring those nodes back, or let them finish loading. If one is lost for good, remove it from the "
       "cluster. The change then ends by itself."});
  out->back().caused_by = cluster.Lost(awaited);
}

void CheckWholeDatabaseSupport(const Cluster& cluster, uint32_t highest, Findings* out) {
  const auto has_too_few = [&](NodeIndex node) {
    const uint32_t count = cluster.account(node) == nullptr ? 0 : cluster.account(node)->databases().count();
    return count != 0 && count <= highest;
  };
  const Nodes nodes =
      Where(cluster.members(), [&](NodeIndex node) { return !cluster[node].witness && has_too_few(node); });
  if (nodes.empty()) return;
  out->push_back({kRisk, "whole-database-unsupported",
                  absl::StrCat(cluster.Names(nodes), " cannot store or serve whole database ", highest,
                               ", because the directive databases is too low"),
                  absl::StrCat("Set databases to at least ", highest + 1,
                               " in their configuration files, and restart them one at a time.")});
}

}  // namespace

void CheckWholeDatabases(const Cluster& cluster, Findings* out) {
  const DatabasePlacement* highest = nullptr;
  for (const DatabasePlacement& placement : cluster.topology().databases.all()) {
    if (placement.changing()) CheckPlacementChange(cluster, placement, out);
    if (placement.whole) highest = &placement;
  }
  if (highest != nullptr) CheckWholeDatabaseSupport(cluster, highest->database, out);
  CheckUnreachableKeys(cluster, out);
  for (const NodeIndex node : cluster.members()) {
    if (cluster.account(node) != nullptr) CheckWholeDatabaseSize(cluster, node, out);
  }
}

}  // namespace skein::bus::diagnosis
