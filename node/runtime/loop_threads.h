// The threads of a loop, of which one runs it at a time. If that thread blocks in an AOF write, a new thread takes over
// the loop, and the old one exits when its write returns.
#ifndef SKEIN_NODE_RUNTIME_LOOP_THREADS_H_
#define SKEIN_NODE_RUNTIME_LOOP_THREADS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <string>

#include "absl/status/statusor.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::node {

class LoopThreads {
 public:
  // `run` runs the loop on the calling thread. It returns true when the loop has stopped, and false if another thread
  // has taken over (see Write).
  LoopThreads(std::string name, std::function<bool()> run) : name_(std::move(name)), run_(std::move(run)) {}

  // Must succeed before Begin.
  absl::Status Reserve();
  void Begin();
  // Waits for the end of the loop, and of all threads.
  void Join();

  // Calls `write`, which may block, on the loop's thread. Returns false if another thread has taken over meanwhile; the
  // caller must then not access the loop again.
  template <typename F>
  bool Write(F&& write) {
    uint64_t begun = writes_.load(std::memory_order_relaxed) + 1;
    writes_.store(begun, std::memory_order_release);
    write();
    return writes_.compare_exchange_strong(begun, begun + 1, std::memory_order_acq_rel);
  }
  // Called by the watchdog about ten times a second. If the loop has been in the same write since the previous call,
  // starts a new thread for it and returns true. After an error, the loop stays on its blocked thread.
  absl::StatusOr<bool> Relieve();

 private:
  const std::string name_;
  const std::function<bool()> run_;
  storage::Mutex mutex_;
  std::list<storage::Thread> threads_ ABSL_GUARDED_BY(mutex_);  // the last one runs the loop
  storage::Thread next_ ABSL_GUARDED_BY(mutex_);                // reserved for Begin
  std::atomic<bool> ended_{false};
  std::atomic<uint64_t> writes_{0};  // incremented before and after each write, so odd during one
  uint64_t seen_writes_ = 0;         // writes_ at the last call of Relieve
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_LOOP_THREADS_H_
