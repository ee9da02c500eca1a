#include "node/shards/commit_points.h"

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/config/check.h"

namespace skein::node {

// While write-commit quorum is being switched on or off, the directive and the cluster differ. The stricter one counts.
void CommitPoints::Configure(const Config& config, bool logged) {
  confirms_applied_ = copies_->confirms_applied();
  uses_memory_logs_ |= confirms_applied_ || (ModeOf(config).governed && !ModeOf(config).needs_aof);
  const bool syncs = SyncsEachWrite(config) && (logged || !uses_memory_logs_);
  on_disk_ = syncs || (fence_.governed() && !confirms_applied_);
  policy_ = &local_;
  if (fence_.governed() || AwaitsReplicasUngoverned(config)) policy_ = &replica_;
  if (fence_.active()) policy_ = &quorum_;
}

storage::Lsn CommitPoints::Confirmed(uint32_t shard, storage::Lsn local) {
  const storage::Lsn confirmed = policy_->Confirmed(inputs_(), shard, local);
  CHECK_LE(confirmed, local) << "the commit point is beyond the local log";
  return confirmed;
}

CommitFailure CommitPoints::CheckReplicaCount(uint32_t shard, storage::Lsn lsn) {
  const CommitInputs in = inputs_();
  if (policy_->CountsReplicas(in) && replica_.Received(in, shard) < lsn) return {kTooFewConfirmed};
  return {};
}

}  // namespace skein::node
