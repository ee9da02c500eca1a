// The files that identify this node's copy across restarts: its origin and, under write-commit quorum, its ID and how
// far it was synced.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_COPY_FILES_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_COPY_FILES_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "bus/api/copy_report.h"
#include "node/replication/host.h"
#include "node/replication/receive/local_copy.h"
#include "node/replication/recovery/copy_kind_switch.h"
#include "node/replication/recovery/folder_id.h"
#include "node/replication/recovery/origin_file.h"
#include "node/replication/recovery/synced_offsets.h"
#include "storage/log/position.h"

namespace skein::node {

class CopyFiles {
 public:
  // `node` and `copy` must outlive this.
  CopyFiles(ReplicationHost* node, LocalCopy* copy) : node_(node), copy_(copy) {}

  // Call once, after the data has been loaded, and not on a loop's thread. `quorum` says whether the node takes part in
  // write-commit quorum.
  void Load(const storage::DataSetOptions& options, storage::UnixMillis snapshot_ms, bool quorum);
  // Loop 0. These write what has changed, in the background.
  void UpdateOrigins(const bus::Topology& topology);
  void UpdateStandaloneOrigin(bool following);
  void SavePromotion();
  void UpdateFolderId(const bus::QuorumStatus& quorum, const role::Role& role) {
    kind_switch_.Tend(role, quorum.governed || quorum.state == bus::QuorumState::kOn);
  }
  void UpdateSyncedOffsets(const bus::QuorumStatus& quorum);
  // Call after the data set has been exchanged, while all loops are paused.
  void OnReplaced() {
    folder_id_.Clear();
    kind_switch_.OnReplaced();
  }
  // Calls `done`, on any thread, once SavePromotion has ended. After an error, the node must not accept writes.
  void AfterPromotionSaved(OriginFile::Done done);
  void Stop() { origin_file_.Stop(); }
  // See FolderId.
  void OnClosed() { folder_id_.OnClosed(); }
  // Call after Stop, once the loops have ended. Saves how far the stream of a Redis primary has been applied.
  void SaveRedisMark();

  // Called on the writer thread of the storage shard's log.
  void OnDurable(uint32_t shard, storage::Lsn lsn) { synced_offsets_.OnDurable(shard, lsn); }
  // Called on the bus thread. `recovering` means that this node is a restarted primary that may still lack records.
  bus::CopyReport Report(bool recovering) const;

 private:
  // The ID under which synced-offsets is kept, or 0.
  uint64_t StoredId() const { return folder_id_.kind() == bus::CopyKind::kMemory ? 0 : folder_id_.get(); }
  // `logs` are those that have been loaded from the AOF. Call it before the kind of the copy is stored.
  bus::LoadedCopy DescribeLoaded(const storage::DataSetOptions& options,
                                 const std::vector<storage::LogPosition>& logs) const;
  // Returns what the file of a standalone node should say, if it has one, and chooses its paths.
  std::optional<DataOrigin> PrepareStandaloneOrigin();

  ReplicationHost* const node_;
  LocalCopy* const copy_;
  OriginFile origin_file_;
  std::string first_path_;                         // of a standalone node's origin file at startup
  std::string configured_primary_;                 // the address in replicaof at startup, or empty
  bool edited_primary_ = false;                    // That address is new, and the data does not come from it yet.
  bool uses_snapshot_ = false;                     // The node has found an RDB file at startup.
  std::shared_ptr<const bus::LoadedCopy> loaded_;  // set before the bus starts
  FolderId folder_id_;
  CopyKindSwitch kind_switch_{node_, copy_, &folder_id_};
  SyncedOffsets synced_offsets_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_COPY_FILES_H_
