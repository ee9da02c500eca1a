// The replica's end of a flow while it waits for the other parts of a unit (storage/follow/unit_assembler.h).
#include <memory>
#include <string_view>

#include "node/replication/loop_replication.h"
#include "node/replication/receive/flow_receiver.h"
#include "storage/save/saver.h"

namespace skein::node {

storage::UnitAssembler& FlowReceiver::units() const { return loop_->node().shards().units(); }

void FlowReceiver::Hold(std::string_view records) {
  units().Hold(host_->index, records);
  held_ = storage::UnitAssembler::Progress();
  held_ms_ = loop_->now_mono_ms();
  waits_ = true;
  loop_->CallLater(id_);
}

void FlowReceiver::ApplyHeld() {
  ShardLocks& locks = *loop_->locks();
  // TryLockAll would release the caller's locks.
  if (locks.holds_any()) return loop_->CallLater(id_);
  ShardSet& shards = locks.shards();
  const storage::UnitGate& gate = loop_->node().data().saver()->unit_gate();
  if (gate.closed() || locks.TryLockAll(shards.hosts()) != nullptr) return;
  if (!gate.closed())
    units().Apply([&](uint32_t shard, std::string_view records) { return ApplyTo(shards.at(shard), records); });
  locks.UnlockAll();
  loop_->node().loops().NotifyProgress();
}

bool FlowReceiver::CheckHeld() {
  if (units().Ready(host_->index)) ApplyHeld();
  const storage::UnitAssembler::Progress progress = units().Poll(host_->index);
  if (held_ != progress) held_ms_ = loop_->now_mono_ms();
  held_ = progress;
  end_ = progress.end;
  if (!progress.done) {
    AwaitDurable();
    Acknowledge(/*now=*/false);
    return false;
  }
  if (!progress.done->ok()) {
    if (const ShardGuard guard(loop_->locks(), host_); guard) OnBadRecord(*progress.done);
    return false;
  }
  held_.reset();
  return true;
}

void FlowReceiver::TickHeld() {
  constexpr int64_t kSpoolAfterMs = 100, kClosedTimeoutMs = 1000;
  const int64_t stalled_ms = loop_->now_mono_ms() - held_ms_;
  if (spool_ == nullptr) {
    if (stalled_ms < kSpoolAfterMs) return;
    // Reading on keeps the primary below its output limit, and shows whether it is still there.
    spool_ = std::make_unique<FlowSpool>(loop_->config().dir);
    heard_ms_ = loop_->now_mono_ms();
    return Watch();
  }
  if (spool_->closed() && stalled_ms > kClosedTimeoutMs && !full_sync().arrived()) {
    return Fail("the connection was lost before all parts of a transaction had arrived");
  }
  // If the other flow were merely stalled, it would have timed out by now.
  if (held_->doubtful && !fetches_ && stalled_ms > 2 * int64_t{loop_->config().repl_timeout} * 1000) {
    anew_ = true;
    Fail("the primary has only part of a transaction; a full synchronization follows");
  }
}

}  // namespace skein::node
