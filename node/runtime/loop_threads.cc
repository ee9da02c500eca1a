#include "node/runtime/loop_threads.h"

#include <utility>

#include "node/log/crash_report.h"

namespace skein::node {

absl::Status LoopThreads::Reserve() {
  const storage::MutexLock lock(&mutex_);
  return next_.joinable() ? absl::OkStatus() : next_.Reserve(name_);
}

void LoopThreads::Begin() {
  const storage::MutexLock lock(&mutex_);
  // A thread keeps its stack until it is joined, and a slow disk may replace thousands.
  threads_.remove_if([](const storage::Thread& former) { return former.finished(); });
  threads_.emplace_back(std::move(next_)).Run([this] {
    const CrashStack crash_stack;
    if (run_()) ended_.store(true, std::memory_order_release);
  });
}

void LoopThreads::Join() {
  while (true) {
    std::list<storage::Thread> threads;
    {
      const storage::MutexLock lock(&mutex_);
      threads.swap(threads_);
    }
    for (storage::Thread& each : threads) each.Join();
    if (!threads.empty()) continue;
    if (ended_.load(std::memory_order_acquire)) return;
    std::this_thread::yield();  // the last one has been relieved, and the next one begins
  }
}

absl::StatusOr<bool> LoopThreads::Relieve() {
  uint64_t now = writes_.load(std::memory_order_acquire);
  const uint64_t before = std::exchange(seen_writes_, now);
  if (now % 2 == 0 || now != before) return false;
  // Once the exchange has succeeded, the old thread no longer runs the loop, so its successor must exist already.
  if (absl::Status status = Reserve(); !status.ok()) return status;
  if (!writes_.compare_exchange_strong(now, now + 1, std::memory_order_acq_rel)) return false;
  Begin();
  return true;
}

}  // namespace skein::node
