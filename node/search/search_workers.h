// The threads that index documents and run queries. Any thread may call the methods.
#ifndef SKEIN_NODE_SEARCH_SEARCH_WORKERS_H_
#define SKEIN_NODE_SEARCH_SEARCH_WORKERS_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "absl/status/status.h"
#include "storage/base/mutex.h"
#include "storage/base/parker.h"
#include "storage/base/thread.h"

namespace skein::node {

class SearchWorkers {
 public:
  // A query may take long, whereas a step of indexing is short. There is one more thread than queries may use, so the
  // queries of one index never hold up the changes of another.
  enum class Kind : uint8_t { kQuery, kIndexing };

  explicit SearchWorkers(uint32_t parallel_queries)
      : parallel_queries_(parallel_queries), parkers_(parallel_queries + 1) {}
  ~SearchWorkers() { Stop(); }

  uint32_t parallel_queries() const { return parallel_queries_; }
  uint32_t threads() const { return started_.load(std::memory_order_relaxed); }
  // Starts the threads that are not running yet. Fails only if no thread is running afterwards.
  absl::Status Start();
  // Waits for the running tasks, and discards the others.
  void Stop();

  // Makes no system call, so the caller may hold locks. Call Wake afterwards, except at the end of a task. The queues
  // are bounded, because an index has at most one task of each kind in them, and a client at most one more.
  void Submit(Kind kind, std::function<void()> task);
  void Wake() {
    if (unannounced_.load(std::memory_order_relaxed)) Announce();
  }
  // Runs a step of indexing on the calling thread, and returns whether there was one.
  bool RunIndexingStep();

 private:
  void Announce();
  void Work(storage::Parker& parker);
  bool MayStartQuery() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return !queries_.empty() && running_queries_ < parallel_queries_;
  }
  bool HasWork() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return MayStartQuery() || !indexing_.empty(); }

  const uint32_t parallel_queries_;
  std::atomic<uint32_t> started_{0};
  std::atomic<bool> unannounced_{false};
  // One for each thread. Signalling a condition variable can block a client loop until a woken thread has run.
  std::vector<storage::Parker> parkers_;
  storage::Mutex mutex_;
  std::deque<std::function<void()>> queries_ ABSL_GUARDED_BY(mutex_), indexing_ ABSL_GUARDED_BY(mutex_);
  uint32_t running_queries_ ABSL_GUARDED_BY(mutex_) = 0;
  bool indexing_is_next_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<storage::Thread> threads_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_SEARCH_WORKERS_H_
