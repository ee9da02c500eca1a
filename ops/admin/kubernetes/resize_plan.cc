#include "ops/admin/kubernetes/resize_plan.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "fmt/format.h"

namespace skein::admin {
namespace {

struct PodNode {
  const Node* node = nullptr;
  std::string pod;
  std::string set;
  bool in_release = false;
  bool leaves = false;
  bool keeps_slots = false;
};

class ResizePlanner {
 public:
  ResizePlanner(const ClusterMap& map, std::string_view drain_status, const std::vector<StatefulSetSize>& sets,
                int primaries)
      : draining_(InfoField(drain_status, "draining_primaries")),
        leaving_(InfoField(drain_status, "leaving_nodes")),
        wanted_(primaries) {
    for (const Node& node : map.nodes) Add(node, sets);
  }

  ResizePlan Plan() {
    while (shards_ > wanted_) DissolveShard();
    for (const auto& [id, member] : members_) {
      if (!member.in_release) continue;
      if (member.node->failed && member.node->slots.none() && running_.contains(member.pod)) {
        plan_.forget.push_back(id);
        continue;
      }
      if (member.leaves && member.node->failed && HoldsNothing(*member.node)) {
        plan_.gone.push_back(member.pod);
        plan_.forget.push_back(id);
        continue;
      }
      PlanDrain(member);
      PlanWaits(member);
      if (member.leaves) plan_.forget.push_back(id);
      if (member.leaves || !member.node->failed) (member.leaves ? plan_.leaving : plan_.staying).push_back(member.pod);
    }
    return plan_;
  }

 private:
  bool IsDraining(const Node& node) const { return draining_.find(node.id) != std::string::npos; }

  // A replica may have the last copy of its shard unless the primary is running.
  bool HoldsNothing(const Node& node) const {
    const auto primary = members_.find(node.shard());
    return primary == members_.end() || primary->second.node->slots.none() || !primary->second.node->failed;
  }

  void Add(const Node& node, const std::vector<StatefulSetSize>& sets) {
    PodNode& member = members_[node.id];
    member.node = &node;
    member.pod = node.hostname.substr(0, node.hostname.find('.'));
    const size_t dash = member.pod.rfind('-');
    member.set = member.pod.substr(0, dash);
    const std::optional<uint64_t> ordinal = ops::ParseNumber(member.pod.substr(dash + 1));
    const auto set = std::ranges::find(sets, member.set, &StatefulSetSize::name);
    member.in_release = set != sets.end() && ordinal.has_value();
    member.leaves = member.in_release && *ordinal >= static_cast<uint64_t>(set->pods);
    member.keeps_slots = node.slots.any() && !IsDraining(node);
    if (!node.failed) running_.insert(member.pod);
    if (!node.failed && !member.leaves) ++staying_in_shard_[node.shard()];
    if (member.keeps_slots) {
      ++shards_;
      ++primaries_in_set_[member.set];
    }
  }

  // Picks the shard of which the fewest pods stay, then one in the zone with the most primaries.
  void DissolveShard() {
    const auto rank = [this](const PodNode& member) {
      return std::tuple(-staying_in_shard_[member.node->id], primaries_in_set_[member.set], member.leaves, member.pod);
    };
    PodNode* best = nullptr;
    for (auto& [id, member] : members_) {
      if (member.keeps_slots && (best == nullptr || rank(member) > rank(*best))) best = &member;
    }
    --shards_;
    if (best == nullptr) return;
    best->keeps_slots = false;
    --primaries_in_set_[best->set];
    plan_.drains.push_back({best->pod, "SLOTS"});
  }

  // Both cancellations undo a resize that was given up.
  void PlanDrain(const PodNode& member) {
    const bool marked = leaving_.find(member.node->id) != std::string::npos;
    if (IsDraining(*member.node) && staying_in_shard_[member.node->id] > 0 && shards_ < wanted_) {
      ++shards_;
      plan_.drains.push_back({member.pod, "CANCEL"});
    } else if (member.leaves != marked) {
      plan_.drains.push_back({member.pod, marked ? "CANCEL" : "NODE"});
    }
  }

  void PlanWaits(const PodNode& member) {
    const Node& node = *member.node;
    if (member.leaves && node.failed) {
      plan_.waits.push_back(
          fmt::format("{} is down and may have the only copy of its keys. If the pod has been removed, bring it back "
                      "with kubectl scale. If it is permanently lost, run CLUSTER FORGET {}",
                      member.pod, node.id));
    }
    if (node.slots.any() && (member.leaves || !member.keeps_slots)) {
      plan_.waits.push_back(member.pod + " still has slots");
      if (!member.leaves) plan_.emptying.push_back(member.pod);
    }
    const auto primary = members_.find(node.shard());
    if (!member.leaves && !node.failed && primary != members_.end() && primary->second.leaves) {
      plan_.waits.push_back(member.pod + " is still a replica of " + primary->second.pod);
    }
  }

  const std::string draining_;
  const std::string leaving_;
  const int wanted_;
  int shards_ = 0;                          // that keep their slots
  std::map<std::string, PodNode> members_;  // by ID
  std::set<std::string> running_;           // pods
  std::map<std::string, int> staying_in_shard_;
  std::map<std::string, int> primaries_in_set_;
  ResizePlan plan_;
};

}  // namespace

ResizePlan PlanResize(const ClusterMap& map, std::string_view drain_status, const std::vector<StatefulSetSize>& sets,
                      int primaries) {
  return ResizePlanner(map, drain_status, sets, primaries).Plan();
}

}  // namespace skein::admin
