#include "node/net/client_memory.h"

#include <algorithm>

#include "node/util/clock.h"

namespace skein::node {

bool ClientMemory::Reservation::GrowTo(size_t bytes, size_t pending) {
  if (bytes <= bytes_) return true;
  const size_t more = bytes - bytes_;
  const storage::MutexLock lock(&memory_->mutex_);
  memory_->MeasureIfDue(more + pending);
  if (!memory_->MayReserve(more, bytes + pending, exempt_)) return false;
  memory_->reserved_ += more;
  if (exempt_) memory_->reserved_exempt_ += more;
  bytes_ = bytes;
  return true;
}

void ClientMemory::Reservation::Release() {
  const storage::MutexLock lock(&memory_->mutex_);
  memory_->reserved_ -= bytes_;
  if (exempt_) memory_->reserved_exempt_ -= bytes_;
  bytes_ = 0;
}

ClientMemory::ClientMemory(std::function<size_t()> available, std::function<void(const Account&)> evict)
    : available_(std::move(available)), evict_(std::move(evict)) {
  SetAvailable(available_());
}

void ClientMemory::Configure(size_t limit) {
  std::vector<Account> victims;
  {
    const storage::MutexLock lock(&mutex_);
    configured_ = limit;
    limit_ = limit != 0 ? limit : automatic_;
    EvictLargest(&victims);
  }
  for (const Account& victim : victims) evict_(victim);
}

bool ClientMemory::Resize(Account* account, size_t bytes) {
  std::vector<Account> victims;
  {
    const storage::MutexLock lock(&mutex_);
    const size_t before = account->bytes;
    if (bytes > before) MeasureIfDue(bytes - before);
    const bool evicted = before != 0 && accounts_.erase(*account) == 0;
    account->bytes = bytes;
    if (evicted) {
      evicted_ += bytes - before;
      return false;
    }
    held_ += bytes - before;
    if (bytes != 0) accounts_.insert(*account);
    if (bytes < before) return true;
    // Evicting another client frees its memory only later.
    if (held_ + evicted_ > Ceiling()) Evict(*account, &victims);
    EvictLargest(&victims);
  }
  for (const Account& victim : victims) evict_(victim);
  return std::ranges::find(victims, *account) == victims.end();
}

bool ClientMemory::MayReserve(size_t more, size_t client_total, bool exempt) const {
  if (Total() + more > Ceiling() || client_total > (exempt ? SafeLimit() : limit())) return false;
  if (exempt || held_ + reserved_ - reserved_exempt_ + more <= limit()) return true;
  // Over the limit, a larger client gives way: one that is also building a reply, or one that will be evicted.
  return client_total <= limit() / 8 || (!accounts_.empty() && client_total < accounts_.rbegin()->bytes);
}

size_t ClientMemory::SafeLimit() const { return std::max(configured_, automatic_); }

void ClientMemory::MeasureIfDue(size_t more) {
  constexpr int64_t kPeriodMs = 100;
  if (Total() + more <= kMinAutomaticLimit) return;
  const int64_t now = ReadMonoMs();
  if (now - measured_ms_ < kPeriodMs) return;
  const size_t used = Total();
  mutex_.unlock();
  const size_t available = available_();
  mutex_.lock();
  measured_ms_ = now;  // not earlier: other threads must not rely on the stale limit meanwhile
  SetAvailable(available + std::min(used, Total()));
}

void ClientMemory::SetAvailable(size_t bytes) {
  automatic_ = std::max(kMinAutomaticLimit, bytes / 3);
  limit_ = configured_ != 0 ? configured_ : automatic_;
}

void ClientMemory::Evict(Account account, std::vector<Account>* victims) {
  accounts_.erase(account);
  held_ -= account.bytes;
  evicted_ += account.bytes;
  victims->push_back(account);
}

void ClientMemory::EvictLargest(std::vector<Account>* victims) {
  while (held_ > limit()) Evict(*accounts_.rbegin(), victims);
}

}  // namespace skein::node
