// Tracks a node's atomic migrations, and the latest topology for them to use. Thread-safe.
#ifndef SKEIN_NODE_MIGRATION_JOB_BOARD_H_
#define SKEIN_NODE_MIGRATION_JOB_BOARD_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/migration/slot_migrations.h"
#include "storage/base/mutex.h"

namespace skein::node {

// Returns null if the node is unknown or still in its handshake.
const bus::TopologyNode* FindMember(const bus::Topology& topology, std::string_view id);

class JobBoard {
 public:
  static constexpr size_t kMaxRunning = 256;

  // The state of one worker thread. It appears in Jobs() only after it has been added as a migration.
  class Task {
   public:
    // Once this is set, the thread's blocking calls return early.
    const std::atomic<bool>& cancelled() const { return cancelled_; }
    void Interrupt() { cancelled_.store(true); }

   private:
    friend class JobBoard;
    std::atomic<bool> cancelled_{false};
    // Guarded by the board's mutex_, which an annotation cannot name here.
    MigrationJob job_;
    bool wants_turn_ = false;
    uint64_t reserved_ = 0;
    std::string waiting_;
  };
  using TaskPtr = std::shared_ptr<Task>;
  struct Listing {
    TaskPtr task;
    MigrationJob job;
  };

  // `ended` is called for each job that ends, with the board locked.
  explicit JobBoard(std::function<void(const MigrationJob&)> ended) : ended_(std::move(ended)) {}

  // Adds all jobs or none, and drops all but `keep` finished ones. An error's message is the reply for the client.
  absl::Status Add(const std::vector<Listing>& listings, size_t keep);
  std::vector<MigrationJob> Jobs() const;
  MigrationJob JobOf(const Task& task) const;
  JobSummary Summary() const;
  bool Cancel(std::string_view name);
  // Interrupts the task, and fails its job if it has one. Does nothing from kHandingOver on.
  void Fail(Task& task, std::string_view why);
  // Returns false if the job has already ended. From kHandingOver on, only its own thread can end it.
  bool SetState(Task& task, MigrationState state, std::string_view message = {});
  // Counts bytes sent or received, and updates the time of the last activity.
  void Count(Task& task, uint64_t bytes);
  void SetUnsent(Task& task, uint64_t bytes);
  void SetPause(Task& task, int64_t ms);
  // Records why the job is stalled; empty if it is not.
  void SetWaiting(Task& task, std::string_view why);
  // Notes the memory that an import still needs, and returns what the other imports need.
  uint64_t Reserve(Task& task, uint64_t bytes);
  // Exports use the shards one at a time, in the order of their arrival.
  bool HasTurn(const Task& task) const;
  void EndTurn(Task& task);

  // Call after the topology has been posted to the loops. Fails the jobs that can no longer succeed.
  void OnTopology(bus::TopologyPtr topology);
  bus::TopologyPtr topology() const;

 private:
  bool Change(Task& task, MigrationState state, std::string_view message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool Stop(Task& task, MigrationState state, std::string_view message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::function<void(const MigrationJob&)> ended_;
  mutable storage::Mutex mutex_;
  std::deque<TaskPtr> tasks_ ABSL_GUARDED_BY(mutex_);  // the oldest first
  bus::TopologyPtr topology_ ABSL_GUARDED_BY(mutex_);
  JobSummary failures_ ABSL_GUARDED_BY(mutex_);
  std::vector<TaskPtr> running_
      ABSL_GUARDED_BY(mutex_);  // the running subset of tasks_, so that frequent calls skip the ended tasks
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_JOB_BOARD_H_
