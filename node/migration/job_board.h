// The list of a node's atomic migrations, and the topology that they go by. Any thread.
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

// Null: there is none.
const bus::TopologyNode* FindMember(const bus::Topology& topology, std::string_view id);

class JobBoard {
 public:
  static constexpr size_t kMaxRunning = 256;

  // What a thread works on. Those that are no migration, or none yet, are not listed.
  class Task {
   public:
    // Ends its thread's waits.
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

  // All or none; of those that have ended `keep` stay. The error is a client's reply.
  absl::Status Add(const std::vector<Listing>& listings, size_t keep);
  std::vector<MigrationJob> Jobs() const;
  MigrationJob JobOf(const Task& task) const;
  JobSummary Summary() const;
  bool Cancel(std::string_view name);
  // False: it has ended before. From kHandingOver on only its own thread can end it.
  bool SetState(Task& task, MigrationState state, std::string_view message = {});
  // The peer has sent or taken something.
  void Count(Task& task, uint64_t bytes);
  void SetUnsent(Task& task, uint64_t bytes);
  void SetPause(Task& task, int64_t ms);
  // Empty: it makes progress.
  void SetWaiting(Task& task, std::string_view why);
  // Notes the memory that an import still needs, and returns what the other imports need.
  uint64_t Reserve(Task& task, uint64_t bytes);
  // Exports use the shards one at a time, in the order of their arrival.
  bool HasTurn(const Task& task) const;
  void EndTurn(Task& task);

  // Once it is in the loops' mailboxes. Ends the jobs that it makes impossible.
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
      ABSL_GUARDED_BY(mutex_);  // of tasks_, so that frequent calls need not visit the ended ones
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_JOB_BOARD_H_
