// Makes a spare node, or a surplus replica, the replica of a primary that has too few (cluster-replicas).
#ifndef SKEIN_BUS_PLACEMENT_PLACES_H_
#define SKEIN_BUS_PLACEMENT_PLACES_H_

#include <cstdint>
#include <vector>

#include "bus/api/engine.h"
#include "bus/ownership/promotion.h"
#include "bus/placement/access_check.h"
#include "bus/placement/scaling.h"
#include "bus/state/clock.h"
#include "bus/state/hosts.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class Places {
 public:
  // The pointers must outlive this object.
  Places(const NodeTable* table, const OwnState* own, const ClusterStatus* status, const DataState* data,
         const Promotion* promotion, const Scaling* scaling, AccessCheck* access, Membership* membership,
         const EngineOptions* options, Clock clock, Outbox* out);

  // Periodically, while every slot has an owner. Follows a primary after the place has stayed free for a while.
  // `may_move`: no failover is in progress, and the shard can spare this node.
  void Tend(bool may_move);
  // This node has found a primary that lacks a replica, and waits to see whether another node joins it.
  bool waiting() const { return idle_since_ms_ != 0; }
  void Reset() { idle_since_ms_ = 0; }

 private:
  // The primary that this spare or surplus node should replicate, or null. `has` receives its number of replicas.
  Node* PlaceToFill(uint32_t* has) const;
  // Whether this node is the next to leave a primary that has too many replicas.
  bool IsSurplus(const std::vector<Node*>& owners, const std::vector<std::vector<const Node*>>& replicas) const;
  // Whether replication would discard keys that may exist nowhere else. Reports that once.
  bool KeepsKeys();

  const NodeTable* table_;
  const OwnState* own_;
  const ClusterStatus* status_;
  const DataState* data_;
  const Promotion* promotion_;
  const Scaling* scaling_;
  AccessCheck* access_;
  Membership* membership_;
  const EngineOptions* options_;
  const Clock clock_;
  Outbox* out_;
  int64_t idle_since_ms_ = 0;
  bool reported_keys_ = false;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_PLACES_H_
