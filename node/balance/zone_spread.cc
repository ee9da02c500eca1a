#include "node/balance/zone_spread.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/hash/hash.h"
#include "node/balance/copies.h"

namespace skein::node {
namespace {

constexpr uint32_t kMostSettleDoublings = 6;

struct Zone {
  uint32_t primaries = 0;
  std::map<std::string_view, bus::NodeIndex> replicas;  // of those primaries: one in each zone that has any
};
using ZoneMap = std::map<std::string_view, Zone>;

// Empty if a primary names no zone.
ZoneMap MapZones(const bus::Topology& cluster) {
  ZoneMap zones;
  for (size_t i = 0; i < cluster.nodes.size(); ++i) {
    const bus::TopologyNode& node = cluster.nodes[i];
    if (node.slot_count != 0 && node.zone().empty()) return {};
    if (node.zone().empty()) continue;
    zones[node.zone()].primaries += node.slot_count != 0;
    if (!IsWorkingReplica(cluster, node) || node.no_failover) continue;
    const bus::TopologyNode& primary = cluster.nodes[node.primary_index];
    if (primary.slot_count == 0) continue;
    const auto index = static_cast<bus::NodeIndex>(i);
    bus::NodeIndex& chosen = zones[primary.zone()].replicas.try_emplace(node.zone(), index).first->second;
    if (node.id() < cluster.nodes[chosen].id()) chosen = index;
  }
  return zones;
}

struct FailoverChain {
  size_t length = SIZE_MAX;
  bus::NodeIndex last = bus::kNobody;
};

// The fewest failovers that move a primary from `start`, through other zones, to one with at least two fewer.
FailoverChain ShortestChain(const ZoneMap& zones, std::string_view start) {
  std::deque<std::pair<std::string_view, size_t>> queue = {{start, 0}};
  std::set<std::string_view> seen = {start};
  for (; !queue.empty(); queue.pop_front()) {
    const auto [from, length] = queue.front();
    for (const auto& [to, replica] : zones.at(from).replicas) {
      if (zones.at(to).primaries + 2 <= zones.at(start).primaries) return {length + 1, replica};
      if (seen.insert(to).second) queue.emplace_back(to, length + 1);
    }
  }
  return {};
}

// A failed node that the cluster has made up for does not count.
bool IsAtRest(const bus::Topology& cluster, uint32_t replicas) {
  const bool switching =
      cluster.quorum.state == bus::QuorumState::kStarting || cluster.quorum.state == bus::QuorumState::kStopping;
  if (!cluster.ok || switching || !cluster.migrating.empty() || !cluster.importing.empty() ||
      !cluster.transfers.empty()) {
    return false;
  }
  const std::vector<uint32_t> working = CountWorkingReplicas(cluster);
  for (size_t i = 0; i < cluster.nodes.size(); ++i) {
    const bus::TopologyNode& node = cluster.nodes[i];
    if (node.fail && node.slot_count == 0) continue;
    if (!IsRunning(node) || node.loading || node.leaving || bus::IsJoining(node.stage)) return false;
    if (node.slot_count != 0 && (node.stage == bus::GroupStage::kDraining || working[i] < replicas)) return false;
  }
  return true;
}

uint64_t SignatureOf(const bus::Topology& cluster) {
  uint64_t sum = 0;
  for (const bus::TopologyNode& node : cluster.nodes) {
    sum += absl::HashOf(node.id(), node.shard_id(), node.zone(), node.primary, node.slot_count, node.config_epoch,
                        IsRunning(node), node.loading);
  }
  return sum;
}

}  // namespace

// The last failover of a chain comes first, so that no zone has too many primaries meanwhile.
bus::NodeIndex NextZoneFailover(const bus::Topology& cluster) {
  const ZoneMap zones = MapZones(cluster);
  FailoverChain best;
  for (const auto& [name, zone] : zones) {
    if (const FailoverChain chain = ShortestChain(zones, name); chain.length < best.length) best = chain;
  }
  return best.last;
}

bool ZoneSpread::Due(const bus::Topology& cluster, uint32_t replicas, int64_t settle_ms, int64_t now_ms) {
  if (std::exchange(version_, cluster.version) != cluster.version) {
    const bool was_chosen = std::exchange(chosen_, IsAtRest(cluster, replicas) && NextZoneFailover(cluster) == 0);
    const uint64_t before = std::exchange(signature_, SignatureOf(cluster));
    if (signature_ != before) attempts_ = 0;
    if (signature_ != before || !was_chosen) changed_ms_ = now_ms;
  }
  if (!chosen_ || now_ms - changed_ms_ < settle_ms << std::min(attempts_, kMostSettleDoublings)) return false;
  ++attempts_;
  changed_ms_ = now_ms;
  return true;
}

}  // namespace skein::node
