#include "storage/follow/worker_threads.h"

#include <utility>

namespace skein::storage {

absl::Status WorkerThreads::Run(uint32_t shards, std::string_view name, std::function<void()> job) {
  Thread thread;
  if (absl::Status status = thread.Reserve(name); !status.ok()) return status;
  return Run(shards, std::move(thread), std::move(job));
}

absl::Status WorkerThreads::Run(uint32_t shards, Thread thread, std::function<void()> job) {
  // Cancelled jobs end soon; more than this for each shard means that the disk hangs.
  constexpr size_t kWorkersPerShard = 3;
  const MutexLock lock(&mutex_);
  if (joined_) return absl::UnavailableError("the node is stopping");
  std::erase_if(workers_, [](const Thread& worker) { return worker.finished(); });
  if (workers_.size() > kWorkersPerShard * shards) {
    return absl::UnavailableError("too many replication jobs are waiting for the disk");
  }
  workers_.emplace_back(std::move(thread)).Run(std::move(job));
  return absl::OkStatus();
}

void WorkerThreads::Join() {
  std::vector<Thread> workers;
  {
    const MutexLock lock(&mutex_);
    joined_ = true;
    workers.swap(workers_);
  }
  for (Thread& worker : workers) worker.Join();
}

}  // namespace skein::storage
