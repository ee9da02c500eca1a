// Runs jobs that wait for the disk, each on a thread of its own. Any thread.
#ifndef SKEIN_STORAGE_FOLLOW_WORKER_THREADS_H_
#define SKEIN_STORAGE_FOLLOW_WORKER_THREADS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "storage/base/mutex.h"

namespace skein::storage {

class WorkerThreads {
 public:
  ~WorkerThreads() { Join(); }

  // Returns Unavailable after Join, or if more jobs are running than this number of shards can need.
  absl::Status Run(uint32_t shards, std::function<void()> job);
  // Waits for the jobs, which the caller has cancelled.
  void Join();

 private:
  struct Worker {
    std::thread thread;
    std::shared_ptr<std::atomic<bool>> ended;
  };

  Mutex mutex_;
  bool joined_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<Worker> workers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLLOW_WORKER_THREADS_H_
