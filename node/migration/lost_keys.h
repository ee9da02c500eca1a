// Saves the keys of slots that another shard has taken without a migration. They may exist nowhere else.
#ifndef SKEIN_NODE_MIGRATION_LOST_KEYS_H_
#define SKEIN_NODE_MIGRATION_LOST_KEYS_H_

#include "absl/status/status.h"
#include "bus/state/slots.h"
#include "node/migration/worker.h"

namespace skein::node {

// Writes the keys of `slots` to a new lost-keys-*.rdb in the data directory, and names it in the log and the timeline.
// The file is durable when this returns OK. It has every key that existed from the start of the call to its end.
absl::Status WriteLostKeys(MigrationWorker& worker, const bus::SlotSet& slots);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_LOST_KEYS_H_
