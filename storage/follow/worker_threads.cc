#include "storage/follow/worker_threads.h"

#include <utility>

namespace skein::storage {

absl::Status WorkerThreads::Run(uint32_t shards, std::function<void()> job) {
  // Cancelled jobs end soon; more than this for each shard means that the disk hangs.
  constexpr size_t kWorkersPerShard = 3;
  const MutexLock lock(&mutex_);
  if (joined_) return absl::UnavailableError("the node is stopping");
  std::erase_if(workers_, [](Worker& worker) {
    if (!worker.ended->load()) return false;
    worker.thread.join();
    return true;
  });
  if (workers_.size() > kWorkersPerShard * shards) {
    return absl::UnavailableError("too many replication jobs are waiting for the disk");
  }
  auto ended = std::make_shared<std::atomic<bool>>(false);
  workers_.push_back({std::thread([job = std::move(job), ended]() mutable {
                        std::exchange(job, nullptr)();  // freeing its captures may take long
                        ended->store(true);
                      }),
                      ended});
  return absl::OkStatus();
}

void WorkerThreads::Join() {
  std::vector<Worker> workers;
  {
    const MutexLock lock(&mutex_);
    joined_ = true;
    workers.swap(workers_);
  }
  for (Worker& worker : workers) worker.thread.join();
}

}  // namespace skein::storage
