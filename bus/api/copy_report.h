// What the data plane tells the bus about the copies of its data, for write-commit quorum (bus/quorum/README.md).
#ifndef SKEIN_BUS_API_COPY_REPORT_H_
#define SKEIN_BUS_API_COPY_REPORT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "bus/api/copy_kind.h"

namespace skein::bus {

// An idle replica acknowledges once a second, so a longer silence is unusual.
inline constexpr int64_t kReplicaUnheardMs = 1300;

// A replica that has connected to this node in some term.
struct ReplicaReport {
  std::string node_id;  // 40 hex digits
  uint64_t copy = 0, term = 0;
  bool connected = false;         // in every storage shard
  bool left = false;              // it has said that it is shutting down
  int64_t silent_ms = 0;          // for how long it has owed an answer without making progress
  std::vector<uint64_t> durable;  // the LSN that it has synced, by storage shard
  uint64_t probe = 0;             // the highest read probe that it has answered
  int64_t unheard_ms = 0;         // the time since anything has arrived on any of its flows
};

// Where the log of a storage shard ends. Of two logs with the same last reign (replication ID), one is a prefix of the
// other.
struct LogTip {
  uint64_t epoch = 0;  // the highest in its history
  uint64_t reign = 0;  // part of the ID of its last reign
  uint64_t end = 0;
};

// The logs with which this process has started (bus/quorum/snapshot_restore.h).
struct LoadedCopy {
  uint64_t offset = 0;                   // the sum of their ends
  std::vector<LogTip> last_writes = {};  // where they end without the final records that hold no data
  bool placed = false;                   // They were made from an RDB file that somebody had put into the directory.
  std::vector<LogTip> replaced = {};     // the AOF that this file has replaced, if that had been closed before
};

struct CopyReport {
  uint64_t folder = 0;  // the random ID of this node's AOF directory, or of its copy in memory; 0 if it has none
  bool whole = false;   // no storage shard is being replaced or truncated
  std::vector<ReplicaReport> replicas;
  // By storage shard; empty unless the data is whole and has a folder ID.
  std::vector<LogTip> logs = {};
  std::vector<uint64_t> durable = {};
  bool shortened = false;     // a log lacks records that it had synced before this process started
  bool replies_wait = false;  // replies to clients are waiting for confirmation from replicas
  uint64_t probe = 0;         // the highest read probe that replicas have to answer
  int64_t unread_ms = 0;      // answers of this age may not have been read yet, because a loop is busy
  // By storage shard, a value that changes whenever anything arrives from the primary.
  std::vector<uint64_t> input = {};
  CopyKind kind = CopyKind::kDisk;  // It decides what `durable` means.
  bool from_snapshot = false;       // the data comes from an RDB file, and so may exist although the logs are empty
  bool asks_for_promise = false;    // with `probe`: see ReadLease
  bool emptied = false;             // the copy in memory has deleted keys for a full synchronization that failed
  std::shared_ptr<const LoadedCopy> loaded = nullptr;  // null without an AOF
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_COPY_REPORT_H_
