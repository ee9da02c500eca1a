// An index with the changes and the queries that wait for it. It decides which of them the workers run next; README.md
// has the rules. Any thread may call its methods, and must call SearchWorkers::Wake afterwards.
#ifndef SKEIN_NODE_SEARCH_LIVE_INDEX_H_
#define SKEIN_NODE_SEARCH_LIVE_INDEX_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "node/search/backfill_state.h"
#include "node/search/before_images.h"
#include "node/search/change_queue.h"
#include "node/search/index_writer.h"
#include "node/search/job_list.h"
#include "node/search/search_workers.h"
#include "node/shards/shard_indexes.h"
#include "storage/base/mutex.h"
#include "storage/search/reply/index_info.h"

namespace skein::node {

class LiveIndex : public std::enable_shared_from_this<LiveIndex> {
 public:
  struct Environment {
    SearchWorkers* workers;
    IndexTotals* totals;
    std::function<void()> on_room;                             // An overloaded index has made room.
    std::atomic<size_t> queue_bytes = ChangeQueue::kMaxBytes;  // the current limit of each queue
    std::atomic<uint64_t> allowance = UINT64_MAX;              // see ReplicaAllowance
    mutable std::atomic<uint64_t> queued_bytes = 0;            // in the queues of all indexes
  };
  using Ticket = JobList::Ticket;

  // The environment must outlive the index. For `rebuilds`, see BackfillSummary.
  LiveIndex(const Environment* environment, const DefinitionPtr& definition, uint32_t shards, bool rebuilds);

  // ---- Changes. The caller holds the lock of the storage shard that they come from.
  // Moves the changes of one log record into the queue. While wants_images() is true, `images` must hold the earlier
  // value of each changed document.
  void Push(const DefinitionPtr& definition, std::span<IndexChange> changes, std::span<const BeforeImage> images = {});
  bool wants_images() const { return wants_images_.load(std::memory_order_relaxed); }
  // Whether writes to the keys that this index covers must wait.
  bool overloaded() const { return overloaded_.load(std::memory_order_relaxed); }
  ChangeCounts pending() const;
  uint64_t counted_bytes() const;
  uint64_t queued_bytes_of_all_indexes() const { return environment_.queued_bytes.load(std::memory_order_relaxed); }

  // These restart all jobs. What they add to the index, or take from it, is missing until a backfill has ended.
  void Redefine(const DefinitionPtr& definition);  // with a compatible one
  void EraseShard(uint32_t shard, std::shared_ptr<const search::SlotMask> slots);
  void Invalidate();  // The index has missed changes.
  // Frees the content for the sake of other indexes. It takes no changes and wants no backfill until Resume.
  void Postpone();
  void Close();
  // A record has changed more documents than may be queued at once, so the shard will push them bit by bit. Until it
  // has, queries and writes wait.
  void Defer(uint32_t shard);
  // Writes go on waiting until the queries that have waited are finished, because the next large record would restart
  // those again.
  void EndDeferral(uint32_t shard);
  void Resume();
  // Returns how many of the schema's first fields the index already has for this shard.
  size_t BeginBackfill(uint32_t shard, std::shared_ptr<const BackfillProgress> progress);
  // It has no effect unless the scan has used the current fields.
  void EndBackfill(uint32_t shard, const DefinitionPtr& definition);
  // Unless the system refuses memory, a backfill begins only under the lock of a storage shard.
  BackfillSummary backfill() const;
  // Whether the shard should be scanned, and whether it should and no scan has begun.
  bool WantsBackfill(uint32_t shard) const;
  bool NeedsBackfill(uint32_t shard) const;

  // ---- Jobs. The caller of the first three holds the locks of all storage shards.
  // A worker runs the job once the earlier changes have been applied, and then passes it to its loop. `restarted` says
  // that an earlier job of the same command has just been finished.
  Ticket Submit(SearchJobPtr job, bool restarted = false);
  // Interrupts the job when the backfill ends or pauses.
  Ticket AwaitBackfill(SearchJobPtr job);
  // Applies all changes and calls `read`, on this thread.
  void ReadNow(absl::FunctionRef<void(const search::Index&)> read);
  // Call it before pushing a part of a record. The jobs cannot start again until the record has ended.
  void RestartUnstartedJobs();
  bool HasUnstartedJobs() const;
  // Passes a job whose next step is kCompute back to the workers.
  void Continue(Ticket ticket, SearchJobPtr job);
  // Returns the value that a document had when the job read the index, or null if that is its current value.
  BeforeImage FindImage(Ticket ticket, std::string_view key) const;
  void Finish(Ticket ticket);

  // ---- Saved graphs. ReadGraph and LoadGraph wait for access to the index, so no loop may call them.
  // Returns false, without calling `read`, if there is no such graph or the index is closed.
  bool ReadGraph(search::FieldId field, absl::FunctionRef<void(const search::VectorIndex&)> read);
  RestoreState restore_state() const;
  // Returns the number of the attempt, if the index has all its vectors and waits for their links.
  std::optional<uint64_t> ReadyToRestore() const;
  // Returns false if the attempt has become outdated. Only one thread may call it.
  bool LoadGraph(uint64_t attempt, GraphLoad* load);
  void EndRestore(uint64_t attempt);

  // Interrupts the jobs that have timed out or have delayed writes for too long.
  void Tick(SearchClock::time_point now);
  void CountQuery(int dialect) { dialect_uses_[dialect - 1].fetch_add(1, std::memory_order_relaxed); }
  // Does not wait for pending changes, so the document counts may lag behind the data.
  search::reply::IndexInfo Info() const;

 private:
  enum class Task : uint8_t { kNone, kWrite, kPrepare, kFreeImages, kPlan };

  // Publishes the state, and offers the workers whatever can run now. Every change of the state ends with this.
  void Settle() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Erase(std::shared_ptr<const search::SlotMask> slots) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void InvalidateLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  size_t QueueLimit() const;
  void PublishLoad() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Releases the lock while `work` runs.
  void RunUnlocked(absl::FunctionRef<void()> work) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  bool WantsToWrite() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Task NextTask() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RunTask(Task task) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Write() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Prepare() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Plan() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  bool MayStartJob() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RunNextJob();
  void BeginReading() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ComputeAndPassToLoop(Ticket ticket, SearchJob& job);

  const Environment& environment_;
  std::atomic<bool> wants_images_{false}, overloaded_{false};
  std::atomic<uint64_t> dialect_uses_[3] = {};
  IndexWriter writer_;  // `readers_` and `writing_` say who may use it

  mutable storage::Mutex mutex_;
  storage::CondVar task_ended_;
  DefinitionPtr definition_ ABSL_GUARDED_BY(mutex_);  // the latest, which the writer may not have yet
  ChangeQueue queue_ ABSL_GUARDED_BY(mutex_);
  JobList jobs_ ABSL_GUARDED_BY(mutex_);
  Ticket last_outdated_ ABSL_GUARDED_BY(mutex_) = 0;  // the last job before a Redefine, EraseShard or Close
  BeforeImages images_ ABSL_GUARDED_BY(mutex_);
  BackfillState backfill_ ABSL_GUARDED_BY(mutex_);
  RestoreState restore_ ABSL_GUARDED_BY(mutex_);
  uint32_t readers_ ABSL_GUARDED_BY(mutex_) = 0;
  bool writing_ ABSL_GUARDED_BY(mutex_) = false, closed_ ABSL_GUARDED_BY(mutex_) = false;
  bool task_offered_ ABSL_GUARDED_BY(mutex_) = false, job_offered_ ABSL_GUARDED_BY(mutex_) = false;
  // The state after the last write to the index, and the activity since then.
  struct Phase {
    SearchClock::time_point began = {};
    Ticket last_admitted = 0;
    bool needs_maintenance = false;
    size_t lanes = 0, next_lane = 0;
    std::vector<search::VectorLinkPlan> plans = {};
    std::chrono::nanoseconds query_time = {};
  } phase_ ABSL_GUARDED_BY(mutex_);
  // The queries that go before the writes after a deferral.
  struct QueryTurn {
    std::set<Ticket> tickets;
    uint64_t last_batch;            // of the deferred record
    SearchClock::time_point began;  // when that batch had been applied
  };
  std::optional<QueryTurn> turn_ ABSL_GUARDED_BY(mutex_);
  SearchClock::time_point overloaded_since_ ABSL_GUARDED_BY(mutex_);
  search::IndexStatistics statistics_ ABSL_GUARDED_BY(mutex_);
  std::chrono::nanoseconds indexing_time_ ABSL_GUARDED_BY(mutex_) = {};
  uint64_t counted_bytes_ ABSL_GUARDED_BY(mutex_) = 0, queued_bytes_ ABSL_GUARDED_BY(mutex_) = 0,
                          excess_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

using LiveIndexPtr = std::shared_ptr<LiveIndex>;

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_LIVE_INDEX_H_
