#include "node/replication/receive/snapshot_fetch.h"

#include <errno.h>

#include <cstring>
#include <optional>
#include <utility>

#include "node/replication/loop_replication.h"
#include "node/replication/wire/flow_frame.h"

namespace skein::node {

SnapshotFetch::SnapshotFetch(LoopReplication* loop, const Upstream& upstream, FullSync::Offer offer)
    : loop_(loop), offer_(std::move(offer)), heard_ms_(loop->now_mono_ms()) {
  LogsyncRequest request = NewRequest(loop_->node(), offer_.shard);
  request.kind = LogsyncRequest::Kind::kPart;
  request.shards = offer_.shape->shards;
  request.databases = offer_.shape->databases;
  request.term = upstream.term;
  request.copy = upstream.copy;
  FlowDial::Callbacks callbacks{.request = [request] { return request; },
                                .state = [](FlowState) {},
                                .failed = [this](FlowDial::Reason, const std::string& why) { Close(why); },
                                .answered = [this](FlowDial::Answered answered) { OnAnswered(std::move(answered)); }};
  dial_ = std::make_unique<FlowDial>(loop_, upstream, std::move(callbacks));
  dial_->Start();
}

void SnapshotFetch::Close(std::string error) {
  error_ = std::move(error);
  dial_.reset();
  watch_.Close();
  channel_.reset();
}

void SnapshotFetch::OnAnswered(FlowDial::Answered answered) {
  dial_.reset();
  if (answered.answer.kind != LogsyncAnswer::Kind::kFull || answered.answer.primary_id != offer_.origin.run_id) {
    return Close("the primary has restarted or changed its number of storage shards");
  }
  absl::StatusOr<std::unique_ptr<FullSync::Transfer>> begun = loop_->copy().full_sync().Begin(*loop_, offer_);
  if (!begun.ok()) return Close(std::string(begun.status().message()));
  transfer_ = *std::move(begun);
  channel_ = std::move(answered.channel);
  if (!watch_.Open(loop_->uv(), channel_->fd(), [this](int) { Read(); })) return Close("cannot poll the connection");
  in_.Append(answered.rest);
  TakeFrames();
  Read();
}

void SnapshotFetch::Read() {
  constexpr size_t kPieceBytes = size_t{256} << 10;
  loop_->FreshenClock();
  for (bool first = true; channel_ != nullptr && !transfer_->full() && (first || channel_->has_pending());
       first = false) {
    const ssize_t n = channel_->Read(in_.Reserve(kPieceBytes), kPieceBytes);
    if (n == -EAGAIN) break;
    if (n <= 0) return Close(n == 0 ? "the primary has closed the connection" : std::strerror(static_cast<int>(-n)));
    in_.Advance(static_cast<size_t>(n));
    loop_->stats().CountReplicationInput(static_cast<uint64_t>(n));
    heard_ms_ = loop_->now_mono_ms();
    TakeFrames();
  }
  if (channel_ != nullptr) watch_.Arm(transfer_->full() ? 0 : UV_READABLE);
}

void SnapshotFetch::TakeFrames() {
  size_t done = 0;
  for (size_t used = 0;; done += used) {
    Frame frame;
    std::string why;
    const FrameResult result = DecodeFrame(in_.view().substr(done), &frame, &used, &why);
    if (result == FrameResult::kIncomplete) break;
    if (result == FrameResult::kBad) return Close(why);
    if (frame.type == FrameType::kSnapshotEnd) {
      transfer_->Finish();
      return Close({});
    }
    if (frame.type != FrameType::kSnapshot) return Close("unexpected frame in a snapshot");
    transfer_->Feed(frame.payload);
  }
  if (done != 0) in_.Consume(done);
}

void SnapshotFetch::Tick() {
  if (dial_ != nullptr) dial_->Tick();
  Read();
  const std::optional<absl::Status> outcome = transfer_ != nullptr ? transfer_->outcome() : std::nullopt;
  if (outcome && !outcome->ok()) return Close(std::string(outcome->message()));
  const bool listening = dial_ != nullptr || (channel_ != nullptr && !transfer_->full());
  if (listening && loop_->now_mono_ms() - heard_ms_ > int64_t{loop_->config().repl_timeout} * 1000) {
    Close("nothing was received for repl-timeout");
  }
}

}  // namespace skein::node
