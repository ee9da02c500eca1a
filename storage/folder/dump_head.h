// The auxiliary fields of an RDB file that record each shard's log position at the time of the save. See
// storage/FORMAT.md.
#ifndef SKEIN_STORAGE_FOLDER_DUMP_HEAD_H_
#define SKEIN_STORAGE_FOLDER_DUMP_HEAD_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/base/file.h"
#include "storage/base/types.h"
#include "storage/log/position.h"
#include "storage/log/record.h"

namespace skein::storage {

class RdbEncoder;

// A position in a shard's log.
struct LogPlace {
  decltype(Reign::id) reign{};  // the last reign that began before it
  Lsn lsn = 0;
  bool ended = false;  // the AOF ended there, and the shard continued without it
  bool operator==(const LogPlace&) const = default;
};

// Where a shard without an AOF is in the replication stream.
struct SavedPosition {
  LogPosition position;
  bool backlog = false;  // a backlog was kept, so replicas may resume
  bool operator==(const SavedPosition&) const = default;
};

// What an RDB file records about one shard.
struct ShardPlace {
  std::optional<LogPlace> aof;
  std::optional<SavedPosition> replication;
};

struct DumpHead {
  UnixMillis saved = 0;                       // save time, with a precision of seconds; 0: unknown
  std::vector<LogPlace> places = {};          // by shard; empty unless recorded for every shard
  std::vector<SavedPosition> positions = {};  // likewise
  bool operator==(const DumpHead&) const = default;
};

// Writes the field of a shard; between the encoder's Begin and its first key.
void WriteLogPlace(uint32_t shard, uint32_t shards, const LogPlace& place, RdbEncoder* encoder);
void WriteSavedPosition(uint32_t shard, uint32_t shards, const SavedPosition& saved, RdbEncoder* encoder);

// Reads the fields before the first key. Files of Redis and of earlier releases have only the save time. Returns
// nullopt if the file is missing, and fails like ReadRdb if it is not an RDB file of a known version.
absl::StatusOr<std::optional<DumpHead>> ReadDumpHead(FileSystem* fs, const std::string& path);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_DUMP_HEAD_H_
