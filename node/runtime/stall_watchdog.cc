#include "node/runtime/stall_watchdog.h"

#include <pthread.h>

#include <chrono>
#include <utility>

namespace skein::node {
namespace {

constexpr std::chrono::milliseconds kPeriod(100), kPeriodWithoutAof(1000);

}  // namespace

StallWatchdog::StallWatchdog(std::function<bool()> look) : look_(std::move(look)) {
  thread_ = std::thread([this] { Run(); });
}

StallWatchdog::~StallWatchdog() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stop_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void StallWatchdog::Run() {
  pthread_setname_np(pthread_self(), "watchdog");
  std::unique_lock<std::mutex> lock(mutex_);
  bool has_aof = true;
  while (!changed_.wait_for(lock, has_aof ? kPeriod : kPeriodWithoutAof, [this] { return stop_; })) has_aof = look_();
}

}  // namespace skein::node
