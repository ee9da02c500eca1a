// Saves the keys of slots that another shard has taken without a migration. They may exist nowhere else.
#ifndef SKEIN_NODE_MIGRATION_LOST_KEYS_H_
#define SKEIN_NODE_MIGRATION_LOST_KEYS_H_

#include <cstddef>

#include "absl/status/statusor.h"
#include "bus/state/slots.h"
#include "node/config/config.h"
#include "node/migration/worker.h"

namespace skein::node {

// Writes the keys of `slots` to a new lost-keys-*.rdb in the data directory, and names it in the log and the timeline.
// The file is durable when this returns OK. It has every key that existed from the start of the call to its end.
absl::Status WriteLostKeys(MigrationWorker& worker, const bus::SlotSet& slots);

// How many such files the data directory has. Lists the directory.
absl::StatusOr<size_t> CountLostKeysFiles(const Config& config);

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_LOST_KEYS_H_
