// Remembers why a replica's last synchronization failed, to reject or adjust its next attempt. Thread-safe.
//
// A replica reconnects every second, and each attempt costs an RDB. Replicas are named by address and listening port.
#ifndef SKEIN_NODE_TO_REDIS_REPLICA_NOTES_H_
#define SKEIN_NODE_TO_REDIS_REPLICA_NOTES_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "node/to_redis/dialect.h"
#include "storage/base/mutex.h"

namespace skein::node {

class ReplicaNotes {
 public:
  // The replica cannot hold the data. Its attempts get this error until `until_ms` (CLOCK_MONOTONIC).
  void Refuse(const std::string& replica, const absl::Status& why, int64_t until_ms);
  // It has left without loading the RDB. If it is a Redis 8, its next attempt gets the previous RDB version.
  void NoteNotLoaded(const std::string& replica, const Dialect& dialect);
  // The replica lacks these modules. That is assumed for as long as it asks to continue the stream with this ID.
  void NoteMissingModules(const std::string& replication_id, ModuleSet modules);
  // Begins an attempt to continue `replication_id`. Returns the refusal if one is still in force; otherwise adjusts
  // `*dialect`.
  absl::Status Admit(const std::string& replica, const std::string& replication_id, int64_t now_ms, Dialect* dialect);
  // The latest refusal of any replica; empty if there was none.
  std::string last_refusal() const;

 private:
  struct Note {
    absl::Status refusal;
    int64_t until_ms = 0;
    int version = 0;  // 0: that of its handshake
  };
  void Put(const std::string& replica, Note note) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable storage::Mutex mutex_;
  std::map<std::string, Note> notes_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, ModuleSet> missing_modules_ ABSL_GUARDED_BY(mutex_);  // by replication ID
  std::string last_refusal_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_TO_REDIS_REPLICA_NOTES_H_
