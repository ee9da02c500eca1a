// The ID of this node's copy, for the bus. It is stored in the AOF directory (storage/folder/copy_id.h), or only in
// memory, and moves between the two without blocking a loop.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_FOLDER_ID_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_FOLDER_ID_H_

#include <atomic>
#include <cstdint>
#include <functional>

#include "absl/status/statusor.h"
#include "storage/base/thread.h"
#include "storage/folder/options.h"

namespace skein::node {

class FolderId {
 public:
  // ---- Any thread
  // Returns 0 while the copy has no ID.
  uint64_t get() const { return id_.load(); }
  // Whether the ID may be lost when this process exits.
  bool in_memory() const { return in_memory_.load(); }

  // ---- At startup. These wait for the disk.
  // Reads the ID, and creates one if there is none.
  void Load(const storage::DataSetOptions& options);
  void CreateInMemory(const storage::DataSetOptions& options);

  // ---- On loop 0, or while all loops are paused
  // Collects the result of background work. Returns whether one of the next three methods may be called.
  bool Poll();
  void LoadInBackground(storage::DataSetOptions options);
  // Keeps the ID, or creates one, and removes it from the directory.
  void MoveToMemory(storage::DataSetOptions options);
  // Stores the ID. Everything that the copy has confirmed, or will confirm, must be synced.
  void MoveToDisk(storage::DataSetOptions options);
  // If true, no later process can have this ID, so the copy may confirm records that are not synced.
  bool only_in_memory() const { return only_in_memory_; }
  // Call when the directory no longer holds the data, or is being replaced.
  void Clear();

 private:
  using Result = absl::StatusOr<uint64_t>;

  void Start(bool to_memory, std::function<Result()> work);
  void Finish(bool to_memory, const Result& result);

  std::atomic<uint64_t> id_{0};
  std::atomic<bool> in_memory_{false};
  bool only_in_memory_ = false;
  bool to_memory_ = false;  // whether worker_ is moving the ID to memory
  bool stale_ = false;      // worker_ has the ID of the former data
  int64_t next_try_ms_ = 0;
  Result result_;  // written by worker_, and read after it has been joined
  storage::Thread worker_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_FOLDER_ID_H_
