// The replica's end of a flow: reads the primary's frames, and applies their records or snapshot.
#include <errno.h>

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/replication/loop_replication.h"
#include "node/replication/receive/flow_receiver.h"
#include "storage/base/address_space.h"
#include "storage/base/kill_point.h"
#include "storage/base/limits.h"
#include "storage/follow/flows.h"
#include "storage/follow/follow.h"

namespace skein::node {
namespace {

constexpr size_t kReadBytes = 256u << 10;
// What one call reads before others have their turn, and how many such turns hold all that the kernel keeps for one
// connection.
constexpr int kReads = 4;
constexpr int kTurns = 64;
// For a record, on the word of its header.
constexpr uint64_t kMostReservedBytes = uint64_t{1} << 30;

}  // namespace

void FlowReceiver::TakeRest() {
  OnProgress();
  for (int i = 0; i < kTurns && channel_ != nullptr && step_ == Step::kStream; ++i) {
    if (!Read()) return;
  }
}

void FlowReceiver::NoteInput(size_t bytes) {
  loop_->stats().CountReplicationInput(bytes);
  heard_ms_ = loop_->now_mono_ms();
  // A snapshot on its way does not make the old data any younger.
  if (transfer_ == nullptr) status_->heard_ms.store(heard_ms_, std::memory_order_relaxed);
}

size_t FlowReceiver::ReadPiece() {
  if (spool_ != nullptr && !spool_->empty()) {
    const size_t before = in_.size();
    const absl::Status taken = spool_->Take(&in_);
    if (taken.ok()) return in_.size() - before;
    Fail(TextOf(taken));
    return 0;
  }
  const bool closed = spool_ != nullptr && spool_->closed();
  spool_.reset();
  const ssize_t n = closed ? 0 : channel_->Read(in_.Reserve(kReadBytes), kReadBytes);
  if (n <= 0) {
    if (n != -EAGAIN) Fail(n == 0 ? "it has closed the connection" : std::strerror(static_cast<int>(-n)));
    return 0;
  }
  in_.Advance(static_cast<size_t>(n));
  NoteInput(static_cast<size_t>(n));
  return static_cast<size_t>(n);
}

bool FlowReceiver::Read() {
  if (spool_ != nullptr) FillSpool();
  size_t size = 0;
  for (int i = 0; i < kReads; ++i) {
    if (channel_ == nullptr || waits_) return false;
    if (in_done_ != 0) {
      in_.Consume(in_done_);
      in_done_ = 0;
    }
    size = ReadPiece();
    if (size == 0 || !Process()) break;
    if (size < kReadBytes && spool_ == nullptr && !channel_->has_pending()) break;
  }
  if (channel_ == nullptr) return false;
  if (in_done_ == in_.size()) {
    in_.Clear();
    in_done_ = 0;
  }
  AwaitDurable();
  Acknowledge(/*now=*/false);
  Watch();
  // Its descriptor does not tell of what TLS has read ahead, or of the spool.
  if (waits_ || size == 0) return false;
  if (spool_ != nullptr || channel_->has_pending()) loop_->CallLater(id_);
  return true;
}

bool FlowReceiver::Process() {
  while (true) {
    Frame frame;
    size_t used;
    std::string why;
    const FrameResult result = DecodeFrame(in_.view().substr(in_done_), &frame, &used, &why);
    if (result == FrameResult::kIncomplete) return true;
    if (result == FrameResult::kBad) {
      Fail(why);
      return false;
    }
    std::optional<ShardGuard> guard;
    const bool needs_lock = frame.type == FrameType::kRecords || frame.type == FrameType::kUseHints;
    if (needs_lock && transfer_ == nullptr && !guard.emplace(loop_->locks(), host_)) {
      waits_ = true;
      return false;
    }
    in_done_ += used;
    if (!OnFrame(frame)) return false;
    if (waits_) return false;
  }
}

bool FlowReceiver::OnFrame(const Frame& frame) {
  storage::Lsn lsn;
  switch (frame.type) {
    case FrameType::kRecords: {
      std::string_view bytes;
      if (transfer_ != nullptr || !DecodeRecords(frame.payload, &lsn, &bytes)) break;
      if (source_) bytes = bytes.substr(0, source_->end - std::min(source_->end, lsn));
      return (source_ && bytes.empty()) || OnRecords(lsn, bytes);
    }
    case FrameType::kUseHints:
      if (transfer_ != nullptr || !host_->shard()->access().ApplyHints(frame.payload, loop_->now_unix_ms())) break;
      return true;
    case FrameType::kSnapshot:
      if (transfer_ == nullptr) break;
      transfer_->Feed(frame.payload);
      waits_ = transfer_->full();
      return true;
    case FrameType::kSnapshotEnd:
      if (transfer_ == nullptr || !DecodeSnapshotEnd(frame.payload, &lsn)) break;
      if (source_ && lsn > source_->end) {
        Fail("its log has changed since it was compared");
        next_ms_ = INT64_MAX;  // until it has been compared again
        return false;
      }
      waits_ = true;
      spool_ = std::make_unique<FlowSpool>(loop_->config().dir, loop_->node().shard_count());
      transfer_->Finish();
      return true;
    case FrameType::kPing: {
      PingPayload ping;
      if (!DecodePing(frame.payload, &ping)) break;
      status_->upstream_end.store(ping.end, std::memory_order_relaxed);
      return true;
    }
    case FrameType::kAsk:
      if (!DecodeAck(frame.payload, &asked_)) break;
      if (asked_.received == acked_.received) acked_.received = 0;  // a stopping primary asks who still responds
      if (asked_.durable != 0 && host_->log() != nullptr && host_->log()->durable() < asked_.durable) {
        host_->log()->AskSync(std::min(asked_.durable, host_->log()->end()));
        loop_->commits().waits().AddDisk(host_->index, asked_.durable, /*session_id=*/0, /*wait=*/false);
      }
      return true;
    case FrameType::kCommitted:
      if (transfer_ != nullptr || !DecodeProbe(frame.payload, &lsn)) break;
      loop_->exports().SetUpstream(host_->index, lsn);
      return true;
    case FrameType::kEnd:
      Fail("it ends the flow: " + std::string(frame.payload.substr(0, kMaxEndText)));
      return false;
    case FrameType::kProbe:
      if (upstream_.term == 0 || !DecodeProbe(frame.payload, &probe_)) break;
      return true;
    case FrameType::kAck:
    case FrameType::kProbeAnswer:
      break;
  }
  Fail("unexpected frame from the primary");
  return false;
}

bool FlowReceiver::OnRecords(storage::Lsn lsn, std::string_view bytes) {
  if (!Follows()) {
    Fail(kOwnLogSwitched);
    return false;
  }
  const storage::Lsn expected = end_ + rest_.size();
  if (lsn != expected) {
    Fail("records from LSN " + std::to_string(lsn) + ", and not from " + std::to_string(expected));
    return false;
  }
  const bool joined = !rest_.empty();
  if (joined) {
    rest_ += bytes;
    if (rest_.size() < rest_needs_) return true;
    bytes = rest_;
  }
  size_t whole;
  if (!WholeRecords(bytes, storage::kMaxRecordBody, &whole, &rest_needs_)) {
    Fail("a record that is too long");
    return false;
  }
  if (whole != 0 && !Apply(bytes.substr(0, whole))) return false;
  if (joined) {
    rest_.erase(0, whole);
    if (whole > kMaxFramePayload || (rest_.empty() && rest_.capacity() > kReadBytes)) rest_.shrink_to_fit();
  } else {
    rest_ = bytes.substr(whole);
  }
  // Reserved pages are not resident until they are written, and growing would leave copies behind.
  if (rest_needs_ > kMaxFramePayload) {
    const size_t reserved = std::min(rest_needs_, kMostReservedBytes) + kMaxFramePayload;
    if (const absl::Status room = storage::CheckAllocation(reserved); !room.ok()) {
      Fail(TextOf(room));
      return false;
    }
    rest_.reserve(reserved);
  }
  // What is appended is always taken; more of it waits for room.
  if (!host_->shard()->MayWrite().ok()) waits_ = true;
  return true;
}

absl::Status FlowReceiver::ApplyTo(ShardHost& host, std::string_view records) {
  const auto count = loop_->replicated_writes().ForRecords(host.index);
  absl::Status status = storage::FollowRecords(host.shard(), records, /*disposable=*/true, count);
  if (status.ok()) host.state().whole = host.log()->end();
  return status;
}

void FlowReceiver::OnBadRecord(const absl::Status& status) {
  LOG(ERROR) << "shard " << host_->index << ": a record of " << upstream_.host << ":" << upstream_.port
             << " cannot be applied: " << status.message();
  if (status.code() == absl::StatusCode::kDataLoss) {
    host_->shard()->set_loading(true);  // a full synchronization mends it
    status_->whole.store(false);
  }
  Fail(TextOf(status));
}

bool FlowReceiver::Apply(std::string_view records) {
  if (const absl::Status room = storage::CheckAllocation(storage::kCopiesOfWrite * records.size()); !room.ok()) {
    Fail(TextOf(room));
    return false;
  }
  const size_t independent = units().IndependentBytes(records);
  if (const absl::Status status = ApplyTo(*host_, records.substr(0, independent)); !status.ok()) {
    OnBadRecord(status);
    return false;
  }
  end_ = host_->log()->end();
  if (independent != records.size()) Hold(records.substr(independent));
  if (const auto first = storage::DecodeRecordHeaderUnsummed(records);
      first.ok() && first->kind == storage::RecordKind::kData) {
    changed_ms_ = first->time;
  }
  storage::KillPoint("follow.records-taken");
  return true;
}

}  // namespace skein::node
