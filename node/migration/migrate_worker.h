// The thread that serializes and sends keys for a loop's MIGRATE commands. It caches connections to their targets.
#ifndef SKEIN_NODE_MIGRATION_MIGRATE_WORKER_H_
#define SKEIN_NODE_MIGRATION_MIGRATE_WORKER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "node/migration/delivery.h"
#include "node/migration/target_link.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::node {

class MigrateWorker {
 public:
  // `thread` has been reserved. `done` is called on it, once for each parcel.
  MigrateWorker(storage::Thread thread, std::function<void(Receipt)> done);
  // Cancels the current transfer and joins the thread.
  ~MigrateWorker();
  MigrateWorker(const MigrateWorker&) = delete;
  MigrateWorker& operator=(const MigrateWorker&) = delete;

  // The next parcel may be sent once `done` has been called for this one.
  void Send(Parcel parcel);
  // Makes the current transfer fail soon.
  void Cancel() { cancel_.store(true); }
  size_t cached_links() const { return cached_links_.load(); }

 private:
  struct Cached {
    MigrateTarget target;
    TargetLink link;
    std::optional<int64_t> db = {};  // the selected database, if known
    int64_t used_ms = 0;
  };

  void Run();
  Receipt Deliver(const Parcel& parcel);
  // Keeps the link if it is still good, and returns its status.
  absl::Status DeliverOn(Cached cached, const Parcel& parcel, Receipt* receipt);

  const std::function<void(Receipt)> done_;
  std::vector<Cached> cache_;  // used only by the worker thread; the least recently used link comes first
  std::atomic<size_t> cached_links_{0};
  std::atomic<bool> cancel_{false};
  storage::Mutex mutex_;
  storage::CondVar changed_;
  std::optional<Parcel> next_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_MIGRATE_WORKER_H_
