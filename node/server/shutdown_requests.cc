#include "node/server/shutdown_requests.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <utility>

#include "glog/logging.h"

namespace skein::node {

ShutdownRequests::ShutdownRequests() : fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) { PCHECK(fd_ >= 0); }

ShutdownRequests::~ShutdownRequests() { close(fd_); }

bool ShutdownRequests::Add(ShutdownRequest request) {
  {
    const storage::MutexLock lock(&mutex_);
    if (phase_ == Phase::kCommitted) return false;
    if (phase_ != Phase::kStopping) {
      phase_ = Phase::kPending;
      options_ = request.options;
      if (request.accepted) waiting_.push_back(std::move(request));
      eventfd_write(fd_, 1);
      return true;
    }
  }
  if (request.accepted) request.accepted();
  return true;
}

bool ShutdownRequests::Abort() {
  std::vector<ShutdownRequest> waiting;
  {
    const storage::MutexLock lock(&mutex_);
    if (phase_ != Phase::kPending || !std::exchange(options_, std::nullopt).has_value()) return false;
    waiting.swap(waiting_);
  }
  for (const ShutdownRequest& request : waiting) request.refused();
  return true;
}

bool ShutdownRequests::pending() const {
  const storage::MutexLock lock(&mutex_);
  return phase_ == Phase::kPending;
}

std::optional<ShutdownOptions> ShutdownRequests::options() const {
  const storage::MutexLock lock(&mutex_);
  return options_;
}

size_t ShutdownRequests::clients() const {
  const storage::MutexLock lock(&mutex_);
  return waiting_.size();
}

void ShutdownRequests::EndPending(Phase next) {
  eventfd_t count = 0;
  eventfd_read(fd_, &count);
  phase_ = next;
}

bool ShutdownRequests::Commit() {
  const storage::MutexLock lock(&mutex_);
  if (options_.has_value()) EndPending(Phase::kCommitted);
  return options_.has_value();
}

bool ShutdownRequests::EndIfAborted() {
  const storage::MutexLock lock(&mutex_);
  if (!options_.has_value()) EndPending(Phase::kIdle);
  return !options_.has_value();
}

void ShutdownRequests::Finish(bool stops) {
  std::vector<ShutdownRequest> waiting;
  {
    const storage::MutexLock lock(&mutex_);
    phase_ = stops ? Phase::kStopping : Phase::kIdle;
    waiting.swap(waiting_);
  }
  for (const ShutdownRequest& request : waiting) stops ? request.accepted() : request.refused();
}

}  // namespace skein::node
