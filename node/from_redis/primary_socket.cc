#include "node/from_redis/primary_socket.h"

#include <cerrno>
#include <utility>

namespace skein::node {
namespace {

// How much is read and processed before clients have their turn.
constexpr size_t kReadSize = 256U << 10;

}  // namespace

PrimarySocket::PrimarySocket(LoopReplication* loop, std::unique_ptr<FlowChannel> channel)
    : loop_(loop),
      channel_(std::move(channel)),
      client_id_(loop->node().loops().NextClientId()),
      created_ms_(loop->now_mono_ms()),
      received_ms_(created_ms_),
      sent_ms_(created_ms_) {}

bool PrimarySocket::Watch(std::function<void()> on_input) {
  on_ready_ = [this, on_input = std::move(on_input)] {
    loop_->FreshenClock();
    Flush();
    if (reading_) on_input();
  };
  return watch_.Open(loop_->uv(), channel_->fd(), [on_ready = on_ready_](int) { on_ready(); });
}

void PrimarySocket::set_batching(bool yes) {
  batcher_.reset();
  if (yes) batcher_.emplace(loop_->uv(), channel_->fd(), on_ready_);
}

void PrimarySocket::set_reading(bool yes) {
  reading_ = yes;
  const bool writing = sending() && (channel_->tls() == nullptr || channel_->tls()->wants_write());
  watch_.Arm((reading_ ? UV_READABLE : 0) | (writing ? UV_WRITABLE : 0));
}

void PrimarySocket::Compact() {
  if (consumed_ == 0) return;
  in_.Consume(std::exchange(consumed_, 0));
  if (in_.capacity() > 8 * kReadSize) in_.Shrink();
}

absl::StatusOr<size_t> PrimarySocket::Read() {
  Compact();
  if (!in_.TryReserve(kReadSize)) return absl::ResourceExhaustedError("no memory for the primary's command");
  size_t total = 0;
  ssize_t n = 0;
  do {
    n = channel_->Read(in_.Reserve(kReadSize - total), kReadSize - total);
    if (n <= 0) break;
    in_.Advance(static_cast<size_t>(n));
    total += static_cast<size_t>(n);
  } while (total < kReadSize && has_pending());
  if (total == 0 && n != -EAGAIN) return absl::AbortedError(FlowChannel::ErrorText(n));
  if (total != 0) received_ms_ = loop_->now_mono_ms();
  loop_->stats().CountReplicationInput(total);
  return total;
}

void PrimarySocket::Send(std::string_view bytes) {
  out_ += bytes;
  sent_ms_ = loop_->now_mono_ms();
  Flush();
}

void PrimarySocket::Flush() {
  channel_->WriteBuffered(&out_);
  set_reading(reading_);
}

FlowClient PrimarySocket::Client() const {
  return {.id = client_id_,
          .addr = channel_->Address(/*peer=*/true),
          .laddr = channel_->Address(/*peer=*/false),
          .fd = channel_->fd(),
          .created_ms = created_ms_,
          .last_io_ms = received_ms_,
          .to_replica = false,
          .output = out_.size()};
}

}  // namespace skein::node
