// The replica's end where the logs part: what it alone has is kept aside, then cut.
#include <string>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/replication/loop_replication.h"
#include "node/replication/receive/flow_receiver.h"
#include "node/replication/recovery/discard_policy.h"
#include "node/replication/recovery/dropped_records.h"
#include "storage/base/kill_point.h"
#include "storage/base/thread.h"
#include "storage/follow/flows.h"

namespace skein::node {

void FlowReceiver::Part(storage::Lsn lsn) {
  Disconnect();
  storage::Log* const log = host_->log();
  if (log == nullptr) return Fail("appendonly was switched off during the handshake");
  const DiscardVerdict verdict =
      JudgeTruncation({.common = lsn, .end = log->end(), .catching_up = source_ && !source_->may_truncate});
  if (!verdict.allowed()) return Fail(verdict.refusal);
  if (loop_->node().data().flows()->Rewind(host_->shard(), lsn)) {
    LOG(INFO) << "shard " << host_->index << ": truncating the log to LSN " << lsn
              << "; the removed records contain no data";
    loop_->OnShardReplaced(*host_);
    return Dial();
  }
  LOG(WARNING) << "shard " << host_->index << ": " << upstream_.host << ":" << upstream_.port
               << " has different records from LSN " << lsn << " on; the " << log->end() - lsn
               << " divergent bytes of the local log are removed";
  storage::KillPoint("follow.parted");
  step_ = Step::kCut;
  SetState(FlowState::kSync);
  log->Kick();
  loop_->node().data().flows()->SetLostRecordsAside(
      host_->index, lsn, log->end(),
      [node = &loop_->node(), index = loop_->index(), id = id_, attempt = attempt_,
       lsn](const absl::StatusOr<storage::LostRecords>& lost) {
        node->Post(index, [id, attempt, lsn, lost](LoopReplication& loop) {
          if (FlowReceiver* const r = loop.FindReceiver(id)) r->OnSetAside(attempt, lsn, lost);
        });
      });
}

void FlowReceiver::OnSetAside(uint64_t attempt, storage::Lsn lsn, const absl::StatusOr<storage::LostRecords>& lost) {
  loop_->FreshenClock();
  if (attempt != attempt_ || step_ != Step::kCut) return;
  if (!lost.ok()) return Fail("cannot save the divergent records: " + std::string(TextOf(lost.status())));
  if (lost->records == 0 && lost->bytes_gone == 0) {
    LOG(INFO) << "shard " << host_->index << ": no data is among these " << lost->bytes << " bytes";
  } else if (NeverAcknowledged({upstream_.term, host_->index, lsn}, host_->log(), loop_->node().topology().get())) {
    LOG(INFO) << "shard " << host_->index << ": these records were never acknowledged, so no write is lost";
  } else {
    status_->lost_records.fetch_add(lost->records);
    status_->lost_bytes.fetch_add(lost->bytes);
    LOG(WARNING) << "shard " << host_->index << ": " << lost->records << " records, " << lost->bytes
                 << " bytes, are lost "
                 << (lost->path.empty() ? std::string("(no file holds them any more)") : "and kept in " + lost->path);
  }
  storage::KillPoint("follow.set-aside");
  Cut(lsn, /*unsaved_records=*/lost->bytes_gone != 0 && loop_->config().appendonly);
}

void FlowReceiver::Cut(storage::Lsn lsn, bool unsaved_records) {
  const absl::Status begun = loop_->node().data().flows()->CutTo(
      host_->shard(), lsn, [loop = loop_, host = host_, id = id_, attempt = attempt_, lsn](const absl::Status& status) {
        loop->copy().flow_status(host->index)->cutting.store(false);
        loop->OnShardReplaced(*host);
        FlowReceiver* const r = loop->FindReceiver(id);
        if (r != nullptr) r->OnCut(attempt, lsn, status);
      });
  if (begun.ok()) {
    status_->cutting.store(true);
    return loop_->OnShardReplaced(*host_);
  }
  if (storage::IsThreadFailure(begun)) return Fail(TextOf(begun));
  if (absl::IsUnavailable(begun)) return Fail(TextOf(begun), FlowDial::Reason::kNotReady);
  LOG(INFO) << "shard " << host_->index << ": the log cannot be truncated at LSN " << lsn << ": " << begun.message();
  if (JudgeTruncation({.common = lsn, .end = host_->end(), .unsaved_records = unsaved_records}).keep_files) {
    loop_->copy().file_keeper().Request();
  }
  anew_ = true;
  Fail("the logs have diverged; a full synchronization follows");
}

void FlowReceiver::OnCut(uint64_t attempt, storage::Lsn lsn, const absl::Status& status) {
  loop_->FreshenClock();
  if (attempt != attempt_ || step_ != Step::kCut) return;
  if (!status.ok()) return Fail("the log could not be truncated: " + std::string(TextOf(status)));
  LOG(INFO) << "shard " << host_->index << ": the log has been truncated at LSN " << lsn;
  storage::KillPoint("follow.cut");
  step_ = Step::kPause;
  Dial();
}

}  // namespace skein::node
