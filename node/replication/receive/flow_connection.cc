#include "node/replication/receive/flow_connection.h"

#include <errno.h>

#include <cstring>
#include <utility>

#include "node/api/refusals.h"
#include "node/replication/loop_replication.h"
#include "node/replication/receive/flow_receiver.h"

namespace skein::node {

bool FlowConnection::Open(std::unique_ptr<FlowChannel> channel, std::string_view received,
                          std::function<void(int events)> on_ready) {
  channel_ = std::move(channel);
  client_id_ = context_.loop->node().loops().NextClientId();
  connected_ms_ = context_.link->heard_ms;
  in_.Append(received);
  return watch_.Open(context_.loop->uv(), channel_->fd(), std::move(on_ready));
}

void FlowConnection::Close() {
  watch_.Close();
  channel_.reset();
  spool_.reset();
  out_.clear();
  in_.Release();
  out_sent_ = in_done_ = 0;
}

std::optional<FlowClient> FlowConnection::Client() const {
  if (!open()) return std::nullopt;
  return FlowClient{.id = client_id_,
                    .addr = channel_->Address(/*peer=*/true),
                    .laddr = channel_->Address(/*peer=*/false),
                    .fd = channel_->fd(),
                    .created_ms = connected_ms_,
                    .last_io_ms = context_.link->heard_ms,
                    .to_replica = false,
                    .output = out_.size()};
}

void FlowConnection::Watch(bool takes_frames) {
  if (!open()) return;
  const bool writing = sending() && (!tls() || channel_->tls()->wants_write());
  const bool reading = spool_ != nullptr ? spool_->wants_input() : takes_frames;
  watch_.Arm((reading ? UV_READABLE : 0) | (writing ? UV_WRITABLE : 0));
}

void FlowConnection::Flush() {
  while (out_sent_ < out_.size()) {
    const iovec piece{out_.data() + out_sent_, out_.size() - out_sent_};
    const ssize_t n = channel_->Write(&piece, 1);
    if (n == -EAGAIN) return;
    // After an error the output is dropped. The connection ends only when all its input has been read.
    out_sent_ = n <= 0 ? out_.size() : out_sent_ + static_cast<size_t>(n);
  }
  out_.clear();
  out_sent_ = 0;
}

void FlowConnection::NoteInput(size_t bytes) {
  context_.loop->stats().CountReplicationInput(bytes);
  context_.receiver->Handle(flow::Heard{});
}

size_t FlowConnection::ReadPiece() {
  in_.Consume(std::exchange(in_done_, 0));
  if (spool_ != nullptr && !spool_->empty()) {
    const size_t before = in_.size();
    const absl::Status taken = spool_->Take(&in_);
    if (taken.ok()) return in_.size() - before;
    context_.receiver->Handle(flow::Failed{TextOf(taken)});
    return 0;
  }
  const bool closed = spool_ != nullptr && spool_->closed();
  spool_.reset();
  const ssize_t n = closed ? 0 : channel_->Read(in_.Reserve(kPieceBytes), kPieceBytes);
  if (n == -EAGAIN) return 0;
  if (n <= 0) {
    context_.receiver->Handle(
        flow::Failed{n == 0 ? "it has closed the connection" : std::strerror(static_cast<int>(-n))});
    return 0;
  }
  in_.Advance(static_cast<size_t>(n));
  NoteInput(static_cast<size_t>(n));
  return static_cast<size_t>(n);
}

void FlowConnection::OpenSpool() {
  spool_ = std::make_unique<FlowSpool>(context_.loop->config().dir, context_.loop->node().shard_count());
}

void FlowConnection::FillSpool() {
  // A turn adds no more than it can take out, so the spool stops growing once the snapshot is loaded.
  for (int i = 0; i < kPiecesPerTurn; ++i) {
    const size_t size = spool_->Fill(*channel_);
    if (size == 0) break;
    NoteInput(size);
  }
  context_.receiver->Handle(flow::SpoolFilled{});
}

}  // namespace skein::node
