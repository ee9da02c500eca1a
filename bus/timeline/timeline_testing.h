// Topologies for tests.
#ifndef SKEIN_BUS_TIMELINE_TIMELINE_TESTING_H_
#define SKEIN_BUS_TIMELINE_TIMELINE_TESTING_H_

#include <memory>
#include <string>
#include <utility>

#include "bus/api/topology.h"
#include "fmt/format.h"

namespace skein::bus::timeline {

inline std::string TestId(int number) { return fmt::format("{:06}{:a<34}", number, ""); }

// Healthy primaries named kv-0, kv-1 and so on, as node `self` sees them.
inline Topology TestTopology(int size, int self) {
  Topology topology;
  topology.ok = true;
  topology.cluster_id = "cluster";
  topology.owner.fill(kNobody);
  for (int i = 0; i < size; ++i) {
    TopologyNode& node = topology.nodes.emplace_back();
    node.SetIdentity({.id = TestId(i), .shard_id = "shard", .ip = "10.0.0.1", .name = fmt::format("kv-{}", i)});
    node.port = static_cast<uint16_t>(7000 + i);
    node.link_up = true;
    node.myself = i == self;
  }
  std::swap(topology.nodes[0], topology.nodes[self]);
  return topology;
}

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_TIMELINE_TESTING_H_
