// Keeps each AOF of a data set from reporting progress past a part of a unit (unit.h) until all parts have come as far.
// Recovery removes an incomplete unit and the records after it, so these must not count as written or durable. Every
// commit point, WAITAOF and a replica's acknowledgements follow from those two positions. Any thread.
#ifndef SKEIN_STORAGE_LOG_UNIT_WATERMARK_H_
#define SKEIN_STORAGE_LOG_UNIT_WATERMARK_H_

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "storage/base/mutex.h"
#include "storage/log/aof_writer.h"
#include "storage/log/unit.h"

namespace skein::storage {

class UnitWatermark {
 public:
  enum Stage : uint8_t { kWritten, kDurable };
  // Beyond this many waiting units, the newest are released together.
  static constexpr size_t kMaxUnits = 1024;

  // Takes over the progress callbacks of `options`, which the writers are then created with.
  UnitWatermark(uint32_t shards, AofOptions* options);
  // Before the log has any part.
  void Attach(uint32_t shard, AofWriter* writer) { logs_[shard].writer = writer; }

  // With the locks of the parts' storage shards, before their records are published.
  void Add(const UnitParts& parts);
  // The log is being truncated or replaced, so nothing waits for it any longer.
  void Forget(uint32_t shard);

  // Limits the LSN that the log's writer has `reached` to what may be reported.
  Lsn Limit(Stage stage, uint32_t shard, Lsn reached) const {
    return std::min(reached, logs_[shard].limit[stage].load());
  }
  // A writer that has failed and holds this log back, or null.
  const AofWriter* Blocker(uint32_t shard) const {
    const AofWriter* const failed = failed_.load(std::memory_order_acquire);
    return failed != nullptr && logs_[shard].limit[kDurable].load() != kNoLimit ? failed : nullptr;
  }

  // Asks for the syncs of other logs that this one needs to be durable up to `lsn`.
  void AskSync(uint32_t shard, Lsn lsn);
  // The same, and waits for all of them. Returns the first error. `saved`: by storage shard, how much of a log becomes
  // durable together with this one, without a sync.
  absl::Status Sync(uint32_t shard, Lsn lsn, const std::map<uint32_t, Lsn>& saved = {});

 private:
  static constexpr Lsn kNoLimit = ~Lsn{0};

  struct PerLog {
    AofWriter* writer = nullptr;
    std::array<std::atomic<Lsn>, 2> limit{kNoLimit, kNoLimit};  // by stage; changed with the lock
  };
  // Where the first and the last waiting part of one entry start in a log.
  struct Span {
    uint64_t entry;
    Lsn first, last;
  };
  // Units are released in order, because a part is only as safe as the units before it in its log.
  struct Queue {
    uint64_t front = 0, back = 0;         // entries from `front` to before `back` wait
    std::vector<std::deque<Span>> spans;  // by storage shard
  };
  struct SyncGoal {
    uint32_t shard;
    AofWriter* writer;
    Lsn lsn;
    uint64_t life;
  };

  Lsn Reached(Stage stage, uint32_t shard) const;
  // Releases what is complete, and reports the logs that this has advanced.
  void Advance(Stage stage);
  bool ReleaseFront(Stage stage) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void FindFailed() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Report(Stage stage, uint32_t shard, Lsn reached) const;
  std::vector<SyncGoal> GoalsFor(uint32_t shard, Lsn lsn);

  const AofOptions callbacks_;
  std::vector<PerLog> logs_;
  std::atomic<const AofWriter*> failed_{nullptr};
  std::array<std::atomic<bool>, 2> waiting_{};  // by stage
  Mutex mutex_;
  std::array<Queue, 2> queues_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_UNIT_WATERMARK_H_
