// The primary's end of a flow: limits what waits in memory for the replica.
#include <algorithm>
#include <memory>
#include <string>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/replication/loop_replication.h"
#include "node/replication/send/flow_sender.h"

namespace skein::node {
namespace {

// What the backlogs of a node keep for replicas that are synchronizing.
uint64_t SyncLimit(uint64_t maxmemory) { return (uint64_t{16} << 20) + maxmemory / 50; }

// Whether lagging replicas take the node's memory beyond maxmemory by more than that.
bool LagExceedsMaxmemory(const ShardSet& shards, uint64_t maxmemory) {
  uint64_t used = 0, pinned = 0;
  for (ShardHost* host : shards.hosts()) {
    used += host->memory().used.load(std::memory_order_relaxed);
    pinned += host->memory().pinned.load(std::memory_order_relaxed);
  }
  return std::min(used, maxmemory) + pinned > maxmemory + SyncLimit(maxmemory);
}

}  // namespace

void FlowSender::KeepLimit() {
  if (cursor_ == nullptr || cursor_->detached() || backlog() != source_) return;
  if (spill_ != nullptr) spill_->Take(cursor_.get());
  const bool has_aof = spill_ == nullptr && loop_->config().appendonly && loop_->node().data().logged();
  const bool over = OverOutputLimit();
  if (!over && (spill_ != nullptr || !OverSyncLimit(has_aof))) return;
  over_soft_since_ = 0;
  if (has_aof) return LeaveToAof();
  if (spill_ == nullptr && (lent_ || !over)) return BeginSpill();
  LOG(WARNING) << Name() << ": closing, " << cursor_->lag()
               << " bytes are pending (client-output-buffer-limit replica)";
  ++loop_->stats().output_limit_closes;
  Close("client-output-buffer-limit replica");
}

// The backlog stays in memory in any case, so a lower limit would save nothing.
bool FlowSender::OverHardLimit() const {
  const uint64_t hard = loop_->config().output_replica.hard;
  return hard != 0 && cursor_->lag() > std::max(hard, BacklogOfShard(loop_->config()));
}

bool FlowSender::OverOutputLimit() {
  const OutputLimit& limit = loop_->config().output_replica;
  const uint64_t lag = cursor_->lag();
  if (OverHardLimit()) return true;
  if (limit.soft == 0 || lag <= limit.soft) {
    over_soft_since_ = 0;
    return false;
  }
  const int64_t now = loop_->now_mono_ms();
  if (over_soft_since_ == 0) over_soft_since_ = now;
  return now - over_soft_since_ > int64_t{limit.soft_seconds} * 1000;
}

bool FlowSender::OverSyncLimit(bool has_aof) const {
  const uint64_t maxmemory = loop_->config().maxmemory;
  const bool from_memory = online_ && !rerun_;
  // A spill begins early in any case, because the loop copies what is pinned by then.
  if (maxmemory == 0 && (from_memory || has_aof)) return false;
  if (cursor_->lag() <= SyncLimit(maxmemory) / loop_->node().shard_count()) return false;
  // A replica that has caught up goes on counting for WAIT and min-replicas-to-write for as long as there is memory.
  return !from_memory || !in_step_ || LagExceedsMaxmemory(loop_->locks()->shards(), maxmemory);
}

void FlowSender::LeaveToAof() {
  if (!rerun_ && (!lent_ || !streamer_->extended())) {
    LOG(INFO) << Name() << ": " << cursor_->lag() << " bytes are pending; continuing from the AOF";
  }
  if (online_ && !rerun_) BeginRerun();
  cursor_ = backlog()->Pin(backlog()->end());
  if (lent_) streamer_->Extend(cursor_->lsn());
}

void FlowSender::BeginSpill() {
  storage::Thread thread;
  if (const absl::Status reserved = thread.Reserve("flow-spill"); !reserved.ok()) return Close(TextOf(reserved));
  LOG(INFO) << Name() << ": " << cursor_->lag() << " bytes are pending; keeping them in a temporary file in "
            << loop_->config().dir << " until it has caught up";
  if (online_) BeginRerun();
  rerun_from_ = cursor_->lsn();
  spill_ = std::make_unique<FlowSpill>(loop_->config().dir, Name(), std::move(thread));
  spill_->Take(cursor_.get());
}

void FlowSender::BeginRerun() {
  CopyOpenFrame();
  rerun_ = true;
  rerun_from_ = cursor_->lsn();
  seat_.SetStage(AckBoard::Stage::kSending);
}

}  // namespace skein::node
