// One loop's view of the commit points. It selects and applies the commit policy. Only the loop's thread may use it.
#ifndef SKEIN_NODE_SHARDS_COMMIT_POINTS_H_
#define SKEIN_NODE_SHARDS_COMMIT_POINTS_H_

#include <cstdint>
#include <functional>
#include <utility>

#include "node/config/config.h"
#include "node/shards/commit_policy.h"
#include "node/shards/quorum_commit.h"
#include "node/shards/replica_commit.h"
#include "storage/log/log.h"

namespace skein::node {

class CommitPoints {
 public:
  // `copies` must outlive this.
  CommitPoints(CopyBoard* copies, std::function<CommitInputs()> inputs)
      : inputs_(std::move(inputs)), copies_(copies), fence_(copies) {}
  CommitPoints(const CommitPoints&) = delete;
  CommitPoints& operator=(const CommitPoints&) = delete;

  // The node has a new data set.
  void Reset(uint32_t shards) { replica_.Reset(shards); }
  // Also call it after TermFence::Apply. `logged`: see CommitQueue.
  void Configure(const Config& config, bool logged);
  TermFence& fence() { return fence_; }

  // The commit point of a storage shard. Nothing else computes it.
  storage::Lsn Committed(uint32_t shard, const storage::Log& log) {
    const storage::Lsn local = on_disk_ ? log.durable() : log.written();
    return awaits_replicas() ? Confirmed(shard, local) : local;
  }
  // Returns the reason, if any, why a write that is committed up to `lsn` must still not be acknowledged.
  CommitFailure CheckWrite(uint32_t shard, storage::Lsn lsn) {
    return awaits_replicas() ? CheckReplicaCount(shard, lsn) : CommitFailure();
  }

  bool on_disk() const { return on_disk_; }
  // See CopyBoard.
  bool confirms_applied() const { return confirms_applied_; }
  // Whether this process has used a governed mode that needs no AOF. If so, commit points apply to its logs even
  // without an AOF.
  bool uses_memory_logs() const { return uses_memory_logs_; }
  bool awaits_replicas() const { return policy_ != &local_; }

  CommitFailure OnTick(CommitPolicy::HasWaited waited) { return policy_->OnTick(inputs_(), waited); }
  CommitFailure OnDemotion() const { return policy_->OnDemotion(); }
  // `end` is the end of the log when the node starts to accept writes.
  void OnPromotion(uint32_t shard, storage::Lsn end) { replica_.Begin(shard, end); }

 private:
  storage::Lsn Confirmed(uint32_t shard, storage::Lsn local);
  CommitFailure CheckReplicaCount(uint32_t shard, storage::Lsn lsn);

  const std::function<CommitInputs()> inputs_;
  const CopyBoard* const copies_;
  TermFence fence_;
  CommitPolicy local_;
  ReplicaCommit replica_;
  QuorumCommit quorum_{&fence_, &replica_};
  CommitPolicy* policy_ = &local_;
  bool on_disk_ = false, confirms_applied_ = false, uses_memory_logs_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_COMMIT_POINTS_H_
