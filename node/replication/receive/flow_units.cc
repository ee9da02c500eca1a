// The replica's end of a flow while it waits for the other parts of a unit (storage/follow/unit_assembler.h).
#include <algorithm>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/replication/loop_replication.h"
#include "node/replication/receive/flow_receiver.h"
#include "storage/save/saver.h"

namespace skein::node {

storage::UnitAssembler& FlowReceiver::units() const { return loop_->node().shards().units(); }

void FlowReceiver::Hold(std::string_view records) {
  units().Hold(host_->index, records);
  held_records_ = records;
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
  std::string().swap(held_records_);
  scan_.reset();
  return true;
}

void FlowReceiver::TickHeld() {
  constexpr int64_t kSpoolAfterMs = 100, kClosedTimeoutMs = 1000;
  const int64_t stalled_ms = loop_->now_mono_ms() - held_ms_;
  if (spool_ == nullptr) {
    if (stalled_ms < kSpoolAfterMs) return;
    // Reading on keeps the primary below its output limit, and shows whether it is still there.
    spool_ = std::make_unique<FlowSpool>(loop_->config().dir, loop_->node().shard_count());
    heard_ms_ = loop_->now_mono_ms();
    return Watch();
  }
  if (full_sync().arrived()) {
    held_ms_ = loop_->now_mono_ms();
    return;
  }
  if (spool_->closed() && stalled_ms > kClosedTimeoutMs && !CompletesSnapshots()) {
    return Fail("the connection was lost before all parts of a transaction had arrived");
  }
  // If the other flow were merely stalled, it would have timed out by now.
  if (held_->doubtful && !fetches_ && stalled_ms > 2 * int64_t{loop_->config().repl_timeout} * 1000) {
    anew_ = true;
    Fail("the primary has only part of a transaction; a full synchronization follows");
  }
}

void FlowReceiver::ScanAhead() {
  const std::optional<storage::Lsn> last = full_sync().AwaitedRecord(host_->index);
  if (!last || step_ != Step::kStream) return scan_progress_.reset();
  if (source_ && *last >= source_->end) return Fail("its log has changed since it was compared");
  if (transfer_ == nullptr && end_ > *last) return full_sync().NoteBuffered(host_->index, end_, {});
  // Any other flow applies records as they arrive.
  if (transfer_ == nullptr && !held_) return OnAwaitedRecordMissing();
  if (scan_ == nullptr) {
    scan_ = std::make_unique<UnitScan>(host_->index, loop_->node().shard_count(), held_records_ + rest_,
                                       std::string(in_.view().substr(in_done_)));
  }
  const absl::StatusOr<bool> more = scan_->Advance(*last, spool_.get());
  if (!more.ok()) return Fail(TextOf(more.status()));
  if (*more) return loop_->CallLater(id_);
  scanned_ = std::max(scanned_, scan_->end());
  full_sync().NoteBuffered(host_->index, scan_->end(), scan_->dependencies());
  if (scan_->end() <= *last) OnAwaitedRecordMissing();
}

void FlowReceiver::OnAwaitedRecordMissing() {
  const int64_t now = loop_->now_mono_ms(), timeout = int64_t{loop_->config().repl_timeout} * 1000;
  const uint64_t progress = scan_ != nullptr ? scan_->progress() : end_ + rest_.size();
  if (std::exchange(scan_progress_, progress) != progress) scan_progress_ms_ = now;
  const bool closed = spool_ != nullptr && spool_->closed();
  const bool full = spool_ != nullptr && !closed && !spool_->wants_input();
  // A primary that sends only pings for so long has lost the record.
  const bool absent = now - scan_progress_ms_ > 2 * timeout;
  if (closed || (!full && now - heard_ms_ > timeout) || (absent && fetches_)) {
    return Fail("the rest of a transaction in the snapshots has not arrived");
  }
  if (!full && !absent) return;
  LOG(WARNING) << "shard " << host_->index
               << ": the snapshots no longer wait for the rest of their transactions, which "
               << (full ? "cannot be buffered" : "the primary does not send");
  full_sync().NoteBuffered(host_->index, std::numeric_limits<storage::Lsn>::max(), {});
}

bool FlowReceiver::CompletesSnapshots() const {
  const bool stalled = held_ && loop_->now_mono_ms() - held_ms_ > int64_t{loop_->config().repl_timeout} * 1000;
  return end_ < scanned_ && !stalled && !units().all_complete();
}

}  // namespace skein::node
