#include "node/runtime/stall_watchdog.h"

#include <pthread.h>

#include <chrono>
#include <utility>

namespace skein::node {
namespace {

constexpr std::chrono::milliseconds kPeriod(100);

}  // namespace

StallWatchdog::StallWatchdog(std::function<void()> look) : look_(std::move(look)) {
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
  while (!changed_.wait_for(lock, kPeriod, [this] { return stop_; })) look_();
}

}  // namespace skein::node
