#include "node/balance/zone_spread.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/hash/hash.h"
#include "bus/domains/failovers.h"
#include "node/balance/copies.h"

namespace skein::node {
namespace {

constexpr uint32_t kMostSettleDoublings = 6;

uint64_t SignatureOf(const bus::Topology& cluster, const std::vector<bool>& working) {
  uint64_t sum = 0;
  for (size_t i = 0; i < cluster.nodes.size(); ++i) {
    const bus::TopologyNode& node = cluster.nodes[i];
    sum += absl::HashOf(node.id(), node.shard_id(), node.zone(), node.location().host, node.primary, node.slot_count,
                        node.config_epoch, IsRunning(node), node.loading, node.no_failover, bool{working[i]});
  }
  return sum;
}

}  // namespace

bool ZoneSpread::Due(const bus::Topology& cluster, int64_t settle_ms, int64_t now_ms) {
  const auto is_working = [this](bus::NodeIndex node) -> bool { return working_[node]; };
  if (std::exchange(version_, cluster.version) != cluster.version) {
    working_ = FindWorkingReplicas(cluster);
    const bool was_at_rest = std::exchange(at_rest_, bus::FailoversWaitFor(cluster, is_working).empty());
    const uint64_t before = std::exchange(signature_, SignatureOf(cluster, working_));
    if (signature_ != before) {
      attempts_ = 0;
      chosen_.reset();
    }
    if (signature_ != before || !was_at_rest) changed_ms_ = now_ms;
  }
  if (!at_rest_ || now_ms - changed_ms_ < settle_ms << std::min(attempts_, kMostSettleDoublings)) return false;
  if (!chosen_.has_value()) {
    const std::vector<bus::NodeIndex> plan = bus::PlanFailovers(cluster, is_working);
    chosen_ = !plan.empty() && plan.front() == 0;
  }
  if (!*chosen_) return false;
  ++attempts_;
  changed_ms_ = now_ms;
  return true;
}

}  // namespace skein::node
