// The effects on stream entries. An empty stream keeps its key. See write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_STREAM_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_STREAM_EFFECTS_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/base/types.h"
#include "storage/keyspace/stream_id.h"

namespace skein::storage {

class WriteContext;
struct StreamCounters;

// Consecutive entries of a stream.
struct StreamRun {
  uint64_t index, count;
};

// "XADD key id field value ...". Does nothing unless `id` is above the stream's last ID.
void StreamAdd(WriteContext& context, uint32_t db, const Key& key, StreamId id,
               std::span<const std::string_view> arguments);
// "XDEL key id ...". Returns the number of entries removed.
uint64_t StreamDelete(WriteContext& context, uint32_t db, const Key& key, std::span<const StreamId> ids);
// "XTRIMRUNS key index count ...": removes runs, which ascend and do not overlap. Unlike XDEL, it does not change the
// highest deleted ID. Does nothing if a run extends past the last entry.
void StreamTrimRuns(WriteContext& context, uint32_t db, const Key& key, std::span<const StreamRun> runs);
// "XTRIM key MAXLEN count": keeps the newest `count` entries.
void StreamTrim(WriteContext& context, uint32_t db, const Key& key, uint64_t count);
// "XSETID key id ENTRIESADDED count MAXDELETEDID id". Does nothing if an entry's ID is above the new last ID.
void StreamSetCounters(WriteContext& context, uint32_t db, const Key& key, const StreamCounters& counters);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_STREAM_EFFECTS_H_
