// Replicas that move to primaries that have lost all of theirs, as Redis does (cluster-allow-replica-migration).
#ifndef SKEIN_BUS_PLACEMENT_MIGRATION_H_
#define SKEIN_BUS_PLACEMENT_MIGRATION_H_

#include <cstdint>

#include "bus/api/engine.h"
#include "bus/placement/access_check.h"
#include "bus/state/component.h"
#include "bus/state/hosts.h"
#include "bus/state/own_state.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"

namespace skein::bus {

struct ReplicaMigrationParts : Component {
  const EngineOptions& options_;
  const Pace& pace_;
  const OwnState& own_;
  const ClusterStatus& status_;
  Dirty& dirty_;
  AccessCheck& access_;
  Membership& membership_;
};

class ReplicaMigration : private ReplicaMigrationParts {
 public:
  explicit ReplicaMigration(const ReplicaMigrationParts& parts) : ReplicaMigrationParts(parts) {}

  // At the end of a step. `may_move`: no failover is in progress, and the shard can spare this node.
  void TendMigration(bool may_move);
  // Whether a primary had lost its replicas at the last check.
  bool any_orphans() const { return orphans_; }

 private:
  bool Orphaned(const Node& primary) const;

  int64_t next_migration_look_ms_ = 0;
  bool orphans_ = false;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_MIGRATION_H_
