#include "node/shards/memory_limit.h"

#include <algorithm>
#include <utility>

#include "storage/log/backlog.h"

namespace skein::node {
namespace {

// A time slice, and how many keys go between two looks at the clock.
constexpr int64_t kMostNanos = 500'000;
constexpr uint64_t kStepKeys = 16;
// What is made beyond the need, so that not every write has to make some.
constexpr uint64_t kSpare = 4096, kSmallQuota = 4 * kSpare;
// The part of the limit that is "near" it, and the most by which all shards together grow before somebody looks again.
constexpr uint64_t kNear = 8, kUnseen = 64;

bool InRound(ShardHost* host) { return host->memory().quota.load(std::memory_order_acquire) != 0; }

}  // namespace

void MemoryLimit::Publish(ShardHost& host) {
  // What waits to be freed is as good as free.
  uint64_t used = host.shard()->used_bytes() - host.shard()->reclaiming_bytes();
  uint64_t pinned = 0;
  if (storage::Log* const log = host.log()) {
    used += log->pending_bytes();
    // What replicas that lag keep beyond its limit has a limit of its own, and is not made room for by refusing writes.
    if (const storage::Backlog* const backlog = log->backlog()) {
      const uint64_t all = backlog->memory();
      pinned = std::min(all, backlog->extra_memory());
      used += all - pinned;
    }
  }
  host.memory().pinned.store(pinned, std::memory_order_relaxed);
  host.memory().used.store(used, std::memory_order_relaxed);
}

uint64_t MemoryLimit::UsedByAll() const {
  uint64_t used = shards_.other_bytes();
  for (ShardHost* host : shards_.hosts()) used += host->memory().used.load(std::memory_order_relaxed);
  return used;
}

uint64_t MemoryLimit::EvictableByAll() const {
  uint64_t bytes = 0;
  for (ShardHost* host : shards_.hosts()) {
    const ShardHost::MemoryUse& use = host->memory();
    if (use.may_evict.load(std::memory_order_relaxed)) bytes += use.used.load(std::memory_order_relaxed);
  }
  return bytes;
}

bool MemoryLimit::Exhausted() const {
  const Config& config = loop_->config();
  if (config.maxmemory == 0 || UsedByAll() <= config.maxmemory) return false;
  return config.eviction_rule().first == storage::EvictionRule::First::kNone || EvictableByAll() == 0;
}

void MemoryLimit::Tend(ShardHost& host) {
  const ShardGuard guard(locks_, &host);
  if (!guard) return;
  // CLIENT PAUSE promises that the data does not change.
  if (loop_->paused()) return Publish(host);
  MakeRoom(host);
}

void MemoryLimit::Tick() {
  for (ShardHost* host : home_->hosts()) Tend(*host);
  if (loop_->index() == 0) TimeExcess();
}

void MemoryLimit::TimeExcess() {
  const uint64_t limit = loop_->config().maxmemory;
  const int64_t now = loop_->now_mono_ms();
  const bool over = limit != 0 && UsedByAll() > limit;
  const int64_t before = std::exchange(seen_over_ms_, over ? now : 0);
  const auto elapsed = static_cast<uint64_t>(before == 0 ? 0 : now - before);
  LoopStats& stats = loop_->stats();
  stats.over_maxmemory_ms += elapsed;
  stats.over_maxmemory_now_ms = over ? stats.over_maxmemory_now_ms + elapsed : 0;
}

void MemoryLimit::OnTurn() {
  for (ShardHost* host : home_->hosts()) {
    if (InRound(host)) Tend(*host);
  }
  spent_nanos_ = 0;
}

bool MemoryLimit::MakeRoom(ShardHost& host) {
  Publish(host);
  ShardHost::State& state = host.state();
  ShardHost::MemoryUse& use = host.memory();
  const uint64_t limit = loop_->config().maxmemory, used = UsedByAll();
  shards_.set_short_of_memory(limit != 0 && used > limit - limit / kNear);
  const uint64_t before = std::exchange(state.entry_bytes, host.shard()->entry_bytes());
  state.room_until = state.entry_bytes + limit / kUnseen / shards_.count();
  const bool fits = used <= limit || limit == 0;
  if (fits || loop_->config().eviction_rule().first == storage::EvictionRule::First::kNone) {
    LeaveRound(host);
    return fits;
  }
  // The snapshot or the log has no room for deletions. Writes wait for that too, and must not fail meanwhile.
  if (absl::IsUnavailable(host.shard()->MayEvict())) {
    LeaveRound(host);
    return true;
  }
  if (!use.may_evict.load(std::memory_order_relaxed)) {
    state.evicted += Evict(host, 1);  // there may be candidates again
  } else if (state.entry_bytes > before && used - limit > limit / kUnseen) {
    // The rounds are behind: writes make room for themselves, so that they cannot outrun eviction.
    const uint64_t grown = std::min(state.entry_bytes - before, used - limit);
    state.evicted += std::max(Evict(host, grown), grown) - grown;
  }
  BeginRound();
  const uint64_t quota = use.quota.load(std::memory_order_acquire);
  // A small quota is what the last few writes have added. Putting it off would only make the next pause longer.
  if (state.evicted < quota && (spent_nanos_ < kMostNanos || quota <= kSmallQuota)) {
    state.evicted += Evict(host, quota - state.evicted);
  }
  if (quota != 0 && (state.evicted >= quota || !use.may_evict.load(std::memory_order_relaxed))) {
    LeaveRound(host);
    BeginRound();
  }
  if (InRound(&host)) loop_->WakeLater(LoopBit(host.home));
  return !Exhausted();
}

void MemoryLimit::BeginRound() {
  // One loop at a time, and with figures that are later than the last round: otherwise a loop that is preempted here
  // would hand out an excess that has been evicted meanwhile.
  if (std::ranges::any_of(shards_.hosts(), InRound) || shards_.dividing_excess().exchange(true)) return;
  if (std::ranges::none_of(shards_.hosts(), InRound)) DivideExcess();
  shards_.dividing_excess() = false;
}

void MemoryLimit::DivideExcess() {
  const uint64_t limit = loop_->config().maxmemory, used = UsedByAll(), evictable = EvictableByAll();
  if (used <= limit || evictable == 0) return;
  const uint64_t bytes = used - limit + std::min(kSpare, limit / 1024);
  const double fraction = std::min(1.0, static_cast<double>(bytes) / static_cast<double>(evictable));
  for (ShardHost* host : shards_.hosts()) {
    ShardHost::MemoryUse& use = host->memory();
    const uint64_t own = use.used.load(std::memory_order_relaxed);
    if (own == 0) continue;
    // A shard that had no candidate only looks again.
    const uint64_t held = use.may_evict.load(std::memory_order_relaxed) ? own : 0;
    use.quota.store(static_cast<uint64_t>(fraction * static_cast<double>(held)) + 1, std::memory_order_release);
    if (!locks_->Holds(*host)) loop_->WakeLater(LoopBit(host->home));
  }
}

void MemoryLimit::LeaveRound(ShardHost& host) {
  if (!InRound(&host)) return;
  const uint64_t quota = host.memory().quota.exchange(0);
  // A key is often larger than a quota: what went too much now need not go next time.
  uint64_t& evicted = host.state().evicted;
  evicted = std::min(std::max(evicted, quota) - quota, loop_->config().maxmemory / kUnseen);
}

uint64_t MemoryLimit::Evict(ShardHost& host, uint64_t bytes) {
  const storage::EvictionRule rule = loop_->config().eviction_rule();
  LatencyMonitor& latencies = loop_->latency_monitor();
  storage::Shard& shard = *host.shard();
  const absl::Status allowed = shard.MayEvict();
  if (absl::IsUnavailable(allowed)) return 0;  // its keys remain candidates
  bool more = shard.decides_expiry() && shard.entry_bytes() != 0 && allowed.ok();
  const int64_t begin = ReadClockNanos(CLOCK_MONOTONIC);
  int64_t now = begin;
  uint64_t freed = 0;
  while (more && freed < bytes && now < begin + kMostNanos) {
    shard.Begin(loop_->now_unix_ms());
    const storage::Shard::Evicted gone = shard.EvictSome(rule, bytes - freed, kStepKeys);
    shard.End();
    freed += gone.bytes;
    more = gone.more && shard.entry_bytes() != 0;
    const int64_t before = std::exchange(now, ReadClockNanos(CLOCK_MONOTONIC));
    latencies.Note(LatencyEvent::kEvictionDelete, (now - before) / 1'000'000);
  }
  latencies.Note(LatencyEvent::kEvictionCycle, (now - begin) / 1'000'000);
  spent_nanos_ += now - begin;
  host.memory().may_evict.store(more, std::memory_order_relaxed);
  host.state().entry_bytes = shard.entry_bytes();
  Publish(host);
  return freed;
}

}  // namespace skein::node
