#include "node/replication/send/message_queue.h"

#include <utility>

#include "glog/logging.h"
#include "node/replication/wire/flow_frame.h"
#include "storage/base/address_space.h"
#include "storage/log/record.h"

namespace skein::node {
namespace {

constexpr size_t kMessageFrameBytes = size_t{64} << 10;

}  // namespace

LoopSet MessageQueue::Add(const ListedMessage& message, uint64_t number, uint64_t lsn) {
  const size_t size = message.channel.size() + message.text.size();
  const storage::MutexLock lock(&mutex_);
  const bool was_empty = runs_.empty();
  if (bytes_ >= kMaxBytes || size > kMaxRelayedBytes || !storage::CheckAllocation(2 * size).ok()) {
    skip_ = number + 1;
    if (was_empty) AppendSkip();
  } else {
    AppendSkip();
    Append(lsn, {message.command(), message.channel, message.text});
  }
  return was_empty ? LoopBit(loop_) : 0;
}

void MessageQueue::SkipTo(uint64_t number) {
  const storage::MutexLock lock(&mutex_);
  skip_ = number;
  if (runs_.empty()) AppendSkip();
}

void MessageQueue::AppendSkip() {
  if (skip_) Append(/*lsn=*/0, {kNextMessage, std::to_string(*std::exchange(skip_, std::nullopt))});
}

void MessageQueue::Append(storage::Lsn lsn, std::initializer_list<std::string_view> command) {
  if (runs_.empty() || runs_.back().lsn < lsn || runs_.back().bytes.size() >= kMessageFrameBytes) {
    runs_.push_back({lsn, {}});
    bytes_ += sizeof(Run);
  }
  std::string& bytes = runs_.back().bytes;
  const size_t before = bytes.size();
  storage::AppendResp(command, &bytes);
  bytes_ += bytes.size() - before;
  due_at_.store(runs_.front().lsn, std::memory_order_release);
}

std::string MessageQueue::Pop() {
  const storage::MutexLock lock(&mutex_);
  CHECK(!runs_.empty());
  const std::string_view run = runs_.front().bytes, piece = run.substr(taken_, kMessageFrameBytes);
  std::string frame = EncodeFrame(FrameType::kMessages, piece);
  taken_ += piece.size();
  if (taken_ < run.size()) return frame;
  bytes_ -= sizeof(Run) + std::exchange(taken_, 0);
  runs_.pop_front();
  if (runs_.empty()) AppendSkip();
  due_at_.store(runs_.empty() ? kNever : runs_.front().lsn, std::memory_order_release);
  return frame;
}

}  // namespace skein::node
