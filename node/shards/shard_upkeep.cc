#include "node/shards/shard_upkeep.h"

#include "storage/shard/group_effects.h"

namespace skein::node {
namespace {

// Active expiry: keys looked at in one bracket, time for one slice, and the wait before the next if more is due. So it
// takes at most about a fifth of the loop's time, and no client waits for more than one slice.
constexpr uint32_t kExpireKeys = 32;
constexpr int64_t kExpireSliceNanos = 200'000;
constexpr uint64_t kExpirePauseMs = 1;
constexpr uint32_t kSharedExpiryTries = 8;

}  // namespace

void ShardUpkeep::Tick() {
  // Once a second, so that a log tells how long it was silent.
  time_record_due_ = loop_->now_mono_ms() - timed_ms_ >= 1000;
  if (time_record_due_) timed_ms_ = loop_->now_mono_ms();
  tick_due_.assign(home_->hosts().size(), true);
  expiry_.assign(home_->hosts().size(), {.due = true});
  DoDueWork();
  defrag_.Tick();
}

void ShardUpkeep::DoDueWork() {
  tick_due_.resize(home_->hosts().size());
  for (size_t i = 0; i < tick_due_.size(); ++i) {
    if (!tick_due_[i]) continue;
    const ShardGuard guard(locks_, home_->hosts()[i]);
    tick_due_[i] = !guard;
    awaits_lock_ |= !guard;
    if (guard) TickShard(*home_->hosts()[i]);
  }
  ExpireSlice();
}

void ShardUpkeep::TickShard(ShardHost& host) {
  on_tick_(host);
  host.Housekeep();
  if (!time_record_due_ || loop_->draining() || home_->frozen() || loop_->paused() || !home_->LeadsShard()) return;
  if (host.log() != nullptr) host.log()->AppendTime(loop_->now_unix_ms());
}

bool ShardUpkeep::ExpireInLane(ShardHost& host, Expiry* expiry) {
  ShardLane* const lane = locks_->shared().enabled() ? locks_->shared().TryEnter(host) : nullptr;
  if (lane == nullptr) return false;
  storage::Shard& view = lane->view();
  const bool allowed =
      !host.ObservesDeletions() && view.expiration().enabled() && view.MayWrite().ok() && home_->LeadsShard();
  if (allowed) {
    view.Begin(loop_->now_unix_ms());
    const storage::Expiration::Slice slice = view.expiration().ExpireSome(kExpireKeys);
    view.End();
    expiry->shared_tries = slice.blocked && slice.expired == 0 ? expiry->shared_tries - 1 : kSharedExpiryTries;
    expiry->due = slice.more_due;
  }
  locks_->UnlockAll();
  loop_->FlushWakes();
  return allowed;
}

bool ShardUpkeep::ExpireStep(size_t i) {
  Expiry& expiry = expiry_[i];
  if (!expiry.due) return false;
  ShardHost& host = *home_->hosts()[i];
  if (expiry.shared_tries != 0 && ExpireInLane(host, &expiry)) return true;
  const ShardGuard guard(locks_, &host);
  if (!guard) {
    awaits_lock_ = true;
    if (!host.lock().held_long()) timer_.Start(kExpirePauseMs);
    return false;
  }
  storage::Shard& shard = *host.shard();
  const bool swept = !shard.loading() && storage::SweepPendingEntries(shard.context());
  if (!shard.expiration().enabled() || !shard.MayWrite().ok() || !home_->LeadsShard()) return swept;
  host.BeginBackground(loop_->now_unix_ms());
  expiry.due = shard.expiration().ExpireSome(kExpireKeys).more_due || swept;
  host.EndBackground();
  expiry.shared_tries = expiry.due && !swept && !shard.expiration().HasDueParts() ? kSharedExpiryTries : 0;
  return true;
}

void ShardUpkeep::ExpireSlice() {
  const size_t count = home_->hosts().size();
  if (count == 0 || loop_->draining() || !loop_->config().debug_active_expire || loop_->paused()) return;
  expiry_.resize(count);
  const int64_t begin = ReadClockNanos(CLOCK_MONOTONIC);
  int64_t now = begin;
  // One step for each shard in turn, continued by the next slice.
  size_t idle = 0;  // shards in a row that had nothing to do
  while (idle < count && now < begin + kExpireSliceNanos) {
    if (!ExpireStep(expire_next_++ % count)) {
      ++idle;
      continue;
    }
    idle = 0;
    now = ReadClockNanos(CLOCK_MONOTONIC);
  }
  loop_->latency_monitor().Note(LatencyEvent::kExpireCycle, (now - begin) / 1'000'000);
  loop_->stats().expire_nanos += static_cast<uint64_t>(now - begin);
  if (idle == count) return;
  ++loop_->stats().expire_slices_cut;
  timer_.Start(kExpirePauseMs);
}

}  // namespace skein::node
