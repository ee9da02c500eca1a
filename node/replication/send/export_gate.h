// Only committed changes may be sent to clients outside the cluster. This gives the commit point of a loop's home
// shards, on a primary or a replica. Runs on the loop's thread, without a lock.
#ifndef SKEIN_NODE_REPLICATION_SEND_EXPORT_GATE_H_
#define SKEIN_NODE_REPLICATION_SEND_EXPORT_GATE_H_

#include <atomic>
#include <cstdint>
#include <map>

#include "node/replies/commit_queue.h"
#include "node/shards/home_shards.h"
#include "storage/base/types.h"

namespace skein::node {

class ExportGate {
 public:
  // A commit point that covers every record.
  static constexpr storage::Lsn kAll = UINT64_MAX;

  // All must outlive this.
  ExportGate(const EventLoop* loop, const HomeShards* home, CommitQueue* commits)
      : loop_(loop), home_(home), commits_(commits) {}

  // The LSN up to which changes may be sent. If that is below `wanted`, a primary's loop wakes when it advances.
  storage::Lsn Limit(const ShardHost& host, storage::Lsn wanted = 0);
  // The commit point that this node reports to its replicas.
  storage::Lsn Reported(const ShardHost& host);
  // What this node's own primary has reported; 0: nothing.
  void SetUpstream(uint32_t shard, storage::Lsn committed) { upstream_[shard] = committed; }

  // A log has been truncated or replaced, so an LSN from before may now mean other changes.
  void OnLogReplaced() { ++replacements_; }
  // Any thread.
  uint64_t replacements() const { return replacements_.load(); }

 private:
  bool is_primary() const { return home_->gate().is_primary() && !home_->gate().guard.catching_up; }

  const EventLoop* const loop_;
  const HomeShards* const home_;
  CommitQueue* const commits_;
  std::map<uint32_t, storage::Lsn> upstream_;  // by shard
  std::atomic<uint64_t> replacements_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_EXPORT_GATE_H_
