// Decides whether to load the AOF or the RDB file. The newer one wins, regardless of `appendonly`.
//
// Pure functions; any thread. storage/settle.h finds the files and acts on the decision.
#ifndef SKEIN_STORAGE_FOLDER_NEWEST_H_
#define SKEIN_STORAGE_FOLDER_NEWEST_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "storage/base/types.h"
#include "storage/folder/dump_head.h"
#include "storage/log/record.h"

namespace skein::storage {

// What is known of a data set's logs.
struct FoundLog {
  struct PerShard {
    Lsn end = 0;
    std::vector<Reign> history;  // oldest first
    bool operator==(const PerShard&) const = default;
  };
  std::vector<PerShard> shards;
  // When the AOF was disabled on a running node; 0 if it was not.
  UnixMillis off = 0;
  // Whether the files have been read. If not, the end LSNs come from the manifest and are lower bounds.
  bool read = false;
  UnixMillis latest = 0;    // if read: no record is later
  bool untouched = false;   // if read: nothing was ever written to it
  bool knows_dump = false;  // the node has written or loaded the RDB file itself
};

enum class Newest : uint8_t {
  kLog,
  kDump,       // the RDB file
  kEach,       // the log for some shards, the RDB file for others
  kReadFirst,  // undecided until the log's files have been read
};

struct Verdict {
  Newest newest = Newest::kLog;
  std::vector<bool> from_dump = {};  // by shard, with kEach
  // With kLog: the log covers everything in the RDB file, which can therefore be overwritten safely.
  bool dump_in_log = false;
  // With kDump, if it wins because somebody has put it there, whatever its age: the logs that it replaces.
  std::vector<FoundLog::PerShard> restored_over = {};
  bool operator==(const Verdict&) const = default;
};

// Compares log positions if the RDB file has them. A file from Redis, an earlier release or another data set is
// compared by time: it is newer if it was saved after the log was disabled, or after the log's last record.
Verdict Judge(const FoundLog& log, const DumpHead& dump);

// Whether the RDB file was saved after an AOF of Redis or Valkey was last changed at `modified` (0: unknown). This is
// only a hint, because copying changes file times.
bool NewerThanRedisLog(UnixMillis modified, const DumpHead& dump);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_NEWEST_H_
