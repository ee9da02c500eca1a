// Room for what is written, where maxmemory is set.
//
// The limit is the node's. Each loop publishes what its shards use, and whoever looks at the sum gives its own shards
// leave to grow by a part of what is free: until then it does not look again. Near the limit all publish after each
// write, and look before it.
//
// Past the limit, eviction runs in rounds. A round divides the excess among the loops in proportion to what they hold.
// Each loop evicts its quota, one time slice in each turn, and serves its clients in between. The next round begins
// only when all have finished, so a fast loop does not lose its keys in place of a slow one.
#include "node/shards/memory_share.h"

#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"
#include "node/util/clock.h"
#include "storage/log/backlog.h"

namespace skein::node {
namespace {

// A time slice, and how many keys go between two looks at the clock.
constexpr int64_t kMostNanos = 500'000;
constexpr uint64_t kStepKeys = 16;
// What is made beyond the need, so that not every write has to make some.
constexpr uint64_t kSpare = 4096;
// The part of the limit that is "near" it, and the most by which a loop's shards grow before it looks again: together
// the loops cannot pass the first unseen.
constexpr uint64_t kNear = 8, kUnseen = 64;

using EvictionHosts = absl::InlinedVector<ShardHost*, 16>;

// Consecutive values of `draw` choose each host in proportion to its bytes. None of them is empty.
EvictionHosts::iterator DrawHost(EvictionHosts& hosts, uint64_t draw) {
  constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  uint64_t held = 0;
  for (const ShardHost* host : hosts) held += host->shard->entry_bytes();
  auto rank = static_cast<uint64_t>(static_cast<__uint128_t>(draw * kGoldenRatio) * held >> 64);
  auto* chosen = hosts.begin();
  for (; rank >= (*chosen)->shard->entry_bytes(); ++chosen) rank -= (*chosen)->shard->entry_bytes();
  return chosen;
}

}  // namespace

void MemoryShare::Publish() {
  NodeImpl& node = loop_->node();
  uint64_t used = loop_->index() == 0 ? node.script_sources().bytes() + node.library_sources().bytes() : 0;
  for (const ShardHost* host : loop_->own_hosts()) {
    // What waits to be freed is as good as free.
    used += host->shard->used_bytes() - host->shard->reclaiming_bytes();
    storage::Log* const log = host->log();
    if (log == nullptr) continue;
    used += log->pending_bytes();
    // What replicas that lag keep beyond its limit has a limit of its own, and is not made room for by refusing writes.
    if (const storage::Backlog* const backlog = log->backlog()) used += backlog->memory() - backlog->extra_memory();
  }
  used_.store(used, std::memory_order_relaxed);
}

uint64_t MemoryShare::UsedByAll() const {
  NodeImpl& node = loop_->node();
  uint64_t used = 0;
  for (uint32_t i = 0; i < node.loop_count(); ++i) used += node.loop(i).memory().used();
  return used;
}

void MemoryShare::Grant() {
  const std::vector<ShardHost*>& hosts = loop_->own_hosts();
  const uint64_t each = loop_->config().maxmemory / kUnseen / std::max<uint64_t>(hosts.size(), 1);
  for (ShardHost* host : hosts) host->room_until = host->shard->entry_bytes() + each;
}

bool MemoryShare::HasRoom(const ShardHost* host) {
  const bool granted = host != nullptr && host->shard->entry_bytes() <= host->room_until;
  return (granted && !loop_->node().short_of_memory()) || MakeRoom();
}

uint64_t MemoryShare::EntryBytes() const {
  uint64_t bytes = 0;
  for (const ShardHost* host : loop_->own_hosts()) bytes += host->shard->entry_bytes();
  return bytes;
}

uint64_t MemoryShare::EvictableByAll() const {
  NodeImpl& node = loop_->node();
  uint64_t bytes = 0;
  for (uint32_t i = 0; i < node.loop_count(); ++i) {
    const MemoryShare& share = node.loop(i).memory();
    if (share.may_evict_.load(std::memory_order_relaxed)) bytes += share.used();
  }
  return bytes;
}

void MemoryShare::Tick() {
  // CLIENT PAUSE promises that the data does not change.
  if (loop_->pause().until_ms > loop_->now_mono_ms()) return Publish();
  MakeRoom();
}

bool MemoryShare::MakeRoom() {
  Publish();
  const uint64_t limit = loop_->config().maxmemory;
  const uint64_t used = UsedByAll();
  loop_->node().set_short_of_memory(limit != 0 && used > limit - limit / kNear);
  Grant();
  const uint64_t before = std::exchange(entry_bytes_, EntryBytes());
  const bool fits = used <= limit || limit == 0;
  if (fits || loop_->config().eviction_rule().first == storage::EvictionRule::First::kNone) {
    LeaveRound();
    return fits;
  }
  if (!may_evict_.load(std::memory_order_relaxed)) {
    evicted_ += Evict(1);  // there may be candidates again
  } else if (entry_bytes_ > before && used - limit > limit / kUnseen) {
    // The rounds are behind: writes make room for themselves, so that they cannot outrun eviction.
    const uint64_t grown = std::min(entry_bytes_ - before, used - limit);
    evicted_ += std::max(Evict(grown), grown) - grown;
  }
  const auto begin_round = [&] {
    if (const uint64_t now = UsedByAll(); now > limit) BeginRound(now - limit + std::min(kSpare, limit / 1024));
  };
  begin_round();
  const uint64_t quota = quota_.load(std::memory_order_acquire);
  if (evicted_ < quota && spent_nanos_ < kMostNanos) evicted_ += Evict(quota - evicted_);
  if (quota != 0 && (evicted_ >= quota || !may_evict_.load(std::memory_order_relaxed))) {
    LeaveRound();
    begin_round();
  }
  if (in_round()) loop_->mailbox().Wake();
  return UsedByAll() <= limit || EvictableByAll() != 0;
}

void MemoryShare::BeginRound(uint64_t bytes) {
  NodeImpl& node = loop_->node();
  for (uint32_t i = 0; i < node.loop_count(); ++i) {
    if (node.loop(i).memory().in_round()) return;
  }
  const uint64_t evictable = EvictableByAll();
  if (evictable == 0) return;
  const double fraction = std::min(1.0, static_cast<double>(bytes) / static_cast<double>(evictable));
  for (uint32_t i = 0; i < node.loop_count(); ++i) {
    MemoryShare& share = node.loop(i).memory();
    if (share.used() == 0) continue;
    // A loop that had no candidate only looks again.
    const uint64_t held = share.may_evict_.load(std::memory_order_relaxed) ? share.used() : 0;
    const uint64_t quota = static_cast<uint64_t>(fraction * static_cast<double>(held)) + 1;
    uint64_t none = 0;
    if (share.quota_.compare_exchange_strong(none, quota) && &share != this) node.loop(i).mailbox().Wake();
  }
}

void MemoryShare::LeaveRound() {
  if (!in_round()) return;
  const uint64_t quota = quota_.exchange(0);
  // A key is often larger than a quota: what went too much now need not go next time.
  evicted_ = std::min(std::max(evicted_, quota) - quota, loop_->config().maxmemory / kUnseen);
}

uint64_t MemoryShare::Evict(uint64_t bytes) {
  const storage::EvictionRule rule = loop_->config().eviction_rule();
  LatencyMonitor& latencies = loop_->latency_monitor();
  EvictionHosts hosts;
  for (ShardHost* host : loop_->own_hosts()) {
    if (host->shard->decides_expiry() && host->shard->entry_bytes() != 0 && loop_->MayWrite(*host).ok()) {
      hosts.push_back(host);
    }
  }
  const int64_t begin = ReadClockNanos(CLOCK_MONOTONIC);
  int64_t now = begin;
  uint64_t freed = 0;
  while (!hosts.empty() && freed < bytes && now < begin + kMostNanos) {
    auto* const chosen = DrawHost(hosts, ++draws_);
    ShardHost& host = **chosen;
    host.shard->Begin(loop_->now_unix_ms());
    const storage::Shard::Evicted gone = host.shard->EvictSome(rule, bytes - freed, kStepKeys);
    if (host.shard->End() != 0) host.dirty = true;
    freed += gone.bytes;
    if (!gone.more || host.shard->entry_bytes() == 0) hosts.erase(chosen);
    const int64_t before = std::exchange(now, ReadClockNanos(CLOCK_MONOTONIC));
    latencies.Note(LatencyEvent::kEvictionDelete, (now - before) / 1'000'000);
  }
  latencies.Note(LatencyEvent::kEvictionCycle, (now - begin) / 1'000'000);
  spent_nanos_ += now - begin;
  may_evict_.store(!hosts.empty(), std::memory_order_relaxed);
  entry_bytes_ = EntryBytes();
  Publish();
  return freed;
}

}  // namespace skein::node
