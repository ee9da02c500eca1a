// A migration thread's interface to its node. Every call blocks, so a job is sequential code.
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
  // Durability levels for AwaitLogs. Each includes the previous one.
  enum class Safety : uint8_t {
    kCommitted,   // as for a reply, by write-commit
    kReplicated,  // on the replicas
    kDurable,     // on the disks of this node and of the replicas that have an AOF
  };
  // The replicas that AwaitLogs waits for.
  enum class Replicas : uint8_t {
    kReachable,
    kElectable,  // also those that are suspected or have failed, since they may return
    kInSync,     // only the members of a governed shard
  };

  // Node and board outlive this.
  MigrationWorker(ReplicationHost* node, const PerLoop<LoopMigration>* loops, JobBoard* board, JobBoard::TaskPtr task);

  ReplicationHost& node() { return *node_; }
  JobBoard& board() { return *board_; }
  const JobBoard::TaskPtr& task() const { return task_; }
  uint32_t shards() const { return shards_; }
  // The timeout and cancellation flag of blocking calls. The timeout is repl-timeout until ExchangeTimeout changes it.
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

  // `check` runs between the attempts of a long wait. Any error except Unavailable ends the wait. May be null.
  void set_wait_check(std::function<absl::Status()> check) { wait_check_ = std::move(check); }

  // On the shard's home loop, with its lock.
  absl::Status OnShard(uint32_t shard, const ShardStep& step);
  // Like OnShard, but waits until the storage shard accepts writes, and logs the changes like those of a command.
  absl::Status Write(uint32_t shard, const ShardStep& step);
  // Bulk work processes slice() keys at a time, and calls Rest in between.
  size_t slice() const { return pace_.keys(); }
  void Rest() const;
  // Waits until all records logged so far have reached `safety`. The error names a lagging replica.
  absl::Status AwaitLogs(Safety safety, Replicas replicas = Replicas::kReachable,
                         std::optional<int64_t> timeout_ms = {}, std::optional<uint32_t> only_shard = {});
  // Runs SlotSweeper::Vacate on every loop that has a storage shard.
  absl::Status Vacate(const std::vector<bus::SlotRange>& slots);
  // Deletes the keys of these slots, skipping slots that are not hidden from clients.
  absl::Status Empty(const std::vector<bus::SlotRange>& slots);

  // Waits for the reply of the bus.
  bus::OperatorReply Submit(const bus::OperatorCommand& command);
  // Submits the command to the bus. A TRYAGAIN reply becomes Unavailable.
  absl::Status Tell(bus::TransferCommand command);
  // Returns nullopt if this primary has no such transfer.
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
  std::optional<uint64_t> term_;  // 0: write-commit quorum is not in force
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_WORKER_H_
