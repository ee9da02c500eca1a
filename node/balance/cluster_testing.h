// Topologies for the tests of this folder.
#ifndef SKEIN_NODE_BALANCE_CLUSTER_TESTING_H_
#define SKEIN_NODE_BALANCE_CLUSTER_TESTING_H_

#include <string>
#include <utility>
#include <vector>

#include "bus/api/topology.h"

namespace skein::node {

struct TestGroup {
  uint32_t slots;
  bus::GroupStage stage = bus::GroupStage::kNone;
};

// Primaries with the ids "a", "b", ..., as the first sees them.
inline bus::Topology ClusterOf(const std::vector<TestGroup>& groups) {
  bus::Topology cluster{};
  cluster.ok = true;
  uint32_t next = 0;
  for (const TestGroup& group : groups) {
    const std::string id(1, static_cast<char>('a' + cluster.nodes.size()));
    bus::TopologyNode& node = cluster.nodes.emplace_back();
    node.SetIdentity({id, id});
    node.stage = group.stage;
    node.slot_count = group.slots;
    if (group.slots != 0) node.slots = {{static_cast<uint16_t>(next), static_cast<uint16_t>(next + group.slots - 1)}};
    next += group.slots;
  }
  return cluster;
}

// A healthy cluster with one shard for each string, whose letters are the zones of the primary and its replicas.
inline bus::Topology ClusterInZones(const std::vector<std::string>& shards) {
  bus::Topology cluster{};
  cluster.version = 1;
  cluster.ok = true;
  for (const std::string& zones : shards) {
    const auto primary = static_cast<bus::NodeIndex>(cluster.nodes.size());
    for (const char zone : zones) {
      const size_t index = cluster.nodes.size();
      bus::TopologyNode& node = cluster.nodes.emplace_back();
      node.SetIdentity({std::to_string(index), std::to_string(primary), "", "", std::string(1, zone)});
      node.link_up = true;
      node.primary = index == primary;
      node.primary_index = node.primary ? bus::kNobody : primary;
      node.slot_count = node.primary ? 1 : 0;
    }
  }
  return cluster;
}

// Exchanges the roles of a replica and its primary.
inline void FailOver(bus::Topology* cluster, bus::NodeIndex replica) {
  const bus::NodeIndex primary = cluster->nodes[replica].primary_index;
  std::swap(cluster->nodes[replica].slot_count, cluster->nodes[primary].slot_count);
  for (bus::TopologyNode& node : cluster->nodes) {
    if (node.shard_id() != cluster->nodes[replica].shard_id()) continue;
    node.primary = &node == &cluster->nodes[replica];
    node.primary_index = node.primary ? bus::kNobody : replica;
  }
  ++cluster->version;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_CLUSTER_TESTING_H_
