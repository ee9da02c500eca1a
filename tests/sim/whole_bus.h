// A cluster in quorum mode that runs everything that the bus carries, with default timeouts. Shard i consists of the
// nodes i and shards + i, which are in different ones of three zones.
#ifndef SKEIN_TESTS_SIM_WHOLE_BUS_H_
#define SKEIN_TESTS_SIM_WHOLE_BUS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <string>

#include "tests/sim/bus_handshakes.h"
#include "tests/sim/bus_pubsub.h"
#include "tests/sim/bus_services.h"
#include "tests/sim/quorum_cluster.h"

namespace skein::sim {

struct WholeBusOptions {
  int nodes = 6;  // even
  uint64_t seed = 0;
  int64_t sync_ms = 1;       // of each fsync
  int64_t handshake_us = 0;  // of CPU time at each end; 0: no TLS
};

class WholeBus {
 public:
  struct Member {
    Member(World* world, int n) : catalog(world, n, &other_files), timeline(world, n, &other_files) {}
    DiskUse state_file, other_files;
    SimCatalog catalog;
    SimTimeline timeline;
  };

  // Forms the cluster and lets it settle. Here and below, failures are reported by World::failure.
  explicit WholeBus(const WholeBusOptions& options);

  World& world() { return cluster_.world(); }
  QuorumCluster& quorum() { return cluster_; }
  SimPubSub& pubsub() { return pubsub_; }
  const SimHandshakes& handshakes() const { return handshakes_; }
  Member& member(int n) { return members_[n]; }
  int shards() const { return static_cast<int>(members_.size()) / 2; }
  int ZoneOf(int n) const { return (n % shards() + n / shards()) % 3; }
  int PrimaryOf(int shard) { return world().Accepts(shard) ? shard : shards() + shard; }

  void Crash(int n);
  void Pass(int64_t ms);
  // It is a failure if `done` does not hold within five minutes.
  void Await(const std::string& what, const std::function<bool()>& done);
  // Waits until every shard has confirmed a command that was sent after this call.
  void AwaitService();

 private:
  void OnEffect(int n, const bus::Effect& effect);
  void Form(int64_t sync_ms);

  QuorumCluster cluster_;
  SimHandshakes handshakes_;
  SimPubSub pubsub_{&world(), &handshakes_};
  std::deque<Member> members_;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_WHOLE_BUS_H_
