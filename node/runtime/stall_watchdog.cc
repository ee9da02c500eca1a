#include "node/runtime/stall_watchdog.h"

#include <chrono>
#include <utility>

namespace skein::node {
namespace {

constexpr std::chrono::milliseconds kPeriod(100), kPeriodWithoutAof(1000);

}  // namespace

StallWatchdog::StallWatchdog(storage::Thread thread, std::function<bool()> check)
    : check_(std::move(check)), thread_(std::move(thread)) {
  thread_.Run([this] { Run(); });
}

StallWatchdog::~StallWatchdog() {
  {
    const storage::MutexLock lock(&mutex_);
    stop_ = true;
  }
  changed_.SignalAll();
  thread_.Join();
}

void StallWatchdog::Run() {
  const storage::MutexLock lock(&mutex_);
  auto deadline = std::chrono::steady_clock::now() + kPeriod;
  while (!stop_) {
    if (changed_.WaitUntil(&mutex_, deadline) || stop_) continue;
    const bool has_aof = check_();
    deadline = std::chrono::steady_clock::now() + (has_aof ? kPeriod : kPeriodWithoutAof);
  }
}

}  // namespace skein::node
