// The short time in which a node expects the shared state, so that commands wait instead of failing (README.md).
#ifndef SKEIN_NODE_CATALOG_SETTLING_H_
#define SKEIN_NODE_CATALOG_SETTLING_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>

#include "bus/api/topology.h"
#include "node/config/config.h"

namespace skein::node {

// Whether the node's cluster has formed, or may turn out to have, because a CLUSTER MEET is still in progress.
bool MayBeInFormedCluster(const bus::Topology& topology);

// Limits the wait for all clients together, so that a node that stays without the state answers at once.
class SettlingPeriod {
 public:
  // Call while the node has not settled. Returns whether commands are to wait. The period begins with the first call,
  // and again whenever the node's cluster, its members or the number of assigned slots have changed.
  bool Lasts(const Config& config, const bus::Topology& topology, int64_t now_ms);
  // The node has settled.
  void End() { progress_.reset(); }

 private:
  std::optional<std::tuple<std::string, size_t, uint32_t, bool>> progress_;
  int64_t began_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_SETTLING_H_
