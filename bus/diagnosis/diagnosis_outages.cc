// Unreachable nodes and unserved slots.
#include <algorithm>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/diagnosis/diagnosis_checks.h"
#include "bus/diagnosis/diagnosis_copies.h"

namespace skein::bus::diagnosis {
namespace {

constexpr char kLostNode[] = "ops/runbooks/lost-node.md";
constexpr char kLostShard[] = "ops/runbooks/lost-shard.md";
constexpr char kLostMajority[] = "ops/runbooks/lost-majority.md";
constexpr char kSplitBrain[] =
    " If the unreachable nodes are still running behind a network partition, both sides may accept writes, and the "
    "writes of one side are lost. Stop those nodes first.";

std::string Forget(const Cluster& cluster, NodeIndex on, NodeIndex gone) {
  return cluster.Command(on, "CLUSTER FORGET " + cluster[gone].id());
}

// The reachable primary that should receive slots without an owner; kNobody if there is none.
NodeIndex SlotRecipient(const Cluster& cluster) {
  Nodes primaries = cluster.Up(cluster.owners());
  if (primaries.empty())
    primaries = Where(cluster.Up(cluster.members()),
                      [&](NodeIndex node) { return cluster[node].primary && !cluster[node].witness; });
  // A governed shard takes slots only by a decision of its voters.
  std::erase_if(primaries,
                [&](NodeIndex node) { return cluster.Configuration(node) != nullptr && !cluster.HasMajority(node); });
  if (primaries.empty()) return kNobody;
  if (cluster.topology().unsharded) {
    // An empty node must not become the primary beside a converted server, nor beside what may be one.
    if (std::ranges::any_of(primaries, [&](NodeIndex node) { return cluster.account(node) == nullptr; }))
      return kNobody;
    return std::ranges::max(
        primaries, {}, [&](NodeIndex node) { return std::pair(cluster.account(node)->keys(), cluster[node].id()); });
  }
  return std::ranges::min(primaries, {},
                          [&](NodeIndex node) { return std::tie(cluster[node].slot_count, cluster[node].id()); });
}

void AssignSlots(const Cluster& cluster, NodeIndex on, const std::vector<SlotRange>& slots, Finding* finding) {
  std::string words = "CLUSTER ADDSLOTSRANGE";
  for (const SlotRange& range : slots) absl::StrAppend(&words, " ", range.first, " ", range.last);
  finding->commands.push_back(cluster.Command(on, words));
  // The former owner's claim must not win if it returns. ADDSLOTS raises the epoch only with a majority.
  if (cluster.topology().unsharded || !cluster.topology().quorum.groups.empty()) return;
  if (cluster.Mode(on).governed) return;
  finding->commands.push_back(cluster.Command(on, "CLUSTER BUMPEPOCH"));
}

// The lost nodes that keep any shard from serving.
Nodes AllOutageCauses(const Cluster& cluster) {
  if (cluster.Lost(cluster.members()).empty()) return {};
  std::set<NodeIndex> causes;
  for (const NodeIndex owner : cluster.owners()) {
    const bool stopped = !StopReason(cluster.topology(), owner, cluster.account(owner)).empty();
    for (const NodeIndex node : cluster.OutageCauses(owner, stopped)) causes.insert(node);
  }
  return {causes.begin(), causes.end()};
}

void CheckState(const Cluster& cluster, Findings* out) {
  const Nodes causes = AllOutageCauses(cluster);
  if (!cluster.topology().ok) {
    out->push_back({kProblem,
                    "cluster-down",
                    "The cluster is down: " + cluster.topology().why_not_ok,
                    "Resolve the other findings. If there are none, read the recent events.",
                    {cluster.Command(0, "CLUSTER EVENTS")}});
    out->back().caused_by = causes;
    return;
  }
  for (const NodeIndex node : cluster.members()) {
    const proto::NodeStatus* const account = cluster.account(node);
    if (node == 0 || account == nullptr || account->fail_reason().empty()) continue;
    out->push_back({kProblem,
                    "cluster-down",
                    absl::StrCat(cluster.Name(node), " considers the cluster down: ", account->fail_reason()),
                    "Ask that node for its diagnosis.",
                    {cluster.Command(node, "CLUSTER DOCTOR")}});
    out->back().caused_by = causes;
  }
}

// `replicas` are reachable, and there is at least one.
Finding LostPrimary(const Cluster& cluster, NodeIndex primary, const Nodes& replicas) {
  const Copies copies(cluster, replicas);
  const NodeIndex best = copies.best();
  const std::string down = cluster.PrimaryFailure(primary);
  const std::string fix =
      "Restart the primary with its data directory. If you cannot, promote its most up-to-date replica.";
  std::string loss = absl::StrCat("Writes that ", cluster.Name(best), " has not received.");
  if (!cluster.IsSynced(best))
    loss += " It has not completed a synchronization, so ANY OR ALL KEYS of the shard may be missing.";
  // A voter that has forgotten the primary sees its slots as unassigned, and never elects a successor.
  const Nodes voting = Where(cluster.Voting(primary), [&](NodeIndex voter) {
    const proto::NodeStatus* const status = cluster.account(voter);
    return status == nullptr || !status->has_slots_assigned() ||
           status->slots_assigned() + cluster[primary].slot_count > cluster.topology().slots_assigned;
  });
  if (2 * voting.size() <= cluster.Voters(primary).size()) {
    return copies.Vet({kProblem,
                       "failover-without-majority",
                       down + ", and too few voters are left to elect a replica",
                       fix,
                       {cluster.Takeover(best)},
                       loss + kSplitBrain,
                       kLostMajority});
  }
  const auto declines = [&](NodeIndex node) {
    return cluster.account(node) != nullptr && !cluster.account(node)->why_not_candidate().empty();
  };
  if (std::ranges::all_of(replicas, declines)) {
    return copies.Vet({kProblem,
                       "failover-blocked",
                       absl::StrCat(down, ", and ", cluster.Name(best),
                                    " does not stand for election: ", cluster.account(best)->why_not_candidate()),
                       fix,
                       {cluster.Command(best, "CLUSTER FAILOVER FORCE")},
                       loss,
                       kLostNode});
  }
  return copies.Show({kProblem,
                      "failover-pending",
                      down + "; an automatic failover is expected",
                      "Wait two node timeouts. If no replica is elected, read its events.",
                      {cluster.Command(best, "CLUSTER EVENTS")},
                      loss,
                      kLostNode});
}

// A reachable primary cannot write because replicas that vote for it are gone. Adds them to `reported`.
void CheckWitnesses(const Cluster& cluster, NodeIndex primary, Nodes* reported, Findings* out) {
  if (cluster.HasMajority(primary)) return;
  const Nodes gone = cluster.Down(cluster.Voters(primary));
  // Lost owners have findings of their own, which must be resolved first.
  if (gone.empty() || std::ranges::any_of(gone, [&](NodeIndex node) { return cluster[node].slot_count != 0; })) return;
  Finding finding{kProblem,
                  "voters-down",
                  absl::StrCat("Primary ", cluster.Name(primary),
                               " has no majority, because these voters are unreachable: ", cluster.Names(gone)),
                  "Restart one of them. If they are gone for good, remove them.",
                  {},
                  absl::StrCat("Nothing, unless one of them was promoted in the meantime.", kSplitBrain),
                  kLostMajority};
  for (const NodeIndex node : gone) finding.commands.push_back(Forget(cluster, primary, node));
  finding.caused_by = cluster.Lost(gone);
  reported->insert(reported->end(), gone.begin(), gone.end());
  out->push_back(std::move(finding));
}

std::vector<SlotRange> UnassignedSlots(const Topology& topology) {
  std::vector<SlotRange> gaps;
  for (uint32_t i = 0; i < kSlots; ++i) {
    if (topology.owner[i] != kNobody) continue;
    const auto slot = static_cast<uint16_t>(i);
    if (gaps.empty() || gaps.back().last + 1 != slot) gaps.push_back({slot, slot});
    gaps.back().last = slot;
  }
  return gaps;
}

void CheckCoverage(const Cluster& cluster, Findings* out) {
  const Topology& topology = cluster.topology();
  if (topology.slots_assigned == kSlots || CheckFormation(cluster, out)) return;
  Finding finding{
      kProblem,
      "slots-unassigned",
      absl::StrCat(kSlots - topology.slots_assigned, " slots have no owner"),
      "If this node has yet to join or form its cluster, wait or use CLUSTER MEET. If the owner was forgotten but "
      "still has its data, add it again with CLUSTER MEET. Otherwise assign the slots.",
      {},
      "Any keys that another node still holds in these slots.",
      kLostShard};
  // A replica does not forget its own primary, so it can still take over the slots with their keys.
  const Nodes stranded = Where(cluster.Up(cluster.members()), [&](NodeIndex node) {
    return !cluster[node].primary && cluster[node].primary_index == kNobody &&
           (cluster.account(node) == nullptr || cluster.account(node)->keys() != 0);
  });
  if (!stranded.empty()) {
    finding.fix = absl::StrCat("Replicas of a forgotten primary may hold their keys: ", cluster.Names(stranded),
                               ". If that primary is running, add it again with CLUSTER MEET. Otherwise ask a replica "
                               "for its diagnosis. To give up the keys instead, stop them and ask again.");
    finding.commands = {cluster.Command(stranded[0], "CLUSTER DOCTOR")};
    finding.may_lose = "Nothing.";
  } else if (const NodeIndex recipient = SlotRecipient(cluster); recipient != kNobody) {
    AssignSlots(cluster, recipient, UnassignedSlots(topology), &finding);
  }
  out->push_back(std::move(finding));
}

// A converted server that has joined an unsharded cluster after that had formed.
void CheckUnservedData(const Cluster& cluster, Findings* out) {
  if (!cluster.topology().unsharded || cluster.owners().empty()) return;
  for (const NodeIndex node : cluster.members()) {
    const proto::NodeStatus* const account = cluster.account(node);
    if (account == nullptr || account->keys() == 0 || !cluster[node].primary ||
        cluster[node].shard_id() == cluster[cluster.owners()[0]].shard_id()) {
      continue;
    }
    out->push_back({kProblem,
                    "unserved-data",
                    absl::StrCat(cluster.Name(node), " has ", account->keys(),
                                 " keys that are not served, because the cluster has formed without them"),
                    "To serve them instead of the cluster's data, stop all nodes, delete this node's nodes.conf, empty "
                    "the others' data directories, and start this node first. To discard them, restart this node "
                    "without its AOF and RDB files.",
                    {},
                    "ALL KEYS of either the cluster or this node."});
  }
}

void CheckForeignKeys(const Cluster& cluster, Findings* out) {
  for (const NodeIndex node : cluster.members()) {
    const proto::NodeStatus* const status = cluster.account(node);
    if (status == nullptr || status->foreign_keys() == 0) continue;
    // A replica may only be lagging, unless it is all that is left of a shard without slots.
    const NodeIndex primary = cluster[node].primary_index;
    const bool stranded = primary == kNobody || (!cluster.IsUp(primary) && cluster[primary].slot_count == 0);
    if (cluster[node].primary ? cluster.topology().unsharded : !stranded) continue;  // see CheckUnservedData
    out->push_back({kRisk,
                    "unserved-data",
                    absl::StrCat(cluster.Name(node), " has ", status->foreign_keys(),
                                 " keys that are not served, because other shards own their slots, between ",
                                 status->first_foreign_slot(), " and ", status->last_foreign_slot()),
                    "They may exist nowhere else. If the node has not moved them to a file after a node timeout, "
                    "follow the runbook before you remove it or reshard.",
                    {},
                    "Newer values of the same keys, if you restore these.",
                    "ops/runbooks/lost-keys.md"});
  }
}

void CheckLostKeysFiles(const Cluster& cluster, Findings* out) {
  for (const NodeIndex node : cluster.members()) {
    const proto::NodeStatus* const status = cluster.account(node);
    if (status == nullptr || status->lost_keys_files() == 0) continue;
    out->push_back({kRisk,
                    "lost-keys",
                    absl::StrCat(cluster.Name(node), " has saved keys in lost-keys-*.rdb (files: ",
                                 status->lost_keys_files(), "), because another shard took their slots without them"),
                    "The keys may exist nowhere else. Restore the files in that node's data directory with skein-admin "
                    "restore --merge, unless you do not need the keys. Then delete the files.",
                    {},
                    "Newer values of the same keys, if you restore these.",
                    "ops/runbooks/lost-keys.md"});
  }
}

Finding ReplacedShard(const Cluster& cluster, const LostShardStatus& lost) {
  Finding finding{kProblem,
                  "shard-lost",
                  absl::StrCat("New nodes have replaced every node of a shard with ", cluster[lost.primary].slot_count,
                               " slots, whose primary was ", cluster.Name(lost.primary)),
                  "If one of the old data directories still exists, restart its node with it. Otherwise ",
                  {},
                  absl::StrCat("ALL KEYS in these slots.", kSplitBrain),
                  kLostShard};
  if (lost.obstacle.empty()) {
    finding.fix += "let a spare node take over the slots.";
    finding.commands.push_back(cluster.Command(0, "CLUSTER REPLACE-LOST-SHARDS"));
  } else {
    absl::StrAppend(&finding.fix, "follow the runbook. No spare node can take over now: ", lost.obstacle, ".");
  }
  return finding;
}

void CheckPastLosses(const Cluster& cluster, Findings* out) {
  for (const NodeIndex node : cluster.members()) {
    if (!cluster[node].replaced_lost_shard) continue;
    out->push_back({kNote,
                    "shard-replaced",
                    cluster.Name(node) + " has taken over the slots of a lost shard, without its keys",
                    "Restore the keys from a backup if you need them. This finding ends a day after the loss.",
                    {cluster.Command(0, "CLUSTER EVENTS")},
                    "Nothing more.",
                    kLostShard});
  }
}

}  // namespace

Finding LostShard(const Cluster& cluster, NodeIndex node) {
  for (const LostShardStatus& status : cluster.topology().lost_shards) {
    if (status.primary == node) return ReplacedShard(cluster, status);
  }
  const Nodes running =
      Where(cluster.ShardNodes(node), [&](NodeIndex other) { return !cluster.IsUp(other) && cluster[other].link_up; });
  if (!running.empty()) {
    return Copies(cluster, running)
        .Show(
            {kProblem,
             "shard-stopped",
             absl::StrCat("The shard of ", cluster.Name(node), " has stopped: ", cluster.Names(running),
                          " is running but has stalled, and no replica can take over"),
             "Check its disk and any long-running command. If it does not recover, restart it with its data directory.",
             {cluster.Command(running[0], "INFO persistence")}});
  }
  const ShardConfiguration* const configuration = cluster.Configuration(node);
  const bool orphan = cluster[node].slot_count == 0;
  // A governed shard keeps its slots until all its nodes are forgotten.
  Nodes lost = configuration != nullptr ? cluster.Down(cluster.ShardNodes(node)) : cluster.replicas(node);
  std::erase(lost, node);
  lost.push_back(node);
  Finding finding{
      kProblem,
      "shard-down",
      absl::StrCat("Every node of a shard with ",
                   orphan ? "a forgotten primary and unassigned" : absl::StrCat(cluster[node].slot_count),
                   " slots is unreachable: ", cluster.Names(lost)),
      "Restart one of them with its data directory. Only if all copies are gone, assign the slots to another primary.",
      {},
      absl::StrCat("ALL KEYS in these slots.", kSplitBrain),
      kLostShard};
  if (configuration != nullptr && CommitsInMemory(cluster)) {
    finding.fix =
        "If one of them is still running, reconnect it. Do not restart it, because in this shard a "
        "copy ends with its process. Start those that have ended, and ask again. Only if none of them will return, "
        "assign the slots to another primary.";
  } else if (configuration != nullptr) {
    const Nodes copies = cluster.Down(configuration->members);
    finding.fix += copies.empty() ? " None of them is in sync, so ask again after the restart."
                                  : " Only an in-sync copy can be elected: " + cluster.Names(copies) + ".";
  }
  if (const Nodes unsure = Where(lost, [&](NodeIndex one) { return cluster.MayBeRunning(one); }); !unsure.empty()) {
    finding.fix += " Ask again later: " + cluster.Names(unsure) + " may be running but has not answered.";
    return finding;
  }
  const NodeIndex recipient = SlotRecipient(cluster);
  if (recipient == kNobody) return finding;
  for (const NodeIndex gone : lost) finding.commands.push_back(Forget(cluster, recipient, gone));
  if (!orphan) {
    AssignSlots(cluster, recipient, cluster[node].slots, &finding);
  } else if (cluster.Orphans().size() == 1) {
    AssignSlots(cluster, recipient, UnassignedSlots(cluster.topology()), &finding);
  } else {
    finding.fix += " The slots can be assigned once no other shard has a forgotten primary.";
  }
  return finding;
}

Finding WipedBootstrapNode(const Cluster& cluster) {
  const BootstrapConflict& conflict = *cluster.topology().bootstrap_conflict;
  const proto::NodeStatus* const own = cluster.answer(0);
  return {kProblem,
          "bootstrap-conflict",
          absl::StrCat(cluster.Name(0), " does not serve: cluster-bootstrap has given it all slots, but ",
                       conflict.caller_address, " expects a member of its own cluster at this address"),
          absl::StrCat("Stop this node and remove cluster-bootstrap. Restart it with its original data directory, or "
                       "else with an empty one, and add it to that cluster. Only if it is meant to be a separate "
                       "cluster, send it CLUSTER FORGET ",
                       conflict.caller_id, "."),
          {},
          absl::StrCat("The ", own == nullptr ? "" : absl::StrCat(own->keys(), " "),
                       "keys on this node, unless you keep its current directory."),
          "ops/runbooks/wiped-bootstrap-node.md"};
}

bool CheckForgotten(const Cluster& cluster, Findings* out) {
  const Nodes peers = Where(cluster.Up(cluster.members()), [](NodeIndex node) { return node != 0; });
  const Nodes unaware = Where(peers, [&](NodeIndex node) { return cluster[node].forgot_us; });
  if (2 * unaware.size() <= peers.size()) return false;
  const std::string meet = absl::StrCat("CLUSTER MEET ", cluster.Host(0), " ", cluster[0].client_port(/*tls=*/false),
                                        " ", cluster[0].bus_port);
  Finding finding{
      kProblem,
      "node-forgotten",
      absl::StrCat(cluster.Name(0), " was forgotten by ", cluster.Names(unaware), " (CLUSTER FORGET or RESET)"),
      "If it was removed on purpose, stop it. Otherwise add it again.",
      {cluster.Command(unaware[0], meet)},
      "Its own keys, if it is a replica whose primary has different data."};
  // This node cannot see whether the others have assigned its shard's slots again, and written to them.
  const NodeIndex owner = cluster[0].primary ? NodeIndex{0} : cluster[0].primary_index;
  if (owner != kNobody && cluster[owner].slot_count != 0 && !cluster[owner].forgot_us) {
    finding.fix = absl::StrCat(
        "Check who owns its shard's slots now. If another shard does, or if it was removed on purpose, stop it and "
        "keep its data files. Otherwise add it again: ",
        finding.commands[0]);
    finding.commands = {cluster.Command(unaware[0], "CLUSTER NODES")};
    finding.may_lose = "Nothing.";
  }
  out->push_back(std::move(finding));
  return true;
}

void CheckOutages(const Cluster& cluster, Findings* out) {
  CheckState(cluster, out);
  CheckPastLosses(cluster, out);
  Nodes reported;
  Nodes ungoverned;
  for (const NodeIndex owner : cluster.owners()) {
    if (cluster.Configuration(owner) == nullptr) {
      ungoverned.push_back(owner);
    } else {
      CheckGovernedOutage(cluster, owner, &reported, out);
    }
  }
  for (const NodeIndex primary : cluster.Down(ungoverned)) {
    const Nodes& replicas = cluster.replicas(primary);
    const Nodes reachable = cluster.Up(replicas);
    out->push_back(reachable.empty() ? LostShard(cluster, primary) : LostPrimary(cluster, primary, reachable));
    out->back().caused_by = cluster.OutageCauses(primary, /*lacks_copies=*/reachable.empty());
    // An unreachable replica may hold the best copy, so it is not offered for removal by itself.
    reported.insert(reported.end(), replicas.begin(), replicas.end());
    reported.push_back(primary);
  }
  for (const NodeIndex primary : cluster.Up(ungoverned)) CheckWitnesses(cluster, primary, &reported, out);
  const Nodes orphans = cluster.Orphans();
  for (const NodeIndex orphan : orphans) CheckGovernedOutage(cluster, orphan, &reported, out);
  if (orphans.empty()) CheckCoverage(cluster, out);
  CheckUnservedData(cluster, out);
  CheckForeignKeys(cluster, out);
  CheckLostKeysFiles(cluster, out);
  for (const NodeIndex node : cluster.Down(cluster.members())) {
    if (std::ranges::count(reported, node) != 0 || cluster.answer(node) != nullptr) continue;
    out->push_back({kRisk,
                    "node-down",
                    cluster.Name(node) + (cluster[node].fail ? " has failed" : " is unreachable"),
                    absl::StrCat(cluster[node].no_address ? "A node with a different ID answers at its address. " : "",
                                 "Restart it with its data directory. If it is gone for good, remove it."),
                    {Forget(cluster, 0, node)},
                    "Nothing, provided that the node is stopped. It owns no slots. If its shard has lost data, "
                    "restart it instead: its copy cannot be compared while it is down.",
                    kLostNode,
                    {node}});
  }
}

}  // namespace skein::bus::diagnosis
