// One loop's part in moving keys to other nodes. Used only on the loop's thread.
#ifndef SKEIN_NODE_MIGRATION_LOOP_MIGRATION_H_
#define SKEIN_NODE_MIGRATION_LOOP_MIGRATION_H_

#include <utility>

#include "node/migration/migration_parts.h"
#include "node/migration/migrator.h"
#include "node/migration/slot_sweeper.h"

namespace skein::node {

class LoopMigration {
 public:
  LoopMigration(const MigrationParts& parts, const PerLoop<LoopMigration>* peers, SlotSweeper::Save save_lost_keys)
      : parts_(parts), migrator_(&parts_, peers), sweeper_(&parts_, std::move(save_lost_keys)) {}

  const MigrationParts& parts() const { return parts_; }
  Migrator& migrator() { return migrator_; }
  const Migrator& migrator() const { return migrator_; }
  SlotSweeper& sweeper() { return sweeper_; }

  // Call at the end of a batch.
  void Advance() {
    migrator_.Advance();
    if (!parts_.loop->draining()) sweeper_.Advance();
  }
  // See HomeShards::Observer.
  void OnGateChanged(const bus::Topology* before) {
    if (!parts_.home->gate().is_primary()) migrator_.Abandon();
    sweeper_.OnGateChanged(before);
    for (ShardHost* const host : parts_.home->hosts()) migrator_.SettleOpenSlots(*host);
  }
  // Call when the loop's storage shards have been replaced.
  void Reset() { sweeper_.Reset(); }

 private:
  const MigrationParts parts_;
  Migrator migrator_;
  SlotSweeper sweeper_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_LOOP_MIGRATION_H_
