// What an RDB file says of the logs beside it: where in its log each shard was when the file was saved. The words stand
// in storage/FORMAT.md.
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

// A place in a shard's log.
struct LogPlace {
  decltype(Reign::id) reign{};  // the one that had begun last before it
  Lsn lsn = 0;
  bool ended = false;  // the log ended there, and the shard went on without it
  bool operator==(const LogPlace&) const = default;
};

// Where a shard without an AOF is in the replication stream.
struct SavedPosition {
  LogPosition position;
  bool backlog = false;  // one was kept, so replicas may return
  bool operator==(const SavedPosition&) const = default;
};

// What an RDB file records about one shard.
struct ShardPlace {
  std::optional<LogPlace> aof;
  std::optional<SavedPosition> replication;
};

struct DumpHead {
  UnixMillis saved = 0;                       // when, in whole seconds; 0: it does not say
  std::vector<LogPlace> places = {};          // by shard; empty if it does not say it of all
  std::vector<SavedPosition> positions = {};  // likewise
  bool operator==(const DumpHead&) const = default;
};

// Writes the field of a shard; between the encoder's Begin and its first key.
void WriteLogPlace(uint32_t shard, uint32_t shards, const LogPlace& place, RdbEncoder* encoder);
void WriteSavedPosition(uint32_t shard, uint32_t shards, const SavedPosition& saved, RdbEncoder* encoder);

// Reads what stands before the first key. Files of Redis, and of versions before this one, just say when they were
// saved. Nothing if there is no such file. An error, as of ReadRdb, if it is no RDB file of a known version.
absl::StatusOr<std::optional<DumpHead>> ReadDumpHead(FileSystem* fs, const std::string& path);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_DUMP_HEAD_H_
