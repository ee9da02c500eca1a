// Remembers that an AOF was resumed after it had been disabled, or made from an RDB file, and so may lack writes that
// replicas have. The mark applies until each storage shard has a later reign, however often the node restarts before
// that.
#ifndef SKEIN_STORAGE_FOLDER_OUTDATED_MARK_H_
#define SKEIN_STORAGE_FOLDER_OUTDATED_MARK_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/base/file.h"
#include "storage/folder/recovery.h"
#include "storage/log/position.h"

namespace skein::storage {

// Sets the mark in the AOF directory `dir`, whose logs end at these positions.
absl::Status MarkOutdated(FileSystem* fs, const std::string& dir, const std::vector<LogPosition>& positions);
std::vector<LogPosition> PositionsOf(const std::vector<ShardRecovery>& logs);

// Returns whether the logs found in the AOF directory `dir` may be outdated. Sets the mark if `was_disabled`, and
// removes one that no longer applies.
absl::StatusOr<bool> UpdateOutdatedMark(FileSystem* fs, const std::string& dir, const std::vector<ShardRecovery>& logs,
                                        bool was_disabled);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_OUTDATED_MARK_H_
