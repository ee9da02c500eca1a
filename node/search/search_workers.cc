#include "node/search/search_workers.h"

#include <chrono>
#include <utility>

#include "fmt/format.h"

namespace skein::node {
namespace {

constexpr std::chrono::nanoseconds kNoTimeLimit{-1};

std::function<void()> TakeFirstTask(std::deque<std::function<void()>>* tasks) {
  std::function<void()> task = std::move(tasks->front());
  tasks->pop_front();
  return task;
}

}  // namespace

absl::Status SearchWorkers::Start() {
  const storage::MutexLock lock(&mutex_);
  while (!stopped_ && threads_.size() <= parallel_queries_) {
    storage::Thread thread;
    const size_t index = threads_.size();
    const absl::Status status = thread.Start(fmt::format("search-{}", index), [this, index] { Work(parkers_[index]); });
    if (!status.ok()) return threads_.empty() ? status : absl::OkStatus();
    threads_.push_back(std::move(thread));
    ++started_;
  }
  return absl::OkStatus();
}

void SearchWorkers::Stop() {
  // These are destroyed, and the threads are joined, after the lock has been released.
  std::vector<storage::Thread> threads;
  std::deque<std::function<void()>> queries, indexing;
  const storage::MutexLock lock(&mutex_);
  stopped_ = true;
  threads.swap(threads_);
  queries.swap(queries_);
  indexing.swap(indexing_);
  for (storage::Parker& parker : parkers_) parker.Wake(storage::Parker::kSleep);
}

void SearchWorkers::Submit(Kind kind, std::function<void()> task) {
  const storage::MutexLock lock(&mutex_);
  if (stopped_) return;
  (kind == Kind::kQuery ? queries_ : indexing_).push_back(std::move(task));
  unannounced_.store(HasWork());
}

void SearchWorkers::Announce() {
  if (!unannounced_.exchange(false)) return;
  for (storage::Parker& parker : parkers_) {
    if (parker.Wake(storage::Parker::kSleep)) return;
  }
}

bool SearchWorkers::RunIndexingStep() {
  std::function<void()> task;
  {
    const storage::MutexLock lock(&mutex_);
    if (indexing_.empty()) return false;
    task = TakeFirstTask(&indexing_);
  }
  task();
  return true;
}

void SearchWorkers::Work(storage::Parker& parker) {
  for (bool query = false;;) {
    std::function<void()> task;
    {
      const storage::MutexLock lock(&mutex_);
      running_queries_ -= query ? 1 : 0;
      while (!stopped_ && !HasWork()) {
        parker.Prepare(storage::Parker::kSleep);
        mutex_.unlock();
        parker.Park(kNoTimeLimit);
        mutex_.lock();
      }
      if (stopped_) return;
      // If the system has refused the thread that is reserved for indexing, the two kinds take turns.
      query = MayStartQuery() && (!indexing_is_next_ || indexing_.empty());
      indexing_is_next_ = query && threads_.size() <= parallel_queries_;
      running_queries_ += query ? 1 : 0;
      task = TakeFirstTask(query ? &queries_ : &indexing_);
      unannounced_.store(HasWork());
    }
    Wake();
    task();
  }
}

}  // namespace skein::node
