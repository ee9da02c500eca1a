#include "bus/link/io_pool.h"

#include <time.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "glog/logging.h"

namespace skein::bus {
namespace {

int64_t ThreadNs() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<int64_t>(now.tv_sec) * 1'000'000'000 + now.tv_nsec;
}

}  // namespace

IoPool::IoPool(size_t jobs, size_t completions, std::function<void()> completed)
    : completed_(std::move(completed)),
      limit_(std::min(jobs, completions)),
      jobs_{Ring<IoJob>(jobs), Ring<IoJob>(jobs), Ring<IoJob>(jobs)},
      completions_(completions) {
  CHECK_EQ(sem_init(&waiting_, 0, 0), 0);
}

IoPool::~IoPool() {
  End();
  CHECK_EQ(in_flight_, 0u) << "jobs must be taken back before the pool goes";
  sem_destroy(&waiting_);
}

void IoPool::Resize(size_t workers) {
  workers = std::min(workers, kMaxWorkers);
  const bool fewer = workers < workers_.size();
  while (workers_.size() > workers) {
    workers_.back()->dismissed.store(true, std::memory_order_release);
    leaving_.push_back(std::move(workers_.back()));
    workers_.pop_back();
  }
  if (fewer) WakeAll();
  wanted_ = workers;
  StartMissing();
  if (workers_.empty()) {
    while (IoJob* job = Next()) Finish(job);
  }
  Tidy();
}

void IoPool::StartMissing() {
  while (workers_.size() < wanted_ && start_retry_.Due()) {
    auto worker = std::make_unique<Worker>();
    const absl::Status started =
        worker->thread.Start("bus-io-" + std::to_string(workers_.size()), [this, self = worker.get()] { Work(self); });
    if (!started.ok()) {
      LOG_EVERY_T(WARNING, 60) << "cluster bus: " << started.message() << "; continuing with " << workers_.size()
                               << " of " << wanted_ << " I/O threads";
      return start_retry_.OnFailure(storage::kThreadRetry);
    }
    start_retry_.Reset();
    workers_.push_back(std::move(worker));
  }
}

// Each needs at most one sign to notice that it is dismissed. Others may take it, so that some are left over: a worker
// that finds no job waits again.
void IoPool::WakeAll() {
  for (size_t i = 0; i < workers_.size() + leaving_.size(); ++i) sem_post(&waiting_);
}

void IoPool::End() {
  Resize(0);
  for (const auto& worker : leaving_) worker->thread.Join();
  leaving_.clear();
  while (sem_trywait(&waiting_) == 0) {
  }
}

void IoPool::Tidy() {
  for (const auto& worker : leaving_) {
    if (worker->thread.finished()) {
      worker->thread.Join();  // at its very last instructions
    } else {
      sem_post(&waiting_);
    }
  }
  std::erase_if(leaving_, [](const auto& worker) { return !worker->thread.joinable(); });
  StartMissing();
}

bool IoPool::Submit(IoJob* job, Rank rank) {
  if (workers_.empty() || in_flight_ >= limit_ || !jobs_[static_cast<size_t>(rank)].Push(job)) return false;
  ++in_flight_;
  sem_post(&waiting_);
  return true;
}

IoJob* IoPool::Take() {
  IoJob* job = completions_.Pop();
  if (job != nullptr) --in_flight_;
  return job;
}

IoJob* IoPool::Next() {
  for (Ring<IoJob>& jobs : jobs_) {
    if (IoJob* job = jobs.Pop()) return job;
  }
  return nullptr;
}

void IoPool::Finish(IoJob* job) {
  const int64_t before = ThreadNs();
  job->Run();
  job->worked_ns = ThreadNs() - before;
  CHECK(completions_.Push(job));
  completed_();
}

void IoPool::Work(const Worker* self) {
  while (!self->dismissed.load(std::memory_order_acquire)) {
    if (sem_wait(&waiting_) != 0) continue;  // EINTR
    // May find none: the sign may have been one to end.
    if (IoJob* job = Next()) Finish(job);
  }
}

}  // namespace skein::bus
