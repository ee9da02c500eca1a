#include "node/search/search_workers.h"

#include <utility>

#include "fmt/format.h"

namespace skein::node {
namespace {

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
    const absl::Status status = thread.Start(fmt::format("search-{}", threads_.size()), [this] { Work(); });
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
  wakeup_.SignalAll();
}

void SearchWorkers::Submit(Kind kind, std::function<void()> task) {
  const storage::MutexLock lock(&mutex_);
  if (stopped_) return;
  (kind == Kind::kQuery ? queries_ : indexing_).push_back(std::move(task));
  unannounced_.store(HasWork(), std::memory_order_relaxed);
}

void SearchWorkers::Announce() {
  if (unannounced_.exchange(false)) wakeup_.Signal();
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

void SearchWorkers::Work() {
  for (bool query = false;;) {
    std::function<void()> task;
    {
      const storage::MutexLock lock(&mutex_);
      running_queries_ -= query ? 1 : 0;
      while (!stopped_ && !HasWork()) wakeup_.Wait(&mutex_);
      if (stopped_) return;
      // If the system has refused the thread that is reserved for indexing, the two kinds take turns.
      query = MayStartQuery() && (!indexing_is_next_ || indexing_.empty());
      indexing_is_next_ = query && threads_.size() <= parallel_queries_;
      running_queries_ += query ? 1 : 0;
      task = TakeFirstTask(query ? &queries_ : &indexing_);
      unannounced_.store(HasWork(), std::memory_order_relaxed);
    }
    Wake();
    task();
  }
}

}  // namespace skein::node
