// The services whose messages the engine relays, for one simulated node. The protocols are real. These classes take the
// place of their threads and files, and outlive the node's crashes.
#ifndef SKEIN_TESTS_SIM_BUS_SERVICES_H_
#define SKEIN_TESTS_SIM_BUS_SERVICES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/catalog/protocol.h"
#include "bus/timeline/timeline.h"
#include "tests/sim/world.h"

namespace skein::sim {

struct DiskUse {
  uint64_t writes = 0, bytes = 0;
  void Add(size_t size) {
    ++writes;
    bytes += size;
  }
};

// See node/catalog/runner.h.
class SimCatalog final : private bus::catalog::Host {
 public:
  // The pointers must outlive this.
  SimCatalog(World* world, int node, DiskUse* disk) : world_(*world), node_(node), disk_(*disk) {}

  void OnEffect(const bus::Effect& effect);
  // Call it while the node runs and has a topology.
  void Step();
  void Crash();

  // Sets an entry for the whole cluster. A refusal is a failure of the run.
  void Set(const std::string& key);
  // The entry is in effect here, and this node has answered its own requests.
  bool Has(const std::string& key) const { return unanswered_ == 0 && saved_.state.entries.contains(key); }
  bool active() const;

 private:
  int64_t NowMs() override { return world_.clock(node_); }
  void Send(const std::string& node_id, std::string message) override;
  absl::Status Save(const bus::catalog::Saved& saved, const proto::CatalogRecord* added) override;
  void Apply(const bus::catalog::State&, const bus::catalog::Changes&, bool) override {}
  void OnLate(const std::vector<std::string>&) override {}
  bus::catalog::Contents OwnContents() override { return {.users = 1, .libraries = 1}; }
  bus::catalog::Entries OwnEntries() override;

  World& world_;
  const int node_;
  DiskUse& disk_;
  bus::catalog::Saved saved_;
  std::optional<bus::catalog::Protocol> protocol_;
  std::vector<bus::CatalogEffect> inbox_;
  bus::TopologyPtr topology_;
  int64_t ticked_ms_ = 0;
  int unanswered_ = 0;
};

// See bus/timeline/service.h.
class SimTimeline {
 public:
  // The pointers must outlive this.
  SimTimeline(World* world, int node, DiskUse* disk) : world_(*world), node_(node), disk_(*disk) {}

  void OnEffect(const bus::Effect& effect);
  // Call it while the node runs.
  void Step();
  void Crash();

  void Record(const bus::timeline::ClientChange& change);
  void Record(const bus::timeline::Migration& migration);
  // Equal on nodes that have the same entries.
  uint64_t digest() const { return digest_; }

 private:
  bus::Now now() const;
  void Start(bus::TopologyPtr topology);
  void Take(const bus::Effect& effect);

  World& world_;
  const int node_;
  DiskUse& disk_;
  std::string file_;
  std::optional<bus::timeline::Timeline> timeline_;
  std::vector<bus::Effect> inbox_;
  uint64_t digest_ = 0;
  int64_t due_ms_ = 0, paused_until_ms_ = 0, save_ms_ = INT64_MAX;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_BUS_SERVICES_H_
