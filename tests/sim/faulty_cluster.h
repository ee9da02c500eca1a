// A settled cluster under write-commit quorum, for tests that measure how long a fault stops its writes.
#ifndef SKEIN_TESTS_SIM_FAULTY_CLUSTER_H_
#define SKEIN_TESTS_SIM_FAULTY_CLUSTER_H_

#include <algorithm>
#include <cstdint>
#include <string>

#include "tests/sim/quorum_cluster.h"

namespace skein::sim::outages {

inline constexpr int64_t kNodeTimeoutMs = 5000;
inline constexpr int64_t kSlowSyncMs = 1000;

struct Layout {
  int shards, copies;
  uint32_t min_replicas = 0;  // min-replicas-to-write
};

class FaultyCluster {
 public:
  FaultyCluster(uint64_t seed, Layout layout, int64_t quorum_timeout_ms = bus::kDefaultQuorumTimeoutMs,
                int64_t node_timeout_ms = kNodeTimeoutMs)
      : cluster_(seed, Options(layout, quorum_timeout_ms, node_timeout_ms), layout.shards * layout.copies,
                 QuorumPlant::kNone) {
    world().AddCluster(layout.shards, layout.shards * (layout.copies - 1));
    cluster_.Await("not formed", [&] { return cluster_.Unsettled(); });
    cluster_.Pass(1000 + static_cast<int64_t>(world().random().Below(200)));
  }

  World& world() { return cluster_.world(); }
  QuorumCluster& cluster() { return cluster_; }
  std::string Describe() { return world().failure() + "\n" + world().Trace() + cluster_.Describe(); }
  size_t InSync(int n) {
    const bus::Topology& t = *world().applied(n);
    return std::ranges::find(t.quorum.groups, t.me().shard_id(), &bus::ShardConfiguration::shard_id)->members.size();
  }

  // The time until every key has taken a new write, or a little more than `limit_ms`.
  int64_t Outage(int64_t limit_ms) {
    const int64_t since = world().now();
    QuorumClients& clients = cluster_.clients();
    clients.Mark();
    while (!clients.written().all() && world().now() - since <= limit_ms && world().failure().empty()) {
      for (int part = 0; part < kParts; ++part) {
        if (!clients.written()[part]) clients.Send(part, /*write=*/true);
      }
      cluster_.Pass(std::max<int64_t>(20, (world().now() - since) / 50));
    }
    return world().failure().empty() ? world().now() - since : INT64_MAX;
  }
  int64_t LongestOutage(int64_t during_ms, int64_t limit_ms) {
    int64_t longest = 0;
    for (const int64_t end = world().now() + during_ms; world().now() < end && longest <= limit_ms;) {
      longest = std::max(longest, Outage(limit_ms));
    }
    return longest;
  }

 private:
  static bus::EngineOptions Options(Layout layout, int64_t quorum_timeout_ms, int64_t node_timeout_ms) {
    bus::EngineOptions options;
    options.node_timeout_ms = node_timeout_ms;
    options.quorum_timeout_ms = quorum_timeout_ms;
    options.quorum = true;
    options.min_replicas = layout.min_replicas;
    return options;
  }

  QuorumCluster cluster_;
};

inline void CutAll(World& world, int n, bool out, bool in) {
  for (int other = 0; other < world.size(); ++other) {
    if (out) world.Cut(n, other);
    if (in) world.Cut(other, n);
  }
}

}  // namespace skein::sim::outages

#endif  // SKEIN_TESTS_SIM_FAULTY_CLUSTER_H_
