#include "ops/admin/rolling.h"

#include <algorithm>

#include "ops/admin/base/command.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

std::string WhyUnhealthy(const NodeStatus& node) {
  if (node.state == NodeStatus::State::kLoading) return "is loading its data";
  if (!node.up()) return "cannot be checked: " + Message(node.error);
  if (!node.stopped.empty()) return "has stopped serving: " + node.stopped;
  if (node.cluster_state != "ok") return "reports cluster_state:" + node.cluster_state;
  if (node.awaits_admission() || (!node.primary && !node.following)) return "is not synchronized with its primary";
  return "";
}

}  // namespace

std::string FindUnhealthy(const std::vector<std::string>& names, const std::vector<NodeStatus>& nodes,
                          bool needs_replicas) {
  Slots served;
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (const std::string why = WhyUnhealthy(nodes[i]); !why.empty()) return names[i] + " " + why;
    served |= nodes[i].slots;
  }
  if (!served.all()) return "no running node serves slots " + RangesText(~served);
  for (size_t i = 0; needs_replicas && i < nodes.size(); ++i) {
    if (nodes[i].slots.any() && std::ranges::count(nodes, nodes[i].id, &NodeStatus::primary_id) == 0) {
      return names[i] + " has no replica";
    }
  }
  return "";
}

absl::StatusOr<std::vector<std::string>> AskForBatch(Connection& connection, const std::vector<std::string>& pending,
                                                     int64_t limit) {
  const std::string count = std::to_string(limit);
  Words words = {"CLUSTER", "PLAN-RESTART", count};
  words.insert(words.end(), pending.begin(), pending.end());
  ASSIGN_OR_RETURN(const Reply reply, connection.Try(words));
  std::vector<std::string> batch;
  RETURN_IF_ERROR(connection.Check(reply));
  for (const std::string& id : pending) {
    if (std::ranges::count(reply.elements, id, &Reply::text) != 0) batch.push_back(id);
  }
  return batch;
}

}  // namespace skein::admin
