// The threads of a loop. One runs it. Where the disk does not let go of a write to a log, another one goes on with the
// loop, and the first ends with its write.
#ifndef SKEIN_NODE_RUNTIME_LOOP_THREADS_H_
#define SKEIN_NODE_RUNTIME_LOOP_THREADS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <thread>

#include "storage/base/mutex.h"

namespace skein::node {

class LoopThreads {
 public:
  // `run` runs the loop on the calling thread. False: the thread has been relieved, see Write; true: the loop has
  // ended.
  explicit LoopThreads(std::function<bool()> run) : run_(std::move(run)) {}

  void Begin();
  // Waits for the end of the loop, and of all threads.
  void Join();

  // On the loop's thread: `write`, which may hang. False: this thread has been relieved meanwhile, and nothing of the
  // loop may be touched any more.
  template <typename F>
  bool Write(F&& write) {
    uint64_t begun = writes_.load(std::memory_order_relaxed) + 1;
    writes_.store(begun, std::memory_order_release);
    write();
    return writes_.compare_exchange_strong(begun, begun + 1, std::memory_order_acq_rel);
  }
  // One thread, about ten times a second. True: the loop's thread has been in the same write since the last call, and
  // another one goes on.
  bool Relieve();

 private:
  struct Thread {
    std::thread thread;
    std::atomic<bool> finished{false};
  };

  const std::function<bool()> run_;
  storage::Mutex mutex_;
  std::list<Thread> threads_ ABSL_GUARDED_BY(mutex_);  // the last one runs the loop
  std::atomic<bool> ended_{false};
  std::atomic<uint64_t> writes_{0};  // begun and ended ones: odd during one
  uint64_t seen_writes_ = 0;         // by Relieve
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_LOOP_THREADS_H_
