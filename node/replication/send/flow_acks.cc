// The primary's end of a flow: what the replica says, and is asked to say.
#include <errno.h>

#include <algorithm>
#include <cstring>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "node/replication/send/flow_sender.h"

namespace skein::node {
namespace {

// A replica sends acknowledgements and nothing else.
constexpr size_t kMaxInput = kFrameHeaderSize + kMaxEndText;
// A replica has caught up when it lacks no more than this.
constexpr storage::Lsn kInStepBytes = 1 << 20;

}  // namespace

void FlowSender::OnReady(int events) {
  const Delegation::Hold hold(delegation_);
  loop_->FreshenClock();
  if ((events & UV_READABLE) != 0 || flow_.channel->tls() != nullptr) Read();
  if (closed_ || !online_) return;
  blocked_ = false;
  Send();
}

void FlowSender::Read() {
  if (closed_ || lent_) return;
  char buffer[4096];
  for (int i = 0; i < 16; ++i) {
    const ssize_t n = flow_.channel->Read(buffer, sizeof buffer);
    if (n == -EAGAIN) return;
    if (n <= 0) {
      return OnEnd(n == 0 ? "it has closed the connection" : std::strerror(static_cast<int>(-n)));
    }
    loop_->stats().CountReplicationInput(static_cast<uint64_t>(n));
    heard_ms_ = loop_->now_mono_ms();
    if (quorum_.has_value()) quorum_->OnInput(heard_ms_);
    in_.append(buffer, static_cast<size_t>(n));
    size_t at = 0;
    while (true) {
      Frame frame;
      size_t used;
      std::string why;
      const FrameResult result = DecodeFrame(std::string_view(in_).substr(at), &frame, &used, &why);
      if (result == FrameResult::kBad) return Close(why);
      if (used > kMaxInput) return Close("unexpected frame from the replica");
      if (result == FrameResult::kIncomplete) break;
      if (!OnFrame(frame)) return;
      at += used;
    }
    in_.erase(0, at);
    if (static_cast<size_t>(n) < sizeof buffer && !flow_.channel->has_pending()) return;
  }
}

bool FlowSender::OnFrame(const Frame& frame) {
  if (frame.type == FrameType::kEnd) {
    seat_.LeaveStep();
    if (quorum_.has_value()) quorum_->OnLeft();
    OnEnd("it ends the flow: " + std::string(frame.payload));
    return false;
  }
  const bool promise = frame.type == FrameType::kLeasePromise;
  if (uint64_t probe = 0; (promise || frame.type == FrameType::kProbeAnswer) && quorum_.has_value() &&
                          DecodeProbe(frame.payload, &probe) && quorum_->OnProbeAnswer(probe, promise)) {
    quorum_->Watch(host_->end(), heard_ms_);
    loop_->node().commit_signals().OnAcks(loop_->index());
    return true;
  }
  AckPayload ack;
  if (frame.type != FrameType::kAck || !DecodeAck(frame.payload, &ack)) {
    Close("unexpected frame from the replica");
    return false;
  }
  // What it claims to have and was never sent does not count.
  const storage::Lsn sent = rerun_ ? rerun_from_ : cursor_ != nullptr ? cursor_->lsn() : 0;
  durable_ = std::max(durable_, std::min(ack.durable, sent));
  if (ack.durable == 0) durable_ = 0;  // it may have disabled its AOF
  const bool was_in_step = in_step_;
  const storage::Lsn received = std::min(ack.received, sent);
  if (backlog() == source_) {
    in_step_ |= received + kInStepBytes >= host_->end();
    // One that is there but takes nothing, as its disk is full, is not waited for.
    if (in_step_ && (received > received_ || received >= host_->end())) seat_.KeepStep(heard_ms_);
  }
  // After KeepStep, because this makes INFO show the replica as online.
  seat_.Acknowledge(received, std::min(ack.durable, sent), heard_ms_);
  if (backlog() == source_ && quorum_.has_value()) {
    const storage::Lsn confirmed = std::min(ack.confirmed(), sent);
    CHECK(cursor_ == nullptr || cursor_->detached() || confirmed <= source_->end())
        << "a copy confirms more than the log has";
    quorum_->OnDurable(confirmed);
    quorum_->Watch(host_->end(), heard_ms_);
  }
  if ((received_ == 0 && received != 0) || in_step_ != was_in_step) loop_->events().OnFlowChanged();
  received_ = std::max(received_, received);
  loop_->node().commit_signals().OnAcks(loop_->index());
  loop_->events().OnAck();
  return true;
}

void FlowSender::Ask(storage::Lsn received, storage::Lsn durable) {
  const Delegation::Hold hold(delegation_);
  if (closed_) return;
  asked_.received = std::max(asked_.received, received);
  asked_.durable = std::max(asked_.durable, durable);
  ask_due_ = true;
  Send();
}

void FlowSender::AskForNew() {
  // A replica that has named a term acknowledges every sync unasked.
  if (closed_ || quorum_.has_value() || backlog() != source_ || host_->end() <= asked_.received) return;
  asked_.received = host_->end();
  ask_due_ = true;
}

}  // namespace skein::node
