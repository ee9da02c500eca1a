#include "node/shards/shard_upkeep.h"

#include "storage/shard/group_effects.h"
#include "storage/shard/standby_slots.h"

namespace skein::node {
namespace {

// Active expiry: keys looked at in one bracket, time for one slice, and the wait before the next if more is due. So it
// takes at most about a fifth of the loop's time, and no client waits for more than one slice.
constexpr uint32_t kExpireKeys = 32;
constexpr int64_t kExpireSliceNanos = 200'000;
constexpr uint64_t kExpirePauseMs = 1;

// The positions of a former standby become wrong once it accepts writes.
void DropStandbyPositions(ShardHost& host, int64_t now_ms) {
  storage::Shard& shard = *host.shard();
  if (shard.standby_positions().empty() || !shard.expiration().enabled() || !shard.MayWrite().ok()) return;
  host.BeginBackground(now_ms);
  storage::RecordStandbyNote(shard, storage::StandbyPositions::DropNote(storage::SlotSet().set()));
  host.EndBackground();
}

}  // namespace

void ShardUpkeep::Tick() {
  // Once a second, so that a log tells how long it was silent.
  const bool due =
      !loop_->draining() && !home_->frozen() && !loop_->paused() && loop_->now_mono_ms() - timed_ms_ >= 1000;
  if (due) timed_ms_ = loop_->now_mono_ms();
  const bool timed = due && home_->LeadsShard();
  for (ShardHost* host : home_->hosts()) {
    const ShardGuard guard(locks_, host);
    if (!guard) continue;
    host->shard()->Housekeep();
    if (timed && host->log() != nullptr) host->log()->AppendTime(loop_->now_unix_ms());
    if (timed && home_->gate().Open()) DropStandbyPositions(*host, loop_->now_unix_ms());
  }
  expiry_due_.assign(home_->hosts().size(), true);
  ExpireSlice();
  defrag_.Tick();
}

bool ShardUpkeep::ExpireStep(size_t i) {
  if (!expiry_due_[i]) return false;
  ShardHost& host = *home_->hosts()[i];
  const ShardGuard guard(locks_, &host);
  if (!guard) {
    if (!host.lock().held_long()) timer_.Start(kExpirePauseMs);
    return false;
  }
  storage::Shard& shard = *host.shard();
  const bool swept = !shard.loading() && storage::SweepPendingEntries(shard.context());
  if (!shard.expiration().enabled() || !shard.MayWrite().ok() || !home_->LeadsShard()) return swept;
  host.BeginBackground(loop_->now_unix_ms());
  expiry_due_[i] = shard.expiration().ExpireSome(kExpireKeys).more_due || swept;
  host.EndBackground();
  return true;
}

void ShardUpkeep::ExpireSlice() {
  const size_t count = home_->hosts().size();
  if (count == 0 || loop_->draining() || !loop_->config().debug_active_expire || loop_->paused()) return;
  expiry_due_.resize(count);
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
