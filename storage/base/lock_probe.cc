#include "storage/base/lock_probe.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <random>
#include <thread>
#include <utility>

#include "storage/base/mutex.h"

namespace skein::storage {
namespace {

// The steps of one thread, which is their only writer.
struct LockTrace {
  static constexpr size_t kMaxWords = 2'000'000;
  const std::unique_ptr<uint64_t[]> words = std::make_unique_for_overwrite<uint64_t[]>(kMaxWords);
  std::atomic<size_t> size{0};
  std::atomic<bool> ended{false};
};

struct LockProbe {
  std::atomic<uint32_t> pause_period{0};
  std::atomic<bool> tracing{false};
  Mutex mutex;
  std::vector<std::shared_ptr<LockTrace>> traces ABSL_GUARDED_BY(mutex);

  void Arm() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) { internal::lock_probe_armed = tracing || pause_period != 0; }
};

LockProbe& TheLockProbe() {
  static auto* const probe = new LockProbe;
  return *probe;
}

void PauseSometimes(uint32_t period) {
  // The long pause outlasts the patience of other loops, so that they reserve locks.
  constexpr uint32_t kKinds = 64, kShortMicros = 200, kLongMicros = 2000;
  thread_local std::minstd_rand random(std::random_device{}());
  if (random() % period != 0) return;
  const auto kind = random() % kKinds;
  if (kind >= kKinds / 2) return std::this_thread::yield();
  std::this_thread::sleep_for(std::chrono::microseconds(kind == 0 ? kLongMicros : random() % kShortMicros));
}

void RecordLockStep(LockProbe& probe, uint64_t word) {
  thread_local std::shared_ptr<LockTrace> trace;
  if (trace == nullptr || trace->ended.load(std::memory_order_relaxed)) {
    const MutexLock lock(&probe.mutex);
    trace = probe.traces.emplace_back(std::make_shared<LockTrace>());
  }
  const size_t size = trace->size.load(std::memory_order_relaxed);
  if (size == LockTrace::kMaxWords) return;
  trace->words[size] = std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
  trace->words[size + 1] = word;
  trace->size.store(size + 2, std::memory_order_release);
}

std::vector<std::shared_ptr<LockTrace>> EndLockTraces(bool start_next) {
  LockProbe& probe = TheLockProbe();
  const MutexLock lock(&probe.mutex);
  probe.tracing = start_next;
  probe.Arm();
  for (const auto& trace : probe.traces) trace->ended = true;
  return std::exchange(probe.traces, {});
}

}  // namespace

alignas(64) std::atomic<bool> internal::lock_probe_armed{false};

void internal::ProbeLockStep(LockStep step, uint64_t subject) {
  LockProbe& probe = TheLockProbe();
  if (probe.tracing.load(std::memory_order_relaxed)) RecordLockStep(probe, static_cast<uint64_t>(step) << 56 | subject);
  if (const uint32_t period = probe.pause_period.load(std::memory_order_relaxed)) PauseSometimes(period);
}

void SetLockPauses(uint32_t period) {
  LockProbe& probe = TheLockProbe();
  const MutexLock lock(&probe.mutex);
  probe.pause_period = period;
  probe.Arm();
}

void StartLockTrace() { EndLockTraces(/*start_next=*/true); }

std::vector<std::string> StopLockTrace() {
  std::vector<std::string> threads;
  for (const auto& trace : EndLockTraces(/*start_next=*/false))
    threads.emplace_back(reinterpret_cast<const char*>(trace->words.get()), trace->size * sizeof(uint64_t));
  return threads;
}

}  // namespace skein::storage
