// Caches the ID of the AOF directory (storage/folder/copy_id.h) for the bus, without blocking a loop.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_FOLDER_ID_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_FOLDER_ID_H_

#include <atomic>
#include <cstdint>

#include "storage/base/thread.h"
#include "storage/folder/options.h"

namespace skein::node {

class FolderId {
 public:
  // Any thread. 0 while the directory has none.
  uint64_t get() const { return id_.load(std::memory_order_relaxed); }

  // Reads the ID, and creates one if there is none. Waits for the disk.
  void Load(const storage::DataSetOptions& options);
  // ---- Loop 0, or while all loops stand still
  // Whether LoadInBackground is due.
  bool needs_load();
  void LoadInBackground(storage::DataSetOptions options);
  // The directory no longer holds the data, or is being replaced.
  void Clear();

 private:
  std::atomic<uint64_t> id_{0};
  bool stale_ = false;  // a load that is running has read the former directory
  int64_t next_try_ms_ = 0;
  uint64_t loaded_ = 0;  // written by loading_, and read after it has been joined
  storage::Thread loading_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_FOLDER_ID_H_
