// Turns this node's copy into an in-memory copy for write-commit quorum-memory, and back into an on-disk copy
// (bus/quorum/README.md).
//
// The copy keeps its ID in both directions, and so stays in sync. The ID is never on disk while the copy has confirmed
// a record that is not synced.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_MEMORY_COPY_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_MEMORY_COPY_H_

#include <atomic>
#include <memory>
#include <vector>

#include "node/replication/host.h"
#include "node/replication/receive/local_copy.h"
#include "node/replication/recovery/folder_id.h"
#include "node/replication/role/role_status.h"

namespace skein::node {

class MemoryCopy {
 public:
  // The pointers must outlive this.
  MemoryCopy(ReplicationHost* node, const LocalCopy* copy, FolderId* id) : node_(node), copy_(copy), id_(id) {}

  // Call once, under the same conditions as CopyFiles::Load. Returns whether the node starts as a new in-memory copy.
  bool Load(const storage::DataSetOptions& options, bool quorum);
  // Call on loop 0, on every tick. Returns whether the copy is, or is about to become, an in-memory copy.
  bool Tend(const role::Role& role, bool governed);
  // Call after the data set has been exchanged, while all loops are paused.
  void OnReplaced() { sync_.reset(); }
  // Whether a full synchronization has deleted keys and then failed. Any thread may call it.
  bool emptied() const { return emptied_.load(); }

 private:
  // What must be synced before the ID is stored.
  struct Sync {
    std::vector<storage::Lsn> ends;  // each loop fills in the log ends of its storage shards
    bool asked = false;              // all loops have filled in `ends`
  };

  void TendLogs(const role::Role& role);
  void ConfirmApplied(bool yes);
  void BeginSync();
  bool IsSynced() const;

  ReplicationHost* const node_;
  const LocalCopy* const copy_;
  FolderId* const id_;
  std::shared_ptr<Sync> sync_;
  bool used_ = false;  // the in-memory mode has been used since this process started
  std::atomic<bool> emptied_{false};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_MEMORY_COPY_H_
