#include "node/sync/change_feed.h"

#include <utility>

#include "node/util/clock.h"
#include "storage/log/log.h"

namespace skein::node {
namespace {

// Smaller pieces are joined.
constexpr size_t kPieceBytes = size_t{64} << 10;
// The limit where client-output-buffer-limit sets no hard one.
constexpr uint64_t kMaxBytes = uint64_t{1} << 30;

}  // namespace

void ChangeFeed::Push(std::string records, const OutputLimit& limit) {
  std::unique_lock lock(mutex_);
  bytes_ += records.size();
  if (!pieces_.empty() && pieces_.back().size() + records.size() <= kPieceBytes) {
    pieces_.back() += records;
  } else {
    pieces_.push_back(std::move(records));
  }
  const bool too_much = Passes(limit);
  lock.unlock();
  if (too_much) return End("it does not keep up with the changes (client-output-buffer-limit replica)");
  changed_.notify_one();
}

bool ChangeFeed::Passes(const OutputLimit& limit) {
  if (bytes_ > (limit.hard != 0 ? limit.hard : kMaxBytes)) return true;
  if (limit.soft == 0 || bytes_ <= limit.soft) {
    over_soft_since_ms_ = 0;
    return false;
  }
  const int64_t now = ReadMonoMs();
  if (over_soft_since_ms_ == 0) over_soft_since_ms_ = now;
  return (now - over_soft_since_ms_) / 1000 > limit.soft_seconds;
}

absl::StatusOr<std::string> ChangeFeed::Take(std::chrono::milliseconds wait) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, wait, [this] { return ended_ || !pieces_.empty(); });
  if (ended_) {
    // The memory is freed here, where no loop waits for it.
    const std::deque<std::string> dropped = std::exchange(pieces_, {});
    lock.unlock();
    return absl::AbortedError(why_);
  }
  if (pieces_.empty()) return std::string();
  std::string piece = std::move(pieces_.front());
  pieces_.pop_front();
  bytes_ -= piece.size();
  return piece;
}

void ChangeFeed::End(std::string_view why) {
  const std::lock_guard lock(mutex_);
  if (!ended_.exchange(true)) why_ = why;
  changed_.notify_one();
}

ChangeTap::ChangeTap(storage::Shard* shard, std::shared_ptr<ChangeFeed> feed, uint64_t backlog_bytes)
    : shard_(shard), log_(shard->log()), feed_(std::move(feed)) {
  if (log_ == nullptr) return;
  log_->Kick();
  log_->KeepBacklog(backlog_bytes);
  if (log_->backlog() != nullptr) cursor_ = log_->backlog()->Pin(log_->end());
}

bool ChangeTap::Pump(const OutputLimit& limit) {
  // The shard may be gone once the feed has ended.
  if (feed_->ended()) return false;
  if (cursor_ == nullptr || cursor_->detached() || shard_->log() != log_) {
    feed_->End("the log has been switched or replaced");
    return false;
  }
  const uint64_t size = cursor_->lag();  // whole records; other loops may add more meanwhile
  if (size == 0) return true;
  std::string records;
  records.reserve(size);
  for (iovec piece{}; records.size() < size; cursor_->Skip(piece.iov_len)) {
    cursor_->Peek(&piece, 1, size - records.size());
    records.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
  }
  feed_->Push(std::move(records), limit);
  return true;
}

}  // namespace skein::node
