#include "storage/base/background_free.h"

#include <utility>

#include "glog/logging.h"

namespace skein::storage {

BackgroundFree::BackgroundFree(size_t max_jobs) : max_jobs_(max_jobs) {}

BackgroundFree::~BackgroundFree() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
  thread_.Join();
}

bool BackgroundFree::Submit(std::unique_ptr<Job>* job) {
  {
    const std::lock_guard lock(mutex_);
    if (jobs_.size() >= max_jobs_ || !EnsureThread()) return false;
    jobs_.push_back(std::move(*job));
  }
  wake_.notify_one();
  return true;
}

bool BackgroundFree::EnsureThread() {
  if (thread_.joinable() || !start_retry_.Due()) return thread_.joinable();
  const absl::Status started = thread_.Start("lazy-free", [this] { Run(); });
  if (started.ok()) return true;
  LOG(WARNING) << started.message() << "; large values are freed between commands meanwhile";
  start_retry_.OnFailure(kThreadRetry);
  return false;
}

void BackgroundFree::Run() {
  std::unique_lock lock(mutex_);
  while (true) {
    wake_.wait(lock, [this] { return stop_ || !jobs_.empty(); });
    if (jobs_.empty()) return;
    std::unique_ptr<Job> job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    while (job->Step()) {
    }
    job.reset();
    lock.lock();
  }
}

}  // namespace skein::storage
