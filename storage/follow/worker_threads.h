// Runs jobs that wait for the disk, each on a thread of its own. Any thread.
#ifndef SKEIN_STORAGE_FOLLOW_WORKER_THREADS_H_
#define SKEIN_STORAGE_FOLLOW_WORKER_THREADS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::storage {

class WorkerThreads {
 public:
  ~WorkerThreads() { Join(); }

  // Runs `job` on the reserved `thread`. Returns Unavailable after Join, or if more jobs are running than this number
  // of shards can need.
  absl::Status Run(uint32_t shards, Thread thread, std::function<void()> job);
  // Runs `job` on a new thread with this name. Also returns Unavailable if the thread cannot be started.
  absl::Status Run(uint32_t shards, std::string_view name, std::function<void()> job);
  // Waits for the jobs, which the caller has cancelled.
  void Join();

 private:
  Mutex mutex_;
  bool joined_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<Thread> workers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLLOW_WORKER_THREADS_H_
