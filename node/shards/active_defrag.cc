#include "node/shards/active_defrag.h"

#include <algorithm>
#include <utility>

#include "node/runtime/loops.h"
#include "node/util/allocator.h"

namespace skein::node {
namespace {

// The fragmentation at which writes are paced, and what they may then allocate per pass.
uint64_t PacingBytes(uint64_t maxmemory) { return maxmemory / 28 + (uint64_t{8} << 20); }

// The arena of each further loop has a partly used slab for most size classes, which no pass can free.
constexpr uint64_t kSlackPerArena = 256 << 10;

}  // namespace

DefragDemand DefragDemandOf(const Config& config, uint64_t allocated, uint64_t fragmented) {
  if (!config.activedefrag || allocated == 0) return {};
  const uint32_t least = config.active_defrag_cycle_min, most = std::max(least, config.active_defrag_cycle_max);
  if (config.maxmemory != 0 && allocated + fragmented > config.maxmemory &&
      fragmented > PacingBytes(config.maxmemory)) {
    return {most, true};
  }
  const uint64_t percent = fragmented * 100 / allocated;
  const uint32_t lower = config.active_defrag_threshold_lower, upper = config.active_defrag_threshold_upper;
  if (percent < lower || fragmented < config.active_defrag_ignore_bytes) return {};
  if (percent >= upper) return {most};
  return {least + static_cast<uint32_t>((percent - lower) * (most - least) / (upper - lower))};
}

void ActiveDefrag::Tick() {
  monitor_->set_maxmemory(loop_->config().maxmemory);
  if (loop_->stats().defrag_cpu_percent == 0) loop_->stats().defrag_now_ms = 0;
  ReportActivity();
  Work();
}

void ActiveDefrag::ReportActivity() {
  // Expiry and replication change memory without commands. An idle loop takes many seconds to reach this amount.
  constexpr uint64_t kNotableTurnover = uint64_t{4} << 20;
  const uint64_t commands = loop_->stats().commands, turnover = AllocatedByThread() + FreedByThread();
  if (!pass_.has_value() && commands == noted_commands_ && turnover - noted_turnover_ < kNotableTurnover &&
      loop_->config_version() == noted_config_) {
    return;
  }
  noted_commands_ = commands;
  noted_turnover_ = turnover;
  noted_config_ = loop_->config_version();
  monitor_->NoteActivity(loop_->now_mono_ms());
}

void ActiveDefrag::EndOfTurn() {
  const uint64_t maxmemory = loop_->config().maxmemory;
  if (maxmemory == 0) return;
  // Wraps around if the loop has moved to another thread.
  if (const uint64_t allocated = AllocatedByThread(); allocated - checked_at_ >= MemoryMonitor::Step(maxmemory)) {
    checked_at_ = allocated;
    monitor_->Check();
  }
  if (pass_.has_value() || monitor_->measurements() >= next_measurement_) Work();
}

void ActiveDefrag::Work() {
  const Config& config = loop_->config();
  const uint64_t measurements = monitor_->measurements();
  if (!pass_.has_value() && measurements < next_measurement_) return;
  const uint64_t fragmented = monitor_->fragmented();
  immovable_ = std::min(std::max(immovable_, kSlackPerArena * (locks_->shards().loop_count() - 1)), fragmented);
  const DefragDemand demand = DefragDemandOf(config, monitor_->allocated(), fragmented - immovable_);
  if (!pass_.has_value()) {
    next_measurement_ = measurements + 1;
    if (demand.cpu_percent == 0 || loop_->draining()) return;
    BeginPass();
  }
  Pass& pass = *pass_;
  pass.shards.resize(home_->hosts().size());
  // Fragmentation falls during a pass, which must not slow it down.
  pass.cpu_percent = std::max(pass.cpu_percent, demand.cpu_percent);
  if (!config.activedefrag || loop_->draining()) {
    for (ShardPass& shard : pass.shards) shard.done = true;
  }
  const int64_t begin = ReadClockNanos(CLOCK_MONOTONIC);
  if (begin >= pass.next_slice_nanos || pass.credit < 0) {
    const int64_t end = RunSlice(begin + int64_t{config.active_defrag_cycle_us} * 1000);
    pass.next_slice_nanos = begin + (end - begin) * 100 / pass.cpu_percent;
    loop_->latency_monitor().Note(LatencyEvent::kActiveDefragCycle, (end - begin) / 1'000'000);
  }
  LoopStats& stats = loop_->stats();
  const int64_t now_ms = loop_->now_mono_ms();
  const auto elapsed_ms = static_cast<uint64_t>(now_ms - std::exchange(pass.timed_ms, now_ms));
  stats.defrag_ms += elapsed_ms;
  stats.defrag_now_ms += elapsed_ms;
  stats.defrag_cpu_percent = pass.cpu_percent;
  const bool done = std::ranges::all_of(pass.shards, &ShardPass::done);
  const bool held = PaceWrites(demand.paces_writes && !done);
  if (done && !held) return EndPass();
  if (held && !done) return loop_->Wake();
  timer_.Start(static_cast<uint64_t>(std::max<int64_t>(pass.next_slice_nanos - begin, 0)) / 1'000'000 + 1);
}

void ActiveDefrag::BeginPass() {
  pass_ = Pass{.shards = {}, .credit = Allowance() / 8, .timed_ms = loop_->now_mono_ms()};
  for (ShardHost* host : home_->hosts()) pass_->data_bytes += host->memory().used.load(std::memory_order_relaxed);
}

void ActiveDefrag::EndPass() {
  // If little could be moved, the gaps are between other allocations. Only new ones justify another pass.
  const uint64_t fragmented = monitor_->fragmented();
  const bool futile = pass_->moved_bytes * locks_->shards().count() * 64 <= fragmented * home_->hosts().size();
  const bool complete = !pass_->skipped_shard && loop_->config().activedefrag;
  immovable_ = complete && futile ? fragmented : 0;
  pass_.reset();
  loop_->stats().defrag_cpu_percent = 0;
  next_measurement_ = complete ? monitor_->Measure() : monitor_->measurements() + 1;
}

int64_t ActiveDefrag::RunSlice(int64_t deadline_nanos) {
  int64_t now = 0;  // a slice takes at least one step
  for (size_t i = 0; i < pass_->shards.size() && now < deadline_nanos; ++i) {
    ShardPass& pass = pass_->shards[i];
    ShardHost& host = *home_->hosts()[i];
    // Writes to other shards must not wait for a script or a load.
    if (!pass.done && (host.loading() || host.lock().held_long())) pass.done = pass_->skipped_shard = true;
    if (pass.done) continue;
    if (const ShardGuard guard(locks_, &host); guard) Step(pass, *host.shard(), deadline_nanos);
    now = ReadClockNanos(CLOCK_MONOTONIC);
  }
  return ReadClockNanos(CLOCK_MONOTONIC);
}

void ActiveDefrag::Step(ShardPass& pass, storage::Shard& shard, int64_t deadline_nanos) {
  constexpr uint64_t kStepBudget = 128;  // between two looks at the clock
  storage::Defragmenter& defragmenter = pass.defragmenter;
  LoopStats& stats = loop_->stats();
  const uint64_t key_hits = defragmenter.key_hits(), key_misses = defragmenter.key_misses();
  const uint64_t visited = defragmenter.visited_bytes();
  const storage::Keyspace::Exclusive exclusive(&shard.keyspace());  // once for all steps
  do {
    storage::Relocator relocator(kStepBudget);
    pass.done = !defragmenter.Step(shard.keyspace(), &relocator);
    pass_->moved_bytes += relocator.moved_bytes();
    stats.defrag_hits += relocator.hits();
    stats.defrag_misses += relocator.misses();
  } while (!pass.done && ReadClockNanos(CLOCK_MONOTONIC) < deadline_nanos);
  stats.defrag_key_hits += defragmenter.key_hits() - key_hits;
  stats.defrag_key_misses += defragmenter.key_misses() - key_misses;
  pass_->credit += Allowance() * static_cast<double>(defragmenter.visited_bytes() - visited) /
                   static_cast<double>(pass_->data_bytes + 1);
}

bool ActiveDefrag::PaceWrites(bool paces) {
  if (!paces) pass_->credit = Allowance() / 8;
  bool held = false, released = false;
  for (size_t i = 0; i < pass_->shards.size(); ++i) {
    ShardPass& pass = pass_->shards[i];
    ShardHost& host = *home_->hosts()[i];
    if (!paces) pass.allocated_bytes.reset();
    if (!paces && !pass.held) continue;
    if (const ShardGuard guard(locks_, &host); guard) {
      if (paces && !host.loading()) {
        const uint64_t allocated = host.shard()->keyspace().allocated_bytes();
        const uint64_t before = std::exchange(pass.allocated_bytes, allocated).value_or(allocated);
        pass_->credit -= static_cast<double>(allocated - std::min(before, allocated));  // a new data set starts at 0
      }
      const bool was_held = std::exchange(pass.held, pass_->credit < 0);
      host.shard()->set_writes_held(pass.held);
      if (pass.held && !was_held) ++loop_->stats().defrag_write_holds;
      released = released || (was_held && !pass.held);
    }
    held = held || pass.held;
  }
  if (released) loop_->loops().NotifyProgress();
  return held;
}

double ActiveDefrag::Allowance() const {
  return static_cast<double>(PacingBytes(loop_->config().maxmemory) * home_->hosts().size()) / locks_->shards().count();
}

}  // namespace skein::node
