#include "node/shards/shard_lock.h"

namespace skein::node {

inline bool ShardLock::IsClosedTo(uint32_t loop) const {
  return closed_.load() && next_.load() != loop && stragglers_.load() == 0;
}

bool ShardLock::TryShare(uint32_t loop, LoopSet* wake) {
  if (holder() != kNobody || IsClosedTo(loop)) return false;
  sharers_[loop].inside.store(true);
  // The bit is read after the holder, because an earlier holder may clear it until it unlocks.
  for (std::atomic<uint64_t>& joined = joined_[loop / 64]; holder() == kNobody; joined.fetch_or(LoopBit(loop))) {
    if ((joined.load() & LoopBit(loop)) != 0) return true;
  }
  *wake |= Unshare(loop);
  return false;
}

LoopSet ShardLock::Unshare(uint32_t loop) {
  // The mark is read twice, because a loop in AwaitSharer may remove it meanwhile.
  DCHECK(!IsStraggler(loop) || !IsClosedTo(kNobody) || !IsStraggler(loop))
      << "slot lock rule 8: a reservation keeps sharers out before a slow one has left";
  Sharer& sharer = sharers_[loop];
  sharer.inside.store(false);
  if (IsStraggler(loop)) stragglers_.fetch_and(~LoopBit(loop));
  return sharer.waiters.load() == 0 ? 0 : sharer.waiters.exchange(0);
}

void ShardLock::ForgetSharers() {
  for (std::atomic<uint64_t>& joined : joined_) joined.store(0, std::memory_order_relaxed);
}

bool ShardLock::AwaitSharer(uint32_t sharer, uint32_t waiter) {
  if (!closed_.load()) stragglers_.fetch_or(LoopBit(sharer));
  sharers_[sharer].waiters.fetch_or(LoopBit(waiter));
  if (SharedBy(sharer)) return true;
  sharers_[sharer].waiters.fetch_and(~LoopBit(waiter));
  stragglers_.fetch_and(~LoopBit(sharer));
  return false;
}

bool ShardLock::AwaitSlowSharers(uint32_t waiter) {
  bool any = false;
  ForEachSharer([&](uint32_t sharer) { any |= IsSlow(sharer) && AwaitSharer(sharer, waiter); });
  return any;
}

bool ShardLock::HasSlowSharer() const {
  bool any = false;
  ForEachSharer([&](uint32_t sharer) { any |= IsSlow(sharer); });
  return any;
}

void ShardLock::Reserve(uint32_t loop, uint64_t ticket, bool closes) {
  const storage::MutexLock lock(&mutex_);
  reservations_.emplace(ticket, loop, closes);
  PublishFirstReservation();
}

LoopSet ShardLock::CancelReservation(uint32_t loop, uint64_t ticket, bool closes) {
  const storage::MutexLock lock(&mutex_);
  reservations_.erase(reservations_.find({ticket, loop, closes}));
  PublishFirstReservation();
  return holder() == kNobody ? TakeWaiters() : 0;
}

void ShardLock::PublishFirstReservation() {
  next_.store(reservations_.empty() ? kNobody : std::get<uint32_t>(*reservations_.begin()));
  closed_.store(!reservations_.empty() && std::get<bool>(*reservations_.begin()));
}

void ShardLock::set_shared_long(uint32_t loop, bool yes) {
  if (!yes) sharers_[loop].busy.store(nullptr);
  sharers_[loop].is_long.store(yes);
  yes ? ++long_sharers_ : --long_sharers_;
}

const char* ShardLock::busy() const {
  const char* error = busy_.load(std::memory_order_acquire);
  for (size_t i = 0; error == nullptr && long_sharers_.load() != 0 && i < sharers_.size(); ++i)
    error = sharers_[i].busy.load();
  return error;
}

}  // namespace skein::node
