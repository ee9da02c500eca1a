#include "node/runtime/loop_threads.h"

#include <utility>

#include "node/log/crash_report.h"

namespace skein::node {

void LoopThreads::Begin() {
  const storage::MutexLock lock(&mutex_);
  // A thread keeps its stack until it is joined, and a slow disk may replace thousands.
  threads_.remove_if([](Thread& former) {
    if (!former.finished.load(std::memory_order_acquire)) return false;
    former.thread.join();
    return true;
  });
  Thread& next = threads_.emplace_back();
  next.thread = std::thread([this, &next] {
    const CrashStack crash_stack;
    if (run_()) ended_.store(true, std::memory_order_release);
    next.finished.store(true, std::memory_order_release);
  });
}

void LoopThreads::Join() {
  while (true) {
    std::list<Thread> threads;
    {
      const storage::MutexLock lock(&mutex_);
      threads.swap(threads_);
    }
    for (Thread& each : threads) each.thread.join();
    if (!threads.empty()) continue;
    if (ended_.load(std::memory_order_acquire)) return;
    std::this_thread::yield();  // the last one has been relieved, and the next one begins
  }
}

bool LoopThreads::Relieve() {
  uint64_t now = writes_.load(std::memory_order_acquire);
  const uint64_t before = std::exchange(seen_writes_, now);
  if (now % 2 == 0 || now != before) return false;
  if (!writes_.compare_exchange_strong(now, now + 1, std::memory_order_acq_rel)) return false;
  Begin();
  return true;
}

}  // namespace skein::node
