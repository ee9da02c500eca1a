// Computes cluster_state and publishes snapshots of the topology.
#ifndef SKEIN_BUS_ENGINE_PUBLISH_H_
#define SKEIN_BUS_ENGINE_PUBLISH_H_

#include <cstdint>
#include <string>

#include "bus/api/engine.h"
#include "bus/elections/elections.h"
#include "bus/gossip/bootstrap_guard.h"
#include "bus/gossip/links.h"
#include "bus/gossip/seed_search.h"
#include "bus/gossip/seed_watch.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/ownership_protocol.h"
#include "bus/placement/formation.h"
#include "bus/placement/lost_shards.h"
#include "bus/placement/successors.h"
#include "bus/quorum_wiring/quorum_mode.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/own_state.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"

namespace skein::bus {

struct TopologyBuilderParts : Component {
  const EngineOptions& options_;
  const Pace& pace_;
  const Electorate& electorate_;
  OwnState& own_;
  const SlotMap& slots_;
  const DataState& data_;
  const DiskState& disk_;
  ClusterStatus& status_;
  Dirty& dirty_;
  const Epochs& epochs_;
  const BootstrapGuard& bootstrap_;
  const Lease& lease_;
  OwnershipProtocol& protocol_;
  Formation& formation_;
  const Successors& successors_;
  LostShards& lost_shards_;
  const Elections& elections_;
  QuorumMode& quorum_;
  const PeerLinks& links_;
  const SeedSearch& seeds_;
  const SeedWatch& seed_watch_;
};

class TopologyBuilder : private TopologyBuilderParts {
 public:
  explicit TopologyBuilder(const TopologyBuilderParts& parts) : TopologyBuilderParts(parts) {}

  void OnTick();
  // At the end of a step, before its replies are sent.
  void PublishIfDue();
  // Returns a snapshot of the present state, without publishing it.
  TopologyPtr Build() const;
  // A change has not been published yet.
  bool pending() const { return publish_pending_; }
  const TopologyPtr& topology() const { return topology_; }

 private:
  void UpdateState();
  std::string Coverage() const;  // why not all slots are served, or ""
  void Publish();
  TopologyNode Describe(const Node& node) const;

  TopologyPtr topology_;
  uint64_t version_ = 0;
  bool publish_pending_ = false;
  bool routing_pending_ = false;  // owners, roles or failures may have changed; new links and members can wait longer
  bool times_old_ = false;        // only the ping and pong times are outdated
  int64_t last_publish_ms_ = 0;
  Tracked<std::string, Dirty::kPublish> why_not_ok_{&dirty_};
  bool lapsed_ = false;  // the lease had expired at the last UpdateState
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_PUBLISH_H_
