#include <limits>

#include "tests/sim/quorum_cluster.h"
#include "tests/sim/quorum_runs.h"

namespace skein::sim {
namespace {

bus::EngineOptions MeasuredOptions(bool quorum) {
  bus::EngineOptions options;
  options.node_timeout_ms = 5000;
  options.quorum = quorum;
  return options;
}

}  // namespace

double QuorumOutage(uint64_t seed, bool primary) {
  QuorumCluster cluster(seed, MeasuredOptions(true), 6, QuorumPlant::kNone);
  World& world = cluster.world();
  world.quiet = true;
  world.AddCluster(3, 3);
  cluster.Await("not formed", [&] { return cluster.Unsettled(); });
  cluster.Pass(3000 + static_cast<int64_t>(world.random().Below(5000)));
  // As in a power cut, no connection is closed.
  world.Freeze(primary ? 0 : 3);
  const int64_t since = world.now();
  cluster.clients().Mark();
  while (!cluster.clients().written()[0]) {
    if (!world.failure().empty() || world.now() - since > 50000) return std::numeric_limits<double>::infinity();
    cluster.clients().Send(0, /*write=*/true);
    cluster.Pass(20);
  }
  return static_cast<double>(world.now() - since) / static_cast<double>(world.node_timeout_ms());
}

double QuorumIdleBytes(uint64_t seed, int nodes, bool quorum) {
  constexpr int kSeconds = 60;
  QuorumCluster cluster(seed, MeasuredOptions(quorum), nodes, QuorumPlant::kNone);
  World& world = cluster.world();
  world.quiet = true;
  world.AddCluster(nodes / 2, nodes - nodes / 2);
  cluster.Await("not formed", [&] { return cluster.Unsettled(); });
  cluster.Pass(10000);
  const auto sent = [&] {
    uint64_t bytes = 0;
    for (int n = 0; n < nodes; ++n) bytes += world.bytes_sent(n);
    return static_cast<double>(bytes);
  };
  const double before = sent();
  cluster.Pass(kSeconds * 1000);
  return world.failure().empty() ? (sent() - before) / nodes / kSeconds : -1;
}

}  // namespace skein::sim
