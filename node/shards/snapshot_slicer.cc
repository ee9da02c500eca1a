#include "node/shards/snapshot_slicer.h"

#include <utility>

#include "node/util/clock.h"

namespace skein::node {
namespace {

// Entries between two looks at the clock: about 20 microseconds when none is in the processor's cache.
constexpr size_t kStepEntries = 256;
// Beside clients that leave the loop time, the next slice begins after this at the latest.
constexpr uint64_t kBusyWaitMs = 1;

}  // namespace

SnapshotSlicer::SnapshotSlicer(EventLoop* loop, ShardLocks* locks) : loop_(loop), locks_(locks) {
  uv_idle_init(loop->uv(), &idle_);
  uv_timer_init(loop->uv(), &timer_);
}

storage::SnapshotStep SnapshotSlicer::Step(ShardHost& host) {
  if (!host.snapshot_running()) return storage::SnapshotStep::kNone;
  const ShardGuard guard(locks_, &host);
  if (!guard) return storage::SnapshotStep::kFull;  // the loop is woken when the lock is free
  // The clients of other loops wait for the shard as well.
  if (loop_->now_mono_ms() - host.state().last_command_ms <= 1) pace_.Worked(ReadClockNanos(CLOCK_MONOTONIC));
  const storage::SnapshotStep step = host.shard()->snapshots().Step(kStepEntries);
  // Writes may have waited for its end.
  if (step == storage::SnapshotStep::kDone) loop_->NotifyProgressLater(~LoopSet{0});
  return step;
}

void SnapshotSlicer::Work(const std::vector<ShardHost*>& hosts, bool executed) {
  bool running = false;
  for (const ShardHost* host : hosts) running = running || host->snapshot_running();
  if (!running) {
    if (armed_) Pause();
    return;
  }
  const int64_t begin = ReadClockNanos(CLOCK_MONOTONIC);
  if (executed) pace_.Worked(begin);
  bool more = true;
  if (const int64_t length = pace_.Length(begin); length != 0) more = Slice(hosts, begin, length);
  if (!more) {
    // Done, or the chunks on their way are too many: then whoever takes them wakes the loop, which comes here again.
    Pause();
    return;
  }
  armed_ = true;
  if (pace_.Busy(begin)) {
    uv_idle_stop(&idle_);
    uv_timer_start(
        &timer_, [](uv_timer_t*) {}, kBusyWaitMs, 0);
  } else {
    // The loop looks at its sockets without waiting, and comes here again.
    uv_idle_start(&idle_, [](uv_idle_t*) {});
  }
}

bool SnapshotSlicer::Slice(const std::vector<ShardHost*>& hosts, int64_t begin, int64_t length) {
  const size_t count = hosts.size();
  int64_t now = begin;
  size_t without = 0;  // shards in a row that have nothing to do now
  while (without < count && now < begin + length) {
    const storage::SnapshotStep step = Step(*hosts[next_ % count]);
    if (step == storage::SnapshotStep::kMore) {
      without = 0;
    } else {
      ++without;
      ++next_;
    }
    const int64_t before = std::exchange(now, ReadClockNanos(CLOCK_MONOTONIC));
    loop_->latency_monitor().Note(LatencyEvent::kSnapshotStep, (now - before) / 1'000'000);
  }
  ++next_;  // the next slice is another shard's
  pace_.Took(begin, now);
  return without < count;
}

void SnapshotSlicer::Pause() {
  armed_ = false;
  uv_idle_stop(&idle_);
  uv_timer_stop(&timer_);
}

void SnapshotSlicer::Close() {
  uv_close(reinterpret_cast<uv_handle_t*>(&idle_), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&timer_), nullptr);
}

}  // namespace skein::node
