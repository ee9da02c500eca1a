#include "node/shards/memory_limit.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "node/api/memory_account.h"
#include "node/runtime/loops.h"
#include "node/shards/eviction_surveys.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/backlog.h"

namespace skein::node {
namespace {

// A time slice, and how many keys go between two looks at the clock.
constexpr int64_t kMostNanos = 500'000;
constexpr uint64_t kStepKeys = 16;
constexpr uint64_t kSmallQuota = 4 * kSparePerShard;
// After a time slice that no write has asked for, a loop rests for 1 ms for each other loop, up to this limit.
// Otherwise the loops would occupy every core, and clients would wait for lock holders that the kernel has preempted.
constexpr uint64_t kLongestRestMs = 2;
// The part of the limit that is "near" it.
constexpr uint64_t kNear = 8;
// The quota of a round in which shards only sample their keys.
constexpr uint64_t kOnlySurvey = 1;
constexpr uint64_t kRetryMs = 1;
// How far below the limit eviction between batches begins, and for how long after the last eviction.
constexpr uint64_t kMaxLead = 64 << 10, kLeadShare = 256;
constexpr int64_t kAheadMs = 10;

bool InRound(ShardHost* host) { return host->memory().quota.load(std::memory_order_acquire) != 0; }
bool IsNear(uint64_t used, uint64_t limit) { return limit != 0 && used > limit - limit / kNear; }

// Lanes that write are nearly always a little above the limit, and evict for that by themselves.
uint64_t ExcessOfLanes(ShardLocks& locks, uint64_t limit) {
  return locks.shared().enabled() ? 2 * SpareBytes(locks.shards(), limit) * locks.shards().loop_count() : 0;
}

// The growth that no eviction has made up for, including that of writes since the last MakeRoom.
uint64_t Unpaid(ShardHost& host) {
  const uint64_t entry_bytes = host.shard()->entry_bytes();
  return host.state().unpaid + entry_bytes - std::min(host.state().entry_bytes, entry_bytes);
}

uint64_t FreedSince(const storage::Shard& shard, uint64_t live_bytes) {
  return live_bytes - std::min(live_bytes, shard.keyspace().live_bytes());
}

}  // namespace

void MemoryLimit::Publish(ShardHost& host) {
  const MemoryAccount account = MemoryAccount::Of(*host.shard());
  ShardHost::MemoryUse& use = host.memory();
  use.unpaid.store(Unpaid(host), std::memory_order_relaxed);
  host.PublishTransient(account);
  use.has_evicted.store(host.shard()->eviction().evicted_keys() != 0, std::memory_order_relaxed);
  use.used.store(account.counted(), std::memory_order_release);
}

bool MemoryLimit::NearLimit() const {
  uint64_t all = UsedByAll();
  for (ShardHost* host : shards_.hosts()) {
    const ShardHost::MemoryUse& use = host->memory();
    all += use.aof_buffer.load() + use.snapshot_retained.load() + use.lazy_free.load();
  }
  return IsNear(all, loop_->config().maxmemory);
}

MemoryLimit::Overflow MemoryLimit::PublishedOverflow(const ShardHost& written) const {
  uint64_t aof_buffer = 0, retained = 0, lazy_free = 0;
  const bool long_holds = shards_.any_held_long();
  for (ShardHost* host : shards_.hosts()) {
    // Writes to other shards must not wait for a script.
    if (long_holds && host != &written && host->lock().held_long()) continue;
    aof_buffer += host->memory().aof_buffer.load(std::memory_order_relaxed);
    retained += host->memory().snapshot_retained.load(std::memory_order_relaxed);
    lazy_free += host->memory().lazy_free.load(std::memory_order_relaxed);
  }
  const uint64_t limit = loop_->config().maxmemory, own = MemoryAccount::TransientLimit(limit);
  const auto beyond = [own](uint64_t bytes) { return bytes - std::min(bytes, own); };
  const uint64_t excess = beyond(aof_buffer) + beyond(retained) + beyond(lazy_free);
  if (excess == 0 || UsedByAll() + excess <= limit) return Overflow::kNone;
  return aof_buffer > own ? Overflow::kAofBuffer : Overflow::kDeletedData;
}

MemoryLimit::Overflow MemoryLimit::FindOverflow(ShardHost& host) {
  if (loop_->config().maxmemory == 0 || PublishedOverflow(host) == Overflow::kNone) return Overflow::kNone;
  refresh_due_ = true;
  Publish(host);
  return PublishedOverflow(host);
}

void MemoryLimit::RefreshAll() {
  for (ShardHost* host : shards_.hosts()) {
    const ShardGuard guard(locks_, host);
    if (!guard) continue;
    host->shard()->Housekeep();  // what the background thread's queue had no room for
    Publish(*host);
  }
}

bool MemoryLimit::Exhausted() const {
  const Config& config = loop_->config();
  if (config.maxmemory == 0 || UsedByAll() <= config.maxmemory) return false;
  if (PolicyCode(config) != 0 && std::ranges::any_of(shards_.hosts(), MayEvict)) return false;
  // A refusal needs current figures: a shard may just have evicted its last key.
  return UsedByAll() > config.maxmemory;
}

void MemoryLimit::AccountForWrite(ShardHost& host) {
  if (const std::optional<uint64_t> before = std::exchange(host.state().allocated_before_write, std::nullopt)) {
    const uint64_t allocated = host.shard()->keyspace().allocated_bytes();
    small_writes_.Charge(allocated - std::min(*before, allocated));  // a new data set starts at 0
  }
  // The write may have added the shard's only evictable key. Other loops must see that before they see its size.
  if (!MayEvict(&host) && PolicyCode(loop_->config()) != 0) Survey(host);
  if (HasSpareRoom(host)) return;
  // The next write, to whatever shard, sees what this one has added or deleted.
  Publish(host);
  if (shards_.short_of_memory()) return;
  NearLimit() ? shards_.set_short_of_memory(true) : GrantRoom(host);
}

bool MemoryLimit::RunAllowance::Admit(ShardHost& host) {
  if (left_ == 0 && limit_->HasSpareRoom(host)) return true;
  if (left_ == 0) left_ = limit_->MakeHeadroom(host);
  before_ = host.shard()->entry_bytes();
  return left_ != 0;
}

void MemoryLimit::RunAllowance::Charge(ShardHost& host) {
  if (left_ == 0) return limit_->AccountForWrite(host);
  const uint64_t after = host.shard()->entry_bytes(), change = std::max(after, before_) - std::min(after, before_);
  if (change >= left_) return Settle();
  left_ -= change;
}

void MemoryLimit::RunAllowance::Settle() {
  if (std::exchange(left_, 0) == 0) return;
  for (ShardHost* host : limit_->locks_->held()) limit_->AccountForWrite(*host);
}

uint64_t MemoryLimit::MakeHeadroom(ShardHost& host) {
  // The write that exceeds the limit must be the last one if nothing can be evicted for the next.
  if (PolicyCode(loop_->config()) == 0 || !MayEvict(&host) || host.state().unpaid != 0) return 0;
  if (AwaitsFreeing(host) || !MakeRoom(host)) return 0;
  for (ShardHost* other : locks_->held()) {
    if (InRound(other)) MakeRoom(*other);
  }
  const uint64_t limit = loop_->config().maxmemory, free = limit - std::min(limit, UsedByAll());
  return std::min(free / shards_.count(), kSmallQuota) * locks_->held().size();
}

void MemoryLimit::GrantRoom(ShardHost& host) {
  const uint64_t unseen = loop_->config().maxmemory / kUnseen / shards_.count();
  ShardHost::State& state = host.state();
  state.room_limit = loop_->config().maxmemory;
  state.entry_bytes = host.shard()->entry_bytes();
  state.room_from = state.entry_bytes - std::min(state.entry_bytes, unseen);
  state.room_until = state.entry_bytes + unseen;
  state.room_until_lsn = host.end() + unseen;
  // Replacing a value with one of the same size leaves entry_bytes unchanged, but a snapshot may retain the old value.
  state.room_until_allocated = host.shard()->keyspace().allocated_bytes() + unseen;
}

void MemoryLimit::Tend(ShardHost& host) {
  const ShardGuard guard(locks_, &host);
  if (!guard) return;
  // CLIENT PAUSE promises that the data does not change.
  if (loop_->paused()) return Publish(host);
  MakeRoom(host);
  if (InRound(&host) && UsedByAll() <= loop_->config().maxmemory) EvictQuota(host);
}

void MemoryLimit::Tick(ShardHost& host) {
  if (!loop_->paused()) RenewSurvey(host);
  // While writes continue, a round would stop all loops for what the next write evicts under slot locks.
  const uint64_t limit = loop_->config().maxmemory, used = UsedByAll();
  const bool written = host.state().entry_bytes != host.shard()->entry_bytes();
  if (!written || !shards_.short_of_memory() || InRound(&host) || used <= limit ||
      used > limit + ExcessOfLanes(*locks_, limit))
    return Tend(host);
  GrantRoom(host);
  Publish(host);
}

void MemoryLimit::Tick() {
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

void MemoryLimit::WakeFor(ShardHost& host) {
  // Waking a loop costs more than evicting a few keys in its place.
  if (host.memory().quota.load(std::memory_order_relaxed) <= kSmallQuota) {
    helps_all_shards_ = true;
  } else {
    loop_->WakeLater(LoopBit(host.home));
  }
}

void MemoryLimit::OnTurn() {
  if (std::exchange(refresh_due_, false)) RefreshAll();
  const bool for_writes = spent_nanos_ != 0 || retry_.active();
  if (!for_writes && rest_.active()) return;
  for (ShardHost* host : std::exchange(helps_all_shards_, false) ? shards_.hosts() : home_->hosts()) {
    if (!InRound(host)) continue;
    Tend(*host);
    if (InRound(host) && host->home != loop_->index()) loop_->WakeLater(LoopBit(host->home));
  }
  const uint64_t rest_ms = std::min<uint64_t>(loop_->loops().count() - 1, kLongestRestMs);
  if (!for_writes && spent_nanos_ >= kMostNanos && rest_ms != 0) rest_.Start(rest_ms);
  spent_nanos_ = 0;
}

bool MemoryLimit::MakeRoom(ShardHost& host) {
  Publish(host);
  ShardHost::State& state = host.state();
  ShardHost::MemoryUse& use = host.memory();
  const uint64_t limit = loop_->config().maxmemory, used = UsedByAll();
  shards_.set_short_of_memory(IsNear(used, limit) || NearLimit());
  // Growth under an earlier limit is left to the round. Otherwise it would be evicted twice.
  const uint64_t before = state.room_limit == limit ? state.entry_bytes : host.shard()->entry_bytes();
  GrantRoom(host);
  const bool fits = used <= limit || limit == 0;
  // A replica may have taken over, and would lack the deletions.
  if (home_->routing().is_primary() && !home_->LeadsShard()) {
    LeaveRound(host);
    return fits;
  }
  const uint32_t policy = PolicyCode(loop_->config());
  if (fits || policy == 0) {
    state.unpaid = 0;
    // A round that has begun early must be completed, or the shard that evicts first would evict for all.
    if (policy == 0 || used + 2 * Lead() <= limit) LeaveRound(host);
    return fits || !Exhausted();
  }
  if (!MayEvict(&host) || use.surveyed_for.load(std::memory_order_relaxed) != policy) Survey(host);
  // The snapshot or the log has no room for deletions. Writes wait for that too, and must not fail meanwhile.
  if (absl::IsUnavailable(host.shard()->MayEvict())) {
    LeaveRound(host);
    return true;
  }
  const uint64_t grown = state.entry_bytes - std::min(before, state.entry_bytes);
  BeginRound();
  PayForGrowth(host, grown, used - limit);
  if (EvictQuota(host) && UsedByAll() > limit + ExcessOfLanes(*locks_, limit)) BeginRound();
  if (InRound(&host)) WakeFor(host);
  if (!Exhausted()) return true;
  state.unpaid = 0;
  return false;
}

bool MemoryLimit::EvictQuota(ShardHost& host) {
  ShardHost::State& state = host.state();
  const uint64_t quota = host.memory().quota.load(std::memory_order_acquire);
  bool finished = quota == kOnlySurvey || !MayEvict(&host);
  // A small quota is what the last few writes have added. Putting it off would only make the next pause longer.
  if (!finished && state.evicted < quota && (spent_nanos_ < kMostNanos || quota <= kSmallQuota)) {
    const storage::Evicted gone = Evict(host, quota - state.evicted);
    state.evicted += gone.bytes;
    finished = gone.spared || !gone.more;
  }
  if (quota == 0 || (!finished && state.evicted < quota)) return false;
  LeaveRound(host);
  return true;
}

uint64_t MemoryLimit::Lead() const {
  const bool parallel = shards_.count() > 1 && loop_->loops().count() > 1 && !locks_->shared().enabled();
  return parallel ? std::min(loop_->config().maxmemory / kLeadShare, kMaxLead) : 0;
}

void MemoryLimit::EvictAhead() {
  if (loop_->now_mono_ms() >= ahead_until_ms_ || Lead() == 0 || PolicyCode(loop_->config()) == 0) return;
  if (locks_->holds_any() || loop_->paused() || loop_->in_script()) return;
  BeginRound(Lead());
  for (ShardHost* host : home_->hosts()) {
    if (!InRound(host)) continue;
    spent_nanos_ = 0;  // the batch that follows ends the time slice
    Tend(*host);
  }
}

void MemoryLimit::PayForGrowth(ShardHost& host, uint64_t grown, uint64_t excess) {
  ShardHost::State& state = host.state();
  state.unpaid = excess > loop_->config().maxmemory / kUnseen ? std::min(state.unpaid + grown, excess) : 0;
  // The home loop of a shard with worse keys may be busy, or not running.
  if (state.unpaid != 0) helps_all_shards_ = true;
  // After the turn's time slice, a write pays only for itself.
  const uint64_t due = spent_nanos_ < kMostNanos ? state.unpaid : std::min(state.unpaid, grown);
  if (due == 0 || !MayEvict(&host)) return;
  const uint64_t freed = Evict(host, due).bytes, paid = std::min(freed, state.unpaid);
  state.unpaid -= paid;
  state.evicted += freed - paid;
}

bool MemoryLimit::EvictionLags(ShardHost& host, uint64_t request_bytes) {
  const uint64_t limit = loop_->config().maxmemory, slack = limit / kUnseen, own_slack = slack / shards_.count();
  const auto lags = [&] {
    if (Unpaid(host) > own_slack) return true;
    if (request_bytes <= own_slack) return false;
    // Otherwise every shard could exceed the limit by one large value.
    uint64_t unpaid = 0;
    for (ShardHost* other : shards_.hosts()) unpaid += other->memory().unpaid.load(std::memory_order_relaxed);
    return unpaid > slack && UsedByAll() > limit + slack;
  };
  return limit != 0 && lags() && MakeRoom(host) && lags();
}

bool MemoryLimit::OutgrowsContainer() const {
  // Within this margin, the consumers of a full node can still work off its streams.
  constexpr uint64_t kMarginDivisor = 16;
  const Config& config = loop_->config();
  return config.maxmemory_derived() && UsedByAll() > config.maxmemory + config.container_memory / kMarginDivisor;
}

bool MemoryLimit::MayAddData(const ShardWork& work) {
  const auto adds_to_key = [](const KeySpec& key) {
    return (key.flags & (KeySpec::kUpdate | KeySpec::kInsert)) != 0 && (key.flags & KeySpec::kDelete) == 0;
  };
  const auto adds = [&](const QueuedCall& call) {
    // The flags of these commands describe the stream, and not its consumers and pending entries.
    const std::string_view name = call.spec->name;
    return name == "xreadgroup" || name == "xautoclaim" ||
           (name != "xack" && std::ranges::any_of(call.spec->keys, adds_to_key));
  };
  return adds({work.spec, work.argv}) || std::ranges::any_of(work.queued, adds);
}

bool MemoryLimit::HoldsWrite(const ShardWork& work, ShardHost& host) {
  host.state().allocated_before_write.reset();  // an admitted write may have been redirected or refused
  const uint64_t bytes = work.request_bytes();
  // Commands such as FLUSHALL do not wait for defragmentation or transient memory.
  const bool exempt = work.spec->scope == Scope::kAllShards;
  const bool paced = host.shard()->writes_held() && !exempt;
  const bool may_grow = (work.judged_as->flags & (kFlagDenyOom | kFlagMayReplicate)) != 0;
  const Overflow overflow = exempt ? Overflow::kNone : FindOverflow(host);
  // Every write adds to the AOF buffer, even if it allocates nothing.
  const bool overflows = overflow == Overflow::kAofBuffer || (overflow == Overflow::kDeletedData && may_grow);
  if (!overflows && !paced && !(may_grow && EvictionLags(host, bytes))) return false;
  const bool small = bytes <= SmallWriteBudget::kLargestRequest && overflow != Overflow::kAofBuffer;
  if (small && small_writes_.Available(loop_->now_mono_ms())) {
    host.state().allocated_before_write = host.shard()->keyspace().allocated_bytes();
    return false;
  }
  if (overflows) ++loop_->stats().transient_write_holds;
  // Defragmentation wakes the large writes that it holds. The others need the timer.
  if ((small || !paced) && !retry_.active()) retry_.Start(kRetryMs);
  return true;
}

void MemoryLimit::BeginRound(uint64_t lead) {
  // One loop at a time, and with figures that are later than the last round: otherwise a loop that is preempted here
  // would hand out an excess that has been evicted meanwhile.
  if (std::ranges::any_of(shards_.hosts(), InRound) || shards_.dividing_excess().exchange(true)) return;
  if (std::ranges::none_of(shards_.hosts(), InRound)) DivideExcess(lead);
  shards_.dividing_excess() = false;
}

void MemoryLimit::DivideExcess(uint64_t lead) {
  const uint64_t limit = loop_->config().maxmemory - lead, used = UsedByAll();
  if (used <= limit) return;
  const auto assign = [this, lead](ShardHost& host, uint64_t quota) {
    host.memory().quota.store(quota, std::memory_order_release);
    if (lead == 0) WakeFor(host);
  };
  bool surveyed = true;
  for (ShardHost* host : shards_.hosts()) {
    if (IsSurveyed(host, loop_->config())) continue;
    surveyed = false;
    assign(*host, kOnlySurvey);
  }
  if (!surveyed) return shards_.eviction_floor().store(storage::kAboveEveryScore, std::memory_order_relaxed);
  // Evicting a document also frees its part of the search indexes.
  const double share_of_keys =
      1 - static_cast<double>(std::min(used, shards_.indexes().counted_bytes())) / static_cast<double>(used);
  const auto excess = static_cast<uint64_t>(static_cast<double>(used - limit) * share_of_keys);
  if (!PlanEviction(shards_, excess + SpareBytes(shards_, limit), &plan_)) return;
  shards_.eviction_floor().store(plan_.floor(), std::memory_order_relaxed);
  for (ShardHost* host : shards_.hosts()) {
    if (const uint64_t share = plan_.share(host->index); share != 0) assign(*host, kOnlySurvey + share);
  }
}

void MemoryLimit::LeaveRound(ShardHost& host) {
  if (!InRound(&host)) return;
  const uint64_t quota = host.memory().quota.exchange(0);
  // A key is often larger than a quota: what went too much now need not go next time.
  uint64_t& evicted = host.state().evicted;
  evicted = std::min(std::max(evicted, quota) - quota, loop_->config().maxmemory / kUnseen);
}

void MemoryLimit::RenewSurvey(ShardHost& host) {
  if (shards_.short_of_memory() && PolicyCode(loop_->config()) != 0) return Survey(host);
  // The keys may be others by the time that memory is short.
  host.memory().surveyed_for.store(0, std::memory_order_relaxed);
  host.memory().may_evict.store(true, std::memory_order_relaxed);
}

void MemoryLimit::Survey(ShardHost& host) {
  storage::Shard& shard = *host.shard();
  const absl::Status allowed = shard.MayEvict();
  if (!shard.expiration().enabled() || (!allowed.ok() && !absl::IsUnavailable(allowed)))
    return PublishSurvey(host, false);
  shard.Begin(loop_->now_unix_ms(), /*admitted=*/false);
  const bool more = shard.eviction().EvictSome(loop_->config().eviction_rule(), 1, 1, storage::kAboveEveryScore).more;
  shard.End();
  PublishSurvey(host, more);
}

void MemoryLimit::PublishSurvey(ShardHost& host, bool may_evict) {
  PublishScores(shards_, host, host.shard()->eviction());
  host.memory().may_evict.store(may_evict, std::memory_order_release);
  host.memory().surveyed_for.store(PolicyCode(loop_->config()), std::memory_order_release);
}

storage::Evicted MemoryLimit::Evict(ShardHost& host, uint64_t bytes) {
  const storage::EvictionRule rule = loop_->config().eviction_rule();
  const uint64_t floor = shards_.eviction_floor().load(std::memory_order_relaxed);
  LatencyMonitor& latencies = loop_->latency_monitor();
  storage::Shard& shard = *host.shard();
  const absl::Status allowed = shard.MayEvict();
  storage::Evicted all;
  if (absl::IsUnavailable(allowed)) return all;  // its keys remain candidates
  all.more = shard.expiration().enabled() && shard.entry_bytes() != 0 && allowed.ok();
  const int64_t begin = ReadClockNanos(CLOCK_MONOTONIC);
  int64_t now = begin;
  const uint64_t live_before = shard.keyspace().live_bytes();
  while (all.more && !all.spared && all.bytes < bytes && now < begin + kMostNanos) {
    host.BeginBackground(loop_->now_unix_ms());
    const storage::Evicted gone = shard.eviction().EvictSome(rule, bytes - all.bytes, kStepKeys, floor);
    host.EndBackground();
    all = {all.keys + gone.keys, all.bytes + gone.bytes, gone.more && shard.entry_bytes() != 0, gone.spared};
    // Tables shrink as keys are deleted, which frees more than the entries alone.
    if (all.bytes < bytes) all.bytes = std::max(all.bytes, FreedSince(shard, live_before));
    const int64_t before = std::exchange(now, ReadClockNanos(CLOCK_MONOTONIC));
    latencies.Note(LatencyEvent::kEvictionDelete, (now - before) / 1'000'000);
  }
  latencies.Note(LatencyEvent::kEvictionCycle, (now - begin) / 1'000'000);
  spent_nanos_ += now - begin;
  if (all.keys != 0) ahead_until_ms_ = loop_->now_mono_ms() + kAheadMs;
  host.state().entry_bytes = shard.entry_bytes();
  // In this order: a loop that finds nothing left to evict must also see what has been freed.
  Publish(host);
  PublishSurvey(host, all.more);
  return all;
}

}  // namespace skein::node
