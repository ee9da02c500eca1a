#include "node/shards/lane_memory.h"

#include <algorithm>
#include <utility>

#include "node/shards/eviction_surveys.h"
#include "storage/keyspace/reclaimer.h"

namespace skein::node {
namespace {

// Evicting this much takes about one time slice if the keys are tiny.
constexpr uint64_t kMostLaneExcess = 32 << 10;
// For this long after its last eviction, a loop takes the cache to be full.
constexpr int64_t kLaneEvictingMs = 1000;
// jemalloc's thread cache holds 8 KiB of some size classes, and is half full after it has been filled or flushed.
constexpr uint64_t kMostLaneCredit = 4 << 10;

}  // namespace

bool LaneMemory::Admit(ShardLane& lane) {
  // The limit has changed, or the write may add the only key that the shard could evict.
  if (lane.host().shared_state().room_until == 0 || !MayEvict(&lane.host())) return false;
  if (shards_.short_of_memory() && (allowance_ <= 0 || allowed_in_period_ != locks_.periods()) &&
      !RenewAllowance(lane.host()))
    return false;
  growth_before_write_ = lane.growth();
  return true;
}

void LaneMemory::Charge(ShardLane& lane) {
  const int64_t grown = lane.growth() - growth_before_write_;
  growth_before_write_ += grown;  // A blocked pop that the write serves is not admitted separately.
  allowance_ -= grown;
  credit_ -= grown;
  wrote_large_value_ |= grown > static_cast<int64_t>(kMostLaneExcess);
  if (lane.unpublished_bytes() * shards_.count() * shards_.loop_count() <=
      loop_.config().maxmemory / MemoryLimit::kUnseen)
    return;
  lane.PublishMemory();
  allowance_ = 0;
  if (!shards_.short_of_memory() && limit_.NearLimit()) shards_.set_short_of_memory(true);
}

bool LaneMemory::RenewAllowance(const ShardHost& written) {
  const bool after_large_write = std::exchange(wrote_large_value_, false);
  allowance_ = 0;
  for (const ShardHost* host : shards_.hosts()) {
    if (ShardLane* const lane = locks_.lane(*host)) lane->PublishGrowth();
  }
  if (limit_.HasTransientOverflow(written)) return false;
  const uint64_t limit = loop_.config().maxmemory, used = shards_.counted_bytes(), loops = shards_.loop_count();
  const uint64_t unseen = limit / MemoryLimit::kUnseen, spare = SpareBytes(shards_, limit);
  uint64_t allowed = 0;
  if (PolicyCode(loop_.config()) == 0) {
    // Without eviction, the write that exceeds the limit must be the last one.
    if (used + 2 * unseen > limit) return false;
    allowed = unseen / loops;
  } else if (used <= limit) {
    const uint64_t free = limit - used;
    if (loop_.now_mono_ms() < evicting_until_ms_ && free < std::min(spare * loops, unseen)) {
      allowed = RenewCredit(spare, free);
    }
    if (allowed == 0) {
      allowed = std::max(free / loops, std::min(free, spare));
      credit_ = static_cast<int64_t>(allowed);
    }
  } else {
    // Exclusive writes keep the excess below this bound, so the loop finds its way back to slot locks.
    if (after_large_write || used - limit > 2 * unseen) return false;
    const uint64_t excess = std::min(used - limit, kMostLaneExcess);
    const uint64_t freed = Evict(excess + spare);
    if (freed == 0) return false;
    allowed = freed - std::min(freed, excess);
    credit_ = static_cast<int64_t>(allowed);
  }
  allowance_ = static_cast<int64_t>(allowed);
  allowed_in_period_ = locks_.periods();
  return true;
}

uint64_t LaneMemory::RenewCredit(uint64_t spare, uint64_t free) {
  const uint64_t freed = credit_ > 0 ? 0 : Evict(std::min(spare, kMostLaneCredit));
  credit_ += static_cast<int64_t>(freed);
  return std::min<uint64_t>(std::max<int64_t>(credit_, 0), free + freed);
}

uint64_t LaneMemory::Evict(uint64_t bytes) {
  uint64_t freed = 0;
  // An attempt that finds only keys below the floor has renewed the surveys for the next. One that meets the slots of
  // other loops takes a new sample.
  for (int attempt = 0; attempt < 3 && freed == 0; ++attempt) freed = TryEvict(bytes);
  if (freed != 0) evicting_until_ms_ = loop_.now_mono_ms() + kLaneEvictingMs;
  return freed;
}

uint64_t LaneMemory::TryEvict(uint64_t bytes) {
  const auto surveyed = [this](ShardHost* host) { return IsSurveyed(host, loop_.config()); };
  if (!home_.LeadsShard() || !std::ranges::all_of(shards_.hosts(), surveyed) || !PlanEviction(shards_, bytes, &plan_))
    return 0;
  // The other shards must not lose their keys in place of one that cannot evict in shared mode.
  const auto unavailable = [this](ShardHost* host) {
    return plan_.share(host->index) != 0 &&
           (locks_.TryEnter(*host) == nullptr ? !host->sharable() : host->ObservesDeletions());
  };
  if (std::ranges::any_of(shards_.hosts(), unavailable)) return 0;
  const uint64_t began = ReadCycles();
  uint64_t freed = 0;
  for (ShardHost* host : shards_.hosts()) {
    ShardLane* const lane = plan_.share(host->index) == 0 ? nullptr : locks_.lane(*host);
    if (lane != nullptr) freed += EvictFrom(*lane, plan_.share(host->index));
  }
  loop_.latency_monitor().Note(LatencyEvent::kEvictionCycle,
                               static_cast<int64_t>(loop_.rate().Nanos(ReadCycles() - began) / 1e6));
  return freed;
}

uint64_t LaneMemory::EvictFrom(ShardLane& lane, uint64_t bytes) {
  constexpr uint64_t kKeysPerRecord = 16;
  storage::Shard& view = lane.view();
  if (!view.expiration().enabled() || !lane.host().shared_shard().MayEvict().ok()) return 0;
  uint64_t freed = 0;
  storage::Evicted gone;
  while (freed < bytes && gone.more && !gone.spared) {
    view.Begin(loop_.now_unix_ms());
    gone = view.eviction().EvictSome(loop_.config().eviction_rule(), bytes - freed, kKeysPerRecord, plan_.floor());
    view.End();
    locks_.ReleaseSlots();
    freed += gone.bytes;
  }
  if (gone.more) PublishScores(shards_, lane.host(), view.eviction());
  freed >= storage::Reclaimer::kLargeValue ? lane.PublishMemory() : lane.PublishGrowth();
  return freed;
}

}  // namespace skein::node
