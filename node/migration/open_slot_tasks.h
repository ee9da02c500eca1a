// The steps of a key-by-key migration between governed shards that need a thread (KEY_BY_KEY.md). Each function runs on
// a migration thread, and blocks.
#ifndef SKEIN_NODE_MIGRATION_OPEN_SLOT_TASKS_H_
#define SKEIN_NODE_MIGRATION_OPEN_SLOT_TASKS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "bus/api/command.h"
#include "node/migration/attempts.h"
#include "node/migration/slot_flow.h"
#include "node/migration/worker.h"

namespace skein::node {

// Waits until every change to the slot so far is committed, and on the disk of each in-sync copy that has an AOF.
absl::Status SyncSlotOnCopies(MigrationWorker& worker, uint16_t slot);
// Before an import: moves the keys that this node has left from an earlier ownership of the slot to a file.
absl::Status ClearSlotForImport(MigrationWorker& worker, uint16_t slot);
// CLUSTER SETSLOT NODE on either side of an open slot.
bus::OperatorReply AssignOpenSlot(MigrationWorker& worker, bus::SetSlotCommand command);
// Source: has the target delete its copies of the source's keys, or fetches the target's keys in a recall. It retries
// until that has succeeded or `session` has ended.
void SettleOpenSlot(MigrationWorker& worker, uint16_t slot, uint64_t session);
// Answers a slot flow of the kind HANDOVER, RECONCILE or RECALL.
void ServeOpenSlot(MigrationWorker& worker, SlotFlow& flow, const SlotFlowRequest& request, AttemptFence& fence);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_OPEN_SLOT_TASKS_H_
