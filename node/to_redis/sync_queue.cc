#include "node/to_redis/sync_queue.h"

#include <algorithm>
#include <utility>

#include "node/util/clock.h"
#include "storage/base/address_space.h"
#include "storage/log/record.h"

namespace skein::node {
namespace {

// Smaller pieces are joined.
constexpr size_t kPieceBytes = size_t{64} << 10;
// The limit where client-output-buffer-limit sets no hard one.
constexpr uint64_t kMaxBytes = uint64_t{1} << 30;

absl::Status TooSlow() {
  return absl::ResourceExhaustedError("it does not keep up with the changes (client-output-buffer-limit replica)");
}

}  // namespace

void SyncQueue::set_limit(const OutputLimit& limit) {
  const storage::MutexLock lock(&mutex_);
  limit_ = limit;
  max_bytes_ = limit.hard != 0 ? limit.hard : kMaxBytes;
}

void SyncQueue::CheckRoom(uint64_t bytes) {
  if (bytes_ + bytes > max_bytes_) End(TooSlow());
}

void SyncQueue::Push(ChangeText& record) {
  Append(record.size(), [&](std::string* piece) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    record.MoveTo(piece, &selected_db_);
    highest_db_ = std::max(highest_db_.load(), record.highest_db());
  });
}

LoopSet SyncQueue::Add(const ListedMessage& message, uint64_t /*number*/, uint64_t /*lsn*/) {
  const size_t size = message.channel.size() + message.text.size();
  if (absl::Status room = storage::CheckAllocation(2 * size); !room.ok()) End(std::move(room));
  Append(size, [&](std::string* piece) {
    storage::AppendResp({message.command(), message.channel, message.text}, piece);
  });
  return 0;
}

void SyncQueue::NoteModule(storage::ModuleId module, std::string_view key) {
  const uint32_t bit = 1u << static_cast<uint32_t>(module);
  if ((noted_modules_.load() & bit) != 0) return;
  const storage::MutexLock lock(&mutex_);
  if ((noted_modules_.fetch_or(bit) & bit) == 0) new_modules_.emplace(module, key);
}

std::map<storage::ModuleId, std::string> SyncQueue::TakeNewModules() {
  const storage::MutexLock lock(&mutex_);
  return std::exchange(new_modules_, {});
}

void SyncQueue::Append(size_t size, absl::FunctionRef<void(std::string*)> write) {
  CheckRoom(size);
  bool was_empty = false, too_much = false;
  {
    const storage::MutexLock lock(&mutex_);
    if (ended_) return;
    was_empty = pieces_.empty();
    std::string& piece = PieceFor(size);
    const size_t before = piece.size();
    write(&piece);
    Count(piece.size() - before);
    too_much = PassesSoftLimit();
  }
  if (too_much) return End(TooSlow());
  if (was_empty) changed_.Signal();
}

std::string& SyncQueue::PieceFor(size_t size) {
  const bool full = std::exchange(sealed_, false) || pieces_.empty() || pieces_.back().size() + size > kPieceBytes;
  return full ? pieces_.emplace_back() : pieces_.back();
}

void SyncQueue::Count(size_t added) {
  bytes_ += added;
  pushed_ += added;
}

bool SyncQueue::PassesSoftLimit() {
  if (limit_.soft == 0 || bytes_ <= limit_.soft) {
    over_soft_since_ms_ = 0;
    return false;
  }
  const int64_t now = ReadMonoMs();
  if (over_soft_since_ms_ == 0) over_soft_since_ms_ = now;
  return (now - over_soft_since_ms_) / 1000 > limit_.soft_seconds;
}

size_t SyncQueue::Seal(std::chrono::milliseconds wait) {
  const storage::MutexLock lock(&mutex_);
  const auto deadline = std::chrono::steady_clock::now() + wait;
  while (!ended_ && pieces_.empty()) {
    if (!changed_.WaitUntil(&mutex_, deadline)) break;
  }
  sealed_ = true;
  return pieces_.size();
}

absl::StatusOr<std::string> SyncQueue::Take() {
  std::deque<std::string> dropped;  // freed after the lock is released, so that no loop waits
  const storage::MutexLock lock(&mutex_);
  if (ended_) {
    dropped.swap(pieces_);
    return why_;
  }
  if (pieces_.empty()) return std::string();
  std::string piece = std::move(pieces_.front());
  pieces_.pop_front();
  bytes_ -= piece.size();
  return piece;
}

void SyncQueue::End(absl::Status why) {
  const storage::MutexLock lock(&mutex_);
  if (!ended_.exchange(true)) why_ = std::move(why);
  changed_.Signal();
}

}  // namespace skein::node
