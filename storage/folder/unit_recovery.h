// Recovery of all logs of a data set, to a state in which every unit (storage/log/unit.h) is complete or absent. The
// rules are in storage/FORMAT.md. These functions wait for the disk.
#ifndef SKEIN_STORAGE_FOLDER_UNIT_RECOVERY_H_
#define SKEIN_STORAGE_FOLDER_UNIT_RECOVERY_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/folder/manifest.h"
#include "storage/folder/recovery.h"
#include "storage/log/position.h"

namespace skein::storage {

// Moves `end` back, and drops the reigns from there on.
void ShortenLog(Lsn end, LogPosition* log);
// The same for a log's entry in the manifest.
void ShortenLog(Lsn end, Manifest::Shard* entry);

// Shortens `logs` as little as possible so that they contain no incomplete unit, other than in a base. Only reads.
absl::Status ExcludeIncompleteUnits(FileSystem* fs, const std::string& dir, const Manifest& manifest,
                                    std::vector<LogPosition>* logs);

// RecoverShard for all storage shards, in parallel. A log with an incomplete unit is read a second time, up to that
// unit. Only reads.
absl::StatusOr<std::vector<ShardRecovery>> RecoverShards(FileSystem* fs, const std::string& dir,
                                                         const Manifest& manifest,
                                                         const std::function<RecordSink*(uint32_t shard)>& sink_of,
                                                         const std::function<void(uint64_t bytes)>& progress = nullptr);

// Copies the records after `found.end` to a file of lost records in `lost_dir`.
absl::Status SaveExcludedRecords(FileSystem* fs, const std::string& dir, const Manifest& manifest, uint32_t shard,
                                 const ShardRecovery& found, const std::string& lost_dir);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_UNIT_RECOVERY_H_
