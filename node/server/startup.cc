#include "node/server/startup.h"

#include <sys/eventfd.h>

#include <utility>

#include "glog/logging.h"

namespace skein::node {

Startup::Startup() : fd_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) { PCHECK(fd_.get() >= 0); }

absl::Status Startup::Run(std::function<absl::Status()> load) {
  return thread_.Start("start", [this, load = std::move(load)] {
    const absl::Status status = load();
    {
      const storage::MutexLock lock(&mutex_);
      result_ = status;
    }
    finished_.SignalAll();
    eventfd_write(fd_.get(), 1);
  });
}

void Startup::Join() { thread_.Join(); }

bool Startup::BeginServing() {
  const storage::MutexLock lock(&mutex_);
  if (!abandoned_) starting_.store(false, std::memory_order_release);
  return !abandoned_;
}

absl::Status Startup::Await() {
  const storage::MutexLock lock(&mutex_);
  while (!result_.has_value()) finished_.Wait(&mutex_);
  return *result_;
}

bool Startup::Abandon() {
  const storage::MutexLock lock(&mutex_);
  abandoned_ = starting();
  return abandoned_;
}

}  // namespace skein::node
