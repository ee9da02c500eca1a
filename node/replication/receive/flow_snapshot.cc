// The replica's end of a flow during a full synchronization.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/replication/loop_replication.h"
#include "node/replication/receive/flow_receiver.h"
#include "storage/base/thread.h"

namespace skein::node {
namespace {

constexpr char kSyncFailed[] = "the full synchronization has failed: ";

}  // namespace

FullSync& FlowReceiver::full_sync() const { return loop_->copy().full_sync(); }

FullSync::Offer FlowReceiver::Offer() const {
  FullSync::Offer offer{.shard = host_->index,
                        .staging = full_sync().StagingOf(host_->index, source_, primary_run_id_)};
  if (!fetches_) offer.origin = {upstream_.shard_id, upstream_.id, primary_run_id_, {}};
  return offer;
}

void FlowReceiver::BeginSnapshot() {
  LOG(INFO) << "shard " << host_->index << ": full synchronization with " << upstream_.host << ":" << upstream_.port;
  has_position_ = false;  // the old log's position must not be acknowledged
  absl::StatusOr<std::unique_ptr<FullSync::Transfer>> begun = full_sync().Begin(*loop_, Offer());
  // Each attempt costs the primary a snapshot, so these back off.
  if (storage::IsThreadFailure(begun.status())) return Fail(TextOf(begun.status()));
  if (!begun.ok()) return Fail(TextOf(begun.status()), FlowDial::Reason::kNotReady);
  transfer_ = *std::move(begun);
  SetState(FlowState::kSync);
}

void FlowReceiver::CheckSnapshot() {
  const std::optional<absl::Status> outcome = transfer_->outcome();
  if (!outcome) {
    if (spool_ != nullptr || !waits_ || transfer_->full()) return;
    waits_ = false;
    return Resume();
  }
  loop_->FreshenClock();
  if (!outcome->ok()) return Fail(kSyncFailed + std::string(TextOf(*outcome)));
  {
    const ShardGuard guard(loop_->locks(), host_);
    if (!guard) return;  // the next tick tries again
    transfer_.reset();
    scan_.reset();
    anew_ = waits_ = false;
    if (host_->log() == nullptr) return Fail("appendonly was switched off during the full synchronization");
    changed_ms_ = status_->sync_since_ms.load();
    status_->heard_ms.store(heard_ms_, std::memory_order_relaxed);
    NoteLog();
    SetState(FlowState::kConnected);
  }
  Resume();
}

void FlowReceiver::FillSpool() {
  // No more than Read takes out in one call, so that the spool stops growing once the snapshot is loaded.
  constexpr int kPieces = 4;
  for (int i = 0; i < kPieces; ++i) {
    const size_t size = spool_->Fill(*channel_);
    if (size == 0) break;
    NoteInput(size);
  }
  if (spool_->closed() && transfer_ != nullptr && !full_sync().arrived() && !transfer_->outcome()) {
    return Fail("the connection was lost before the snapshots of all storage shards had arrived");
  }
  Watch();
}

void FlowReceiver::OnShape(const LogsyncAnswer& answer) {
  if (!Sharded(loop_->config()) && answer.shards != 1) {
    return Fail("its data set has " + std::to_string(answer.shards) +
                " shards; with cluster-enabled no there is exactly one");
  }
  const std::string what = "its data set has " + std::to_string(answer.shards) + " shards and " +
                           std::to_string(answer.databases) + " databases";
  if (fetches_) return Fail(what);
  Fail(what + ", which this node adopts");
  if (host_->index != 0) return;  // one flow acts for the node
  FullSync::Offer offer = Offer();
  offer.shape = {answer.shards, std::max(answer.databases, loop_->config().databases)};
  if (offer.staging == Staging::kFlushFirst) return loop_->events().OnOtherShape(upstream_, *offer.shape);
  LOG(INFO) << "full synchronization with " << upstream_.host << ":" << upstream_.port << ": " << what;
  step_ = Step::kOtherShape;
  SetState(FlowState::kSync);
  for (offer.shard = 0; offer.shard < answer.shards; ++offer.shard) {
    other_shape_.push_back(std::make_unique<SnapshotFetch>(loop_, upstream_, offer));
  }
}

void FlowReceiver::TickOtherShape() {
  for (const std::unique_ptr<SnapshotFetch>& fetch : other_shape_) {
    fetch->Tick();
    if (!fetch->error().empty()) return Fail(kSyncFailed + fetch->error());
  }
}

}  // namespace skein::node
