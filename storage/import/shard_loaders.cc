#include "storage/import/shard_loaders.h"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "glog/logging.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"
#include "storage/base/wall_clock.h"
#include "storage/folder/item_batch.h"

namespace skein::storage {
namespace {

// A batch is handed on once it holds so many keys or bytes.
constexpr size_t kBatchKeys = 2048;
constexpr size_t kBatchBytes = 256u << 10;
// Batches that may wait for a thread.
constexpr size_t kMostWaiting = 8;

}  // namespace

struct ShardLoaders::Batch {
  explicit Batch(Shard* s) : shard(s), items(kBatchKeys, kBatchBytes) {}
  Shard* shard;
  ItemBatch items;
};

// A thread, and the batches that wait for it.
class ShardLoaders::Worker {
 public:
  absl::Status Start(size_t index) {
    return thread_.Start("load-" + std::to_string(index), [this] { Run(); });
  }
  ~Worker() {
    {
      const MutexLock lock(&mutex_);
      ended_ = true;
    }
    changed_.notify_all();
    thread_.Join();
  }

  void Take(Batch batch) {
    {
      const MutexLock lock(&mutex_);
      while (waiting_.size() >= kMostWaiting) changed_.wait(mutex_);
      waiting_.push_back(std::move(batch));
    }
    changed_.notify_all();
  }

 private:
  std::optional<Batch> Next() {
    const MutexLock lock(&mutex_);
    while (!ended_ && waiting_.empty()) changed_.wait(mutex_);
    if (waiting_.empty()) return std::nullopt;
    std::optional<Batch> batch(std::move(waiting_.front()));
    waiting_.pop_front();
    return batch;
  }

  void Run() {
    while (const std::optional<Batch> batch = Next()) {
      changed_.notify_all();
      batch->shard->LoadItems(batch->items.items());
    }
  }

  Mutex mutex_;
  std::condition_variable_any changed_;
  std::deque<Batch> waiting_ ABSL_GUARDED_BY(mutex_);
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  Thread thread_;
};

ShardLoaders::ShardLoaders(const std::vector<std::unique_ptr<Shard>>& shards) {
  for (const std::unique_ptr<Shard>& shard : shards) {
    shard->expiration().set_enabled(false);
    shard->set_loading_time(WallClock());
    open_.emplace_back(shard.get());
  }
  const size_t threads = std::min<size_t>(shards.size(), std::max(1u, std::thread::hardware_concurrency()));
  for (size_t i = 0; i < threads; ++i) {
    auto worker = std::make_unique<Worker>();
    if (const absl::Status started = worker->Start(i); !started.ok()) {
      LOG(WARNING) << started.message() << "; loading with fewer threads";
      break;
    }
    workers_.push_back(std::move(worker));
  }
}

ShardLoaders::~ShardLoaders() {
  for (uint32_t shard = 0; shard < open_.size(); ++shard) Hand(shard);
}

void ShardLoaders::Hand(uint32_t shard) {
  Batch& open = open_[shard];
  if (open.items.items().empty()) return;
  Batch batch = std::exchange(open, Batch(open.shard));
  if (workers_.empty()) {
    batch.shard->LoadItems(batch.items.items());
  } else {
    workers_[shard % workers_.size()]->Take(std::move(batch));
  }
}

void ShardLoaders::Add(uint32_t shard, const RdbItem& item) {
  if (open_[shard].items.Add(item)) return;
  Hand(shard);
  CHECK(open_[shard].items.Add(item));
}

}  // namespace skein::storage
