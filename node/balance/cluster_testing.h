// Topologies for the tests of this folder.
#ifndef SKEIN_NODE_BALANCE_CLUSTER_TESTING_H_
#define SKEIN_NODE_BALANCE_CLUSTER_TESTING_H_

#include <string>
#include <vector>

#include "bus/topology.h"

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

}  // namespace skein::node

#endif  // SKEIN_NODE_BALANCE_CLUSTER_TESTING_H_
