// The replica's end before a full synchronization: whether the primary's data may replace this storage shard's.
#include <optional>
#include <string>
#include <utility>

#include "node/replication/loop_replication.h"
#include "node/replication/receive/flow_receiver.h"
#include "node/replication/recovery/discard_policy.h"

namespace skein::node {

void FlowReceiver::NoteOrigin() {
  if (fetches_ || shown_ != FlowState::kConnected || !Follows()) return;
  OriginBoard& origins = loop_->copy().origins();
  origins.Set(host_->index,
              {upstream_.shard_id, upstream_.id, primary_run_id_, host_->log()->history(), heard_ms_, changed_ms_});
}

DataOrigin FlowReceiver::Origin() const {
  if (!fetches_) return loop_->copy().origins().Of(host_->index);
  // A primary that fetches from a replica needs the same protection: the replica may have restarted since it answered.
  const storage::Log* const log = host_->log();
  if (log == nullptr || log->history().empty()) return {};
  return {upstream_.shard_id, upstream_.id, loop_->node().replication_id(), log->history()};
}

bool FlowReceiver::MayReplace(const LogsyncAnswer& answer) {
  if (vetted_run_id_ == answer.primary_id) return true;
  if (const std::optional<Replacement> replacement = JudgeByIdentity(Origin(), upstream_, answer.primary_id)) {
    return Vet(*replacement, answer);
  }
  inquiry_shards_ = answer.kind == LogsyncAnswer::Kind::kShape ? answer.shards : loop_->node().shard_count();
  Disconnect();
  Dial();
  return false;
}

void FlowReceiver::OnInquiryAnswered(const LogsyncAnswer& answer) {
  if (answer.kind != LogsyncAnswer::Kind::kKnows) {
    inquiry_shards_ = 0;
    return Fail("it has changed its number of storage shards");
  }
  const DataOrigin origin = Origin();
  const Replacement replacement =
      JudgeByIdentity(origin, upstream_, answer.primary_id).value_or(JudgeByHistory(origin, upstream_, answer.history));
  // After a refusal, further attempts only repeat the inquiry, so that the primary does not start a snapshot each time.
  if (!Vet(replacement, answer)) return;
  inquiry_shards_ = 0;
  Disconnect();
  Dial();
}

bool FlowReceiver::Vet(Replacement relation, const LogsyncAnswer& answer) {
  OriginBoard& origins = loop_->copy().origins();
  const DiscardVerdict verdict = JudgeFullSync({relation, origins.has_keys(), origins.shard_has_slots()});
  if (verdict.keep_files) loop_->copy().file_keeper().Request();
  if (!verdict.allowed()) {
    origins.SetRefusing(host_->index, !fetches_, answer.snapshot_ms);
    Fail(verdict.refusal);
    return false;
  }
  origins.SetRefusing(host_->index, false);
  if (relation != Replacement::kSameData && !fetches_) origins.SetOutdated(host_->index, /*shared=*/0);
  vetted_run_id_ = answer.primary_id;
  return true;
}

}  // namespace skein::node
