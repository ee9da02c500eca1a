#include "node/catalog/settling.h"

#include <algorithm>
#include <utility>

namespace skein::node {
namespace {

constexpr int64_t kAwaitStateMs = 5000;
// A cluster that is built by hand can stay unformed for long, and its nodes must accept changes meanwhile.
constexpr int64_t kAwaitFormationMs = 2000;

}  // namespace

bool MayBeInFormedCluster(const bus::Topology& topology) {
  // The cluster gets its ID a moment after its last slot.
  return !topology.cluster_id.empty() || topology.slots_assigned == bus::kSlots ||
         std::ranges::any_of(topology.nodes, &bus::TopologyNode::handshake);
}

bool SettlingPeriod::Lasts(const Config& config, const bus::Topology& topology, int64_t now_ms) {
  const bool formed = MayBeInFormedCluster(topology);
  const std::tuple progress(topology.cluster_id, topology.nodes.size(), topology.slots_assigned, formed);
  if (std::exchange(progress_, progress) != progress) began_ms_ = now_ms;
  if (formed) return now_ms - began_ms_ < kAwaitStateMs;
  const bool forming = topology.nodes.size() > 1 || topology.slots_assigned != 0 || !config.cluster_seeds.empty();
  return forming && now_ms - began_ms_ < kAwaitFormationMs;
}

}  // namespace skein::node
