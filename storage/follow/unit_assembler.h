// Keeps units (storage/log/unit.h) whole on a replica, whose flows advance independently.
//
// A flow hands over its records from the first part of a unit on. They are neither applied nor logged until every part
// has arrived, so flows can be dropped at any time. Only replacing or truncating a log can divide a unit; that storage
// shard is then incomplete until the other logs agree with it.
//
// Any thread. Its lock is taken after those of the storage shards.
#ifndef SKEIN_STORAGE_FOLLOW_UNIT_ASSEMBLER_H_
#define SKEIN_STORAGE_FOLLOW_UNIT_ASSEMBLER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "storage/base/mutex.h"
#include "storage/log/record_log.h"
#include "storage/log/unit.h"

namespace skein::storage {

class UnitAssembler {
 public:
  // Returns a storage shard's log, or null while it has none. Any thread.
  using LogOf = std::function<Log*(uint32_t shard)>;
  // Applies records and appends them to the log. It may overwrite them.
  using Follow = absl::FunctionRef<absl::Status(uint32_t shard, std::string_view records)>;

  // Checks all logs, which must not change meanwhile.
  UnitAssembler(uint32_t shards, LogOf log_of);

  // ---- Flows
  // The log is a prefix of that of the process `source`, which is sending the rest.
  void Connect(uint32_t shard, const std::string& source);
  // Also drops the held records.
  void Disconnect(uint32_t shard);
  // How many bytes of these whole records can be applied without regard to other flows.
  size_t IndependentBytes(std::string_view records) const;
  // Takes whole records that start at the end of the log. The flow then waits until Poll says that they are done.
  void Hold(uint32_t shard, std::string_view records);

  // Whether Apply would make progress with this flow's records.
  bool Ready(uint32_t shard);
  // Applies all held records that can be. With the locks of all storage shards.
  void Apply(Follow follow);

  struct Progress {
    std::optional<absl::Status> done = {};
    Lsn end = 0;          // of the flow's log
    Lsn awaited_end = 0;  // of a log that it waits for
    // That log is connected but not in the part's reign. If it stays so, an earlier release has lost the part.
    bool doubtful = false;
    bool operator==(const Progress&) const = default;
  };
  Progress Poll(uint32_t shard);

  // ---- Replaced and truncated logs
  // Returns whether this log and the others have all parts of the units that they share. Call it when the log has been
  // replaced or truncated, and then until it is true.
  bool CheckComplete(uint32_t shard);
  // As of the last check.
  bool complete(uint32_t shard) const { return !incomplete_[shard].load(); }
  bool all_complete() const { return incomplete_count_.load() == 0; }

 private:
  struct Flow {
    std::string source;  // empty: not connected
    std::string held;
    size_t applied = 0;  // bytes of `held`
    // The next step: one part of the unit `parts`, or independent records. 0 bytes: there is none.
    size_t step_bytes = 0;
    UnitParts parts;
    absl::Status status;
  };

  RecordLog* log(uint32_t shard) const { return RecordLog::Of(log_of_(shard)); }
  void FindStep(uint32_t shard) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void TakeStep(uint32_t shard, Follow follow) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ApplyUnit(uint32_t shard, Follow follow) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // A part that the flow's next step waits for, or null.
  const UnitPart* Awaited(uint32_t shard) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // If so, a part that one of the two logs has lost is also lost on the primary, and is not waited for.
  bool SameSource(uint32_t a, uint32_t b) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const uint32_t shards_;
  const LogOf log_of_;
  std::vector<std::atomic<bool>> incomplete_;  // changed with the lock, like the count
  std::atomic<int> incomplete_count_{0};
  Mutex mutex_;
  std::vector<Flow> flows_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLLOW_UNIT_ASSEMBLER_H_
