#include "bus/pubsub/exchange.h"

#include <algorithm>

#include "bus/link/links.h"

namespace skein::bus {

bool ParcelQueue::Push(Parcel parcel) {
  Batch discarded;  // freed without the lock
  const storage::MutexLock lock(&mutex_);
  const size_t before = bytes();
  if (before > limit_) {
    if (parcel.kind == Parcel::Kind::kMessages) dropped_.fetch_add(parcel.batch.count(), std::memory_order_relaxed);
    discarded = std::exchange(parcel.batch, {});
    parcel.kind = Parcel::Kind::kLostAll;
    if (Parcel& last = parcels_.back(); last.kind == parcel.kind) {
      last.at_ms = std::max(last.at_ms, parcel.at_ms);
      last.number = parcel.number;
      return false;
    }
  }
  bytes_.store(before + parcel.memory(), std::memory_order_release);
  parcels_.push_back(std::move(parcel));
  return before == 0;
}

std::optional<Parcel> ParcelQueue::Pop() {
  if (bytes() == 0) return std::nullopt;
  const storage::MutexLock lock(&mutex_);
  if (parcels_.empty()) return std::nullopt;
  Parcel parcel = std::move(parcels_.front());
  parcels_.pop_front();
  bytes_.store(bytes() - parcel.memory(), std::memory_order_release);
  return parcel;
}

Exchange::Exchange() : created_ms_(MonotonicMs()) {}

void Exchange::Send(Batch batch) { Send(std::move(batch), MonotonicMs()); }

void Exchange::Send(Batch batch, int64_t now_ms) {
  if (departures_.Push({.batch = std::move(batch), .at_ms = now_ms, .number = ++sent_})) WakeBus();
}

uint64_t Exchange::Marker() {
  const uint64_t number = sent_.load();
  if (marked_.exchange(number) != number) WakeBus();
  return number;
}

bool Exchange::Announce(const Topic& topic, int64_t now_ms) {
  const uint64_t before = interest_.version();
  const bool confirmed = interest_.Announce(topic, now_ms);
  if ((!confirmed || interest_.watched()) && interest_.version() != before) WakeBus();
  return confirmed;
}

std::optional<Parcel> Exchange::TakeArrival() {
  const bool was_behind = receivers_behind();
  std::optional<Parcel> parcel = arrivals_.Pop();
  if (was_behind && !receivers_behind()) WakeBus();
  return parcel;
}

void Exchange::SetLoopsBehind(bool behind) {
  if (loops_behind_.exchange(behind) && !behind) WakeBus();
}

void Exchange::SetWake(std::function<void()> wake) {
  const storage::MutexLock lock(&wake_mutex_);
  wake_ = std::move(wake);
}

void Exchange::WakeBus() {
  const storage::MutexLock lock(&wake_mutex_);
  if (wake_) wake_();
}

std::optional<Parcel> Exchange::TakeDeparture() {
  std::optional<Parcel> parcel = departures_.Pop();
  if (parcel.has_value() && departures_.bytes() + parcel->memory() > kCongestedBytes && !congested()) NotifyProgress();
  return parcel;
}

void Exchange::ConfirmDelivery(uint64_t number) {
  if (number <= delivered()) return;
  delivered_.store(number);
  NotifyProgress();
}

void Exchange::SetPeerFull(bool full) {
  if (peer_full_.exchange(full) && !full) NotifyProgress();
}

void Exchange::Deliver(Parcel parcel) {
  if (parcel.kind == Parcel::Kind::kMessages && !subscribed().MayMatch(parcel.batch)) return;
  if (arrivals_.Push(std::move(parcel)) && hooks_.arrived) hooks_.arrived();
}

void Exchange::ConfirmInterest(uint64_t version) {
  if (interest_.Confirm(version)) NotifyProgress();
}

void Exchange::NotifyProgress() const {
  if (hooks_.progress) hooks_.progress();
}

}  // namespace skein::bus
