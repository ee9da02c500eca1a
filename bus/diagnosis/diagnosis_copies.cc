#include "bus/diagnosis/diagnosis_copies.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/copies/log_version.h"

namespace skein::bus::diagnosis {
namespace {

using copies::Surplus;

bool ReportsHistory(const Cluster& cluster, NodeIndex node) {
  return cluster.answer(node) != nullptr && cluster.answer(node)->copy().log_size() != 0;
}

std::vector<copies::LogVersion> LogsOf(const Cluster& cluster, NodeIndex node) {
  std::vector<copies::LogVersion> logs;
  if (!ReportsHistory(cluster, node)) return logs;
  for (const proto::DataCopy::Log& log : cluster.answer(node)->copy().log()) {
    copies::LogVersion& version = logs.emplace_back();
    for (const auto& reign : log.reign()) version.reigns.push_back({reign.id(), reign.epoch(), reign.bytes()});
  }
  return logs;
}

std::optional<Surplus> SurplusOf(const Cluster& cluster, NodeIndex node, NodeIndex other) {
  return copies::SurplusOf(LogsOf(cluster, node), LogsOf(cluster, other));
}

// Whether `successor` fetches all that `node` has beyond it when it is promoted.
bool IsFetchedFrom(const Cluster& cluster, NodeIndex node, NodeIndex successor) {
  return !cluster[node].primary && !cluster[successor].primary &&
         std::ranges::equal(LogsOf(cluster, node), LogsOf(cluster, successor), [](const auto& log, const auto& other) {
           const copies::Relation relation = Compare(log, other);
           return relation == copies::Relation::kIncluded || relation == copies::Relation::kExtends;
         });
}

uint64_t KeysOf(const Cluster& cluster, NodeIndex node) {
  return cluster.answer(node) == nullptr ? 0 : cluster.answer(node)->keys();
}

bool IsInSync(const Cluster& cluster, NodeIndex node) {
  return cluster.Configuration(node) != nullptr && cluster.IsElectable(node) && !HasLostCopy(cluster, node);
}

bool HasBetterCopy(const Cluster& cluster, NodeIndex a, NodeIndex b) {
  if (cluster.IsComplete(a) != cluster.IsComplete(b)) return cluster.IsComplete(a);
  if (const std::optional<Surplus> surplus = SurplusOf(cluster, a, b)) {
    // If the logs have diverged, the writes of a later primary outrank the unreplicated tail of an earlier one.
    const auto rank = [&](NodeIndex node, const Surplus& own) {
      return std::tuple(own.bytes != 0, own.later_epoch, IsInSync(cluster, node), own.bytes, cluster[node].primary);
    };
    return rank(a, *surplus) > rank(b, *SurplusOf(cluster, b, a));
  }
  // Offsets say nothing about unrelated logs, but they are all that is known of a node that reports no history.
  const bool unrelated = ReportsHistory(cluster, a) && ReportsHistory(cluster, b);
  // Gossip shows 0 until it has brought the offset of a restarted node.
  const auto unknown = [&](NodeIndex node) { return cluster[node].offset == 0 && KeysOf(cluster, node) != 0; };
  const auto rank = [&](NodeIndex node) {
    return std::tuple(IsInSync(cluster, node), KeysOf(cluster, node) != 0, cluster.IsSynced(node),
                      unrelated || unknown(a) || unknown(b) ? 0 : cluster[node].offset, KeysOf(cluster, node),
                      cluster[node].primary);
  };
  return rank(a) > rank(b);
}

// The comparison is by pairs and need not be transitive, so the copy that the fewest others beat is chosen.
NodeIndex BestCopy(const Cluster& cluster, const Nodes& nodes) {
  return std::ranges::max(nodes, {}, [&](NodeIndex node) {
    const auto beats = [&](NodeIndex other) { return other != node && HasBetterCopy(cluster, other, node); };
    return std::pair(-std::ranges::count_if(nodes, beats), cluster[node].id());
  });
}

}  // namespace

Copies::Copies(const Cluster& cluster, const Nodes& candidates)
    : cluster_(cluster), best_(BestCopy(cluster, candidates)), candidates_(candidates) {
  for (const NodeIndex node : cluster.ShardNodes(best_)) {
    if (node != best_) (cluster.MayBeRunning(node) ? others_ : unreachable_).push_back(node);
  }
}

std::string Copies::Describe(NodeIndex node) const {
  std::string text = absl::StrCat(cluster_.Name(node), cluster_[node].primary ? " (primary, " : " (replica, ");
  if (cluster_.answer(node) == nullptr) return text + "no answer)";
  absl::StrAppend(&text, KeysOf(cluster_, node), " keys", IsInSync(cluster_, node) ? ", in sync" : "");
  if (!cluster_.IsComplete(node)) return text + ", incomplete)";
  if (!ReportsHistory(cluster_, node)) return absl::StrCat(text, ", offset ", cluster_[node].offset, ", no history)");
  if (node == best_ || !ReportsHistory(cluster_, best_)) {
    return absl::StrCat(text, ", offset ", cluster_[node].offset, ")");
  }
  const std::optional<Surplus> surplus = SurplusOf(cluster_, node, best_);
  if (!surplus.has_value()) return text + ", unrelated history)";
  const uint64_t ahead = surplus->bytes, behind = SurplusOf(cluster_, best_, node)->bytes;
  if (ahead == 0 && behind == 0) text += ", same writes";
  if (ahead != 0 && behind != 0) text += ", diverged";
  if (ahead != 0) absl::StrAppend(&text, ", ", ahead, " bytes ahead");
  if (behind != 0) absl::StrAppend(&text, ", ", behind, " bytes behind");
  return text + ")";
}

std::string Copies::Loss() const {
  std::string text;
  Nodes unknown = unreachable_;
  for (const NodeIndex node : others_) {
    const std::string name = cluster_.Name(node);
    if (cluster_.answer(node) == nullptr || !cluster_.IsComplete(node)) {
      unknown.push_back(node);
    } else if (const std::optional<Surplus> surplus = SurplusOf(cluster_, node, best_)) {
      if (surplus->bytes == 0) continue;
      absl::StrAppend(&text, " ", name, " loses ", surplus->bytes, " bytes of writes",
                      IsFetchedFrom(cluster_, node, best_) ? " if the new primary cannot fetch them." : ".");
    } else if (const uint64_t keys = KeysOf(cluster_, node); keys != 0) {
      absl::StrAppend(&text, " The ", keys, " keys of ", name, " are replaced, and the logs cannot show which copy is ",
                      "newer.");
    }
  }
  if (!text.empty()) {
    text += " Back up that data first.";
  } else if (unknown.size() == unreachable_.size()) {
    text = absl::StrCat(" No reachable copy has a write that ", cluster_.Name(best_), " lacks.");
  }
  if (!unknown.empty()) absl::StrAppend(&text, " Writes that exist only on ", cluster_.Names(unknown), " are lost.");
  return text;
}

std::string Copies::Obstacle() const {
  const auto incomplete = [this](NodeIndex node) {
    return cluster_.Name(node) + " has incomplete data (with appendonly yes, a restart loads its last complete copy)";
  };
  if (!cluster_.IsComplete(best_)) return incomplete(best_);
  for (const NodeIndex node : others_) {
    for (const NodeIndex one : {node, best_}) {
      if (cluster_.answer(one) == nullptr) return cluster_.Name(one) + " may be running but has not answered";
    }
    if (!cluster_.IsComplete(node) && cluster_.Setting(node, "appendonly") == "yes") return incomplete(node);
    if (std::ranges::count(candidates_, node) == 0 && HasBetterCopy(cluster_, node, best_)) {
      return cluster_.Name(node) + " is running and its copy may be better";
    }
  }
  return "";
}

Finding Copies::Show(Finding finding) const {
  absl::StrAppend(&finding.fix, " Copies: ", Describe(best_));
  for (const NodeIndex node : others_) absl::StrAppend(&finding.fix, "; ", Describe(node));
  for (const NodeIndex node : unreachable_) absl::StrAppend(&finding.fix, "; ", cluster_.Name(node), " (unreachable)");
  finding.fix += ".";
  return finding;
}

Finding Copies::Vet(Finding finding) const {
  finding.may_lose += Loss();
  if (const std::string obstacle = Obstacle(); !obstacle.empty()) {
    finding.commands.clear();
    absl::StrAppend(&finding.fix, " Do not promote a node yet: ", obstacle,
                    ". Ask again later, or stop that node to give up its copy.");
  }
  return Show(std::move(finding));
}

}  // namespace skein::bus::diagnosis
