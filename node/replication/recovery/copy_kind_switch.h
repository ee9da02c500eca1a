// Gives this node's copy the kind that its settings ask for (bus/quorum/README.md, "Kinds of copy").
//
// The copy keeps its ID through every change, and so stays in sync. The files never promise more than is true of the
// records that the copy has confirmed: a weaker kind is stored before it is used, and a stronger one after a sync.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_COPY_KIND_SWITCH_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_COPY_KIND_SWITCH_H_

#include <atomic>
#include <memory>
#include <optional>
#include <vector>

#include "bus/api/copy_kind.h"
#include "node/replication/host.h"
#include "node/replication/receive/local_copy.h"
#include "node/replication/recovery/folder_id.h"
#include "node/replication/role/role_status.h"

namespace skein::node {

class CopyKindSwitch {
 public:
  // The pointers must outlive this.
  CopyKindSwitch(ReplicationHost* node, const LocalCopy* copy, FolderId* id) : node_(node), copy_(copy), id_(id) {}

  // Call once, under the same conditions as CopyFiles::Load. `takes_part`: the node votes, or its shard is governed.
  void Load(const storage::DataSetOptions& options, bool takes_part);
  // Call on loop 0, on every tick.
  void Tend(const role::Role& role, bool takes_part);
  // Call after the data set has been exchanged, while all loops are paused.
  void OnReplaced() { sync_.reset(); }
  // Whether a full synchronization has deleted keys and then failed. Any thread may call it.
  bool emptied() const { return emptied_.load(); }

 private:
  // What must be synced before a stronger kind is stored.
  struct Sync {
    bus::CopyKind kind;
    std::vector<storage::Lsn> ends;  // each loop fills in the log ends of its storage shards
    bool asked = false;              // all loops have filled in `ends`
  };

  // Returns nothing if the copy needs no ID.
  std::optional<bus::CopyKind> Wanted(std::optional<bus::CopyKind> present, bool takes_part) const;
  // Whether such a copy may run without an AOF, and so needs logs in memory then.
  bool MayLoseAof(std::optional<bus::CopyKind> kind) const;
  void TendLogs(const role::Role& role);
  void ConfirmUnsynced(bool yes);
  void BeginSync(bus::CopyKind kind);
  bool IsSynced() const;

  ReplicationHost* const node_;
  const LocalCopy* const copy_;
  FolderId* const id_;
  std::shared_ptr<Sync> sync_;
  std::atomic<bool> emptied_{false};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_COPY_KIND_SWITCH_H_
