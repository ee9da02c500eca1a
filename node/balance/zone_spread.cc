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

uint64_t SignatureOf(const bus::Topology& cluster) {
  uint64_t sum = 0;
  for (const bus::TopologyNode& node : cluster.nodes) {
    sum += absl::HashOf(node.id(), node.shard_id(), node.zone(), node.location().host, node.primary, node.slot_count,
                        node.config_epoch, IsRunning(node), node.loading, node.no_failover,
                        IsWorkingReplica(cluster, node));
  }
  return sum;
}

}  // namespace

bool ZoneSpread::Due(const bus::Topology& cluster, int64_t settle_ms, int64_t now_ms) {
  const auto is_working = [&](bus::NodeIndex node) { return IsWorkingReplica(cluster, cluster.nodes[node]); };
  if (std::exchange(version_, cluster.version) != cluster.version) {
    const bool was_at_rest = std::exchange(at_rest_, bus::FailoversWaitFor(cluster, is_working).empty());
    const uint64_t before = std::exchange(signature_, SignatureOf(cluster));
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
