// The state of this node's copy of the data: how complete and how old it is, and what is replacing it. Incoming flows
// write it. Any thread.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_LOCAL_COPY_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_LOCAL_COPY_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "node/replication/flow_events.h"
#include "node/replication/host.h"
#include "node/replication/receive/file_keeper.h"
#include "node/replication/receive/flow_receiver.h"
#include "node/replication/receive/full_sync.h"
#include "node/replication/recovery/origin_board.h"
#include "node/replication/role/role_status.h"
#include "storage/base/mutex.h"

namespace skein::node {

class LocalCopy final : public role::CopyView {
 public:
  // All of them must outlive this.
  LocalCopy(ReplicationHost* node, const RoleStatus* role, FlowEvents* events);
  // Call after the data set has been replaced, while all loops are paused.
  void Reset();

  // On a loop, where Reset cannot run meanwhile.
  FlowStatus* flow_status(uint32_t shard) const ABSL_NO_THREAD_SAFETY_ANALYSIS { return flows_[shard].get(); }
  std::vector<role::LocalLog> Logs() const override;

  OriginBoard& origins() { return origins_; }
  const OriginBoard& origins() const { return origins_; }
  FullSync& full_sync() { return full_sync_; }
  const FullSync& full_sync() const { return full_sync_; }
  FileKeeper& file_keeper() { return file_keeper_; }

  absl::Status CheckComplete() const override;
  bool holds_last_copy() const override { return origins_.refusing(); }
  int64_t snapshot_ms() const override { return origins_.loaded_snapshot_ms(); }
  // See Replication.
  int64_t data_age_ms() const;
  // Whether reads get LOADING, or soon will: a storage shard is incomplete, or has not heard from a new primary.
  bool loading() const;
  // For INFO, of full synchronizations that are running or were interrupted.
  LoadingFigures LoadingStats() const;
  // Whether every storage shard is connected to the primary and past any full synchronization.
  bool linked() const;
  // Whether this process has heard from its present primary for every storage shard.
  bool was_linked() const;
  // Whether another node has queried this replica's logs, and so may fetch them, since a primary last accepted a flow.
  bool inquired() const { return inquired_.load(); }
  void set_inquired(bool inquired) { inquired_.store(inquired); }

 private:
  ReplicationHost* const node_;
  const RoleStatus* const role_;
  OriginBoard origins_;
  FileKeeper file_keeper_;
  std::atomic<bool> inquired_{false};
  mutable storage::Mutex mutex_;
  std::vector<std::unique_ptr<FlowStatus>> flows_ ABSL_GUARDED_BY(mutex_);  // by storage shard
  FullSync full_sync_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_LOCAL_COPY_H_
