// What a thread of atomic migration asks of its node. Every call waits for its result, so a job reads as a row of
// steps.
#ifndef SKEIN_NODE_MIGRATION_WORKER_H_
#define SKEIN_NODE_MIGRATION_WORKER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "bus/api/command.h"
#include "node/migration/job_board.h"
#include "node/migration/migration_parts.h"
#include "node/migration/pace.h"
#include "node/migration/target_link.h"
#include "node/shards/shard_host.h"

namespace skein::node {

class LoopMigration;

class MigrationWorker {
 public:
  using ShardStep = std::function<absl::Status(const MigrationParts&, ShardHost&)>;
  static constexpr int64_t kForEver = INT64_MAX;
  // Where records have to be. Each includes the one before.
  enum class Safety : uint8_t {
    kCommitted,   // as for a reply, by write-commit
    kReplicated,  // on the replicas
    kDurable,     // on the disks of this node and of the replicas that have an AOF
  };
  // Which replicas that means.
  enum class Replicas : uint8_t {
    kReachable,
    kElectable,  // also those that are suspected or have failed, since they may return
  };

  // Node and board outlive this.
  MigrationWorker(ReplicationHost* node, const PerLoop<LoopMigration>* loops, JobBoard* board, JobBoard::TaskPtr task);

  ReplicationHost& node() { return *node_; }
  JobBoard& board() { return *board_; }
  const JobBoard::TaskPtr& task() const { return task_; }
  uint32_t shards() const { return shards_; }
  // For how long a wait may last: repl-timeout, until it is set.
  Patience patience() const { return {timeout_ms_, &task_->cancelled()}; }
  int64_t ExchangeTimeout(int64_t ms) { return std::exchange(timeout_ms_, ms); }
  // Cancelled if the job has ended.
  absl::Status Enter(MigrationState state);

  // Under write-commit quorum, ties the rest of the job to this node's present term as primary. In any other, records
  // that the job has read or written may have been discarded.
  void PinTerm();

  // Tries again while the result is Unavailable, which after the time-out becomes DeadlineExceeded.
  absl::Status Retry(const std::function<absl::Status()>& attempt, std::optional<int64_t> timeout_ms = {});
  absl::Status Until(const std::function<bool()>& done, std::string_view otherwise,
                     std::optional<int64_t> timeout_ms = {});

  // Runs between the attempts of a long wait, which it ends with any error but Unavailable. Null: nothing does.
  void set_wait_check(std::function<absl::Status()> check) { wait_check_ = std::move(check); }

  // On the shard's home loop, with its lock.
  absl::Status OnShard(uint32_t shard, const ShardStep& step);
  // The same inside a bracket, once the shard takes writes.
  absl::Status Write(uint32_t shard, const ShardStep& step);
  // Work in bulk takes so many keys at once, and calls Rest in between.
  size_t slice() const { return pace_.keys(); }
  void Rest() const;
  // Until all that the shards have logged so far is that safe. The error names a replica that is missing.
  absl::Status AwaitLogs(Safety safety, Replicas replicas = Replicas::kReachable,
                         std::optional<int64_t> timeout_ms = {});
  // Deletes the keys of those of the slots that are hidden.
  absl::Status Empty(const std::vector<bus::SlotRange>& slots);

  // TRYAGAIN comes as Unavailable.
  absl::Status Tell(bus::TransferCommand command);
  // Nothing: this primary has no such transfer.
  std::optional<bus::TransferStage> StageOf(std::string_view name) const;

 private:
  absl::Status CheckTerm(const bus::Topology* topology) const;

  ReplicationHost* const node_;
  const PerLoop<LoopMigration>* const loops_;
  JobBoard* const board_;
  const JobBoard::TaskPtr task_;
  const uint32_t shards_;
  int64_t timeout_ms_;
  MigrationPace pace_;
  std::function<absl::Status()> wait_check_;
  std::optional<uint64_t> term_;  // 0: the group is not governed
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_WORKER_H_
