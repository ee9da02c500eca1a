// The ID and kind of this node's copy, for the bus. Both are stored in files (storage/folder/copy_id.h), and the kind
// changes without blocking a loop.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_FOLDER_ID_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_FOLDER_ID_H_

#include <atomic>
#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "bus/api/copy_kind.h"
#include "storage/base/thread.h"
#include "storage/folder/options.h"

namespace skein::node {

class FolderId {
 public:
  // The kind that the files describe, if any. It waits for the disk.
  static std::optional<bus::CopyKind> StoredKind(const storage::DataSetOptions& options);

  // ---- Any thread
  // Returns 0 while the copy has no ID.
  uint64_t get() const { return id_.load(); }
  bus::CopyKind kind() const { return kind_.load(); }

  // ---- While no loop uses this. These wait for the disk.
  // Takes the stored ID if the copy has survived since it was stored, and otherwise creates one. `restored`: the data
  // has not come from the AOF.
  void Load(const storage::DataSetOptions& options, bus::CopyKind kind, bool restored);
  // Call when the logs have been synced and closed. The copy then survives a restart of the host.
  void OnClosed();

  // ---- On loop 0, or while all loops are paused
  // Collects the result of background work. Returns whether MoveTo may be called.
  bool Poll();
  // Keeps the ID, or gets one as Load does. Before a stronger kind, all confirmed records must be synced.
  void MoveTo(storage::DataSetOptions options, bus::CopyKind kind);
  // Whether the files allow the copy to confirm records that are not synced.
  bool may_confirm_unsynced() const { return may_confirm_unsynced_; }
  // Call when the directory no longer holds the data, or is being replaced.
  void Clear();

 private:
  using Result = absl::StatusOr<uint64_t>;

  void Finish(const Result& result);

  std::atomic<uint64_t> id_{0};
  std::atomic<bus::CopyKind> kind_{bus::CopyKind::kDisk};
  bool may_confirm_unsynced_ = false;
  storage::DataSetOptions options_;                 // of the latest Load or MoveTo
  bus::CopyKind next_kind_ = bus::CopyKind::kDisk;  // likewise
  bool stale_ = false;                              // worker_ has the ID of the former data
  int64_t next_try_ms_ = 0;
  Result result_;  // written by worker_, and read after it has been joined
  storage::Thread worker_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_FOLDER_ID_H_
