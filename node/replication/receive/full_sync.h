// A replica's full synchronization, across its storage shards. Flows stage their snapshots here while the node keeps
// its data. Once every storage shard either has a verified snapshot or continues from its own log, the snapshots are
// installed together. If they contain parts of units, the flows must first have received the other parts, and all that
// those depend on. Any thread, unless stated otherwise.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FULL_SYNC_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FULL_SYNC_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/config/config.h"
#include "node/replication/receive/staging_fallback.h"
#include "node/replication/recovery/data_origin.h"
#include "node/replication/recovery/discard_policy.h"
#include "node/replication/replication.h"
#include "node/replication/role/role_messages.h"
#include "storage/base/mutex.h"
#include "storage/follow/staged_load.h"
#include "storage/follow/worker_threads.h"
#include "storage/import/skip_log.h"
#include "storage/log/unit.h"
#include "storage/shard/shard.h"

namespace skein::node {

class FlowEvents;
class LocalCopy;
class LoopReplication;
class ReplicationHost;
class RoleStatus;

class FullSync {
  struct Part;

 public:
  // A snapshot that a primary is about to send.
  struct Offer {
    uint32_t shard = 0;
    Staging staging = Staging::kFile;
    // All storage shards must come from the process `origin.run_id`. It is empty for a Redis primary, and for a
    // restarted primary, which fetches from several replicas.
    DataOrigin origin = {};
    std::optional<DataShape> shape = std::nullopt;  // the primary's, if it is not this node's
    bool plain = false;                             // an RDB file of Redis or Valkey
  };

  // A flow's handle on its snapshot. LoopReplication::OnProgress runs when it is no longer full, or has an outcome.
  class Transfer {
   public:
    Transfer(FullSync* sync, std::shared_ptr<Part> part);
    // Drops the snapshot, unless all have arrived.
    ~Transfer();
    Transfer(const Transfer&) = delete;
    Transfer& operator=(const Transfer&) = delete;

    void Feed(std::string_view bytes);
    bool full() const;
    void Finish();
    // OK once the snapshot is installed, an error if it was dropped, and nullopt until then.
    std::optional<absl::Status> outcome() const;
    // See StagedLoad.
    uint32_t stream_db() const;
    storage::SkipLog TakeSkipped();

   private:
    FullSync* const sync_;
    const std::shared_ptr<Part> part_;
  };

  FullSync(ReplicationHost* node, LocalCopy* copy, const RoleStatus* role, FlowEvents* events)
      : node_(node), copy_(copy), role_(role), events_(events) {}
  ~FullSync() { Stop(); }

  // `source`: see FlowReceiver. `run_id` identifies the process that offers the snapshot.
  Staging StagingOf(uint32_t shard, const std::optional<role::Source>& source, std::string_view run_id);
  // On `loop`, which is the storage shard's home unless the offer has another shape.
  absl::StatusOr<std::unique_ptr<Transfer>> Begin(LoopReplication& loop, const Offer& offer);
  // Records that the storage shard resynchronizes partially with the process `run_id`. nullopt withdraws that.
  void SetContinuing(uint32_t shard, const std::optional<std::string>& run_id);
  // Whether the storage shard has a flow that can bring records.
  void SetStreaming(uint32_t shard, bool streaming);
  // The start of the last record of this log that the verified snapshots wait for.
  std::optional<storage::Lsn> AwaitedRecord(uint32_t shard) const;
  // The flow has buffered its records up to `end`. They can be applied once the other flows have `dependencies`.
  void NoteBuffered(uint32_t shard, storage::Lsn end, const storage::UnitParts& dependencies);
  // Drops all snapshots, unless they are being installed. That begins only on loop 0.
  void Cancel();
  // Loop 0. The outcome of replacing the data set with an empty one that has the primary's layout.
  void OnReshaped(const absl::Status& status);
  // Joins its threads. Call while the loops run, from another thread.
  void Stop();

  FullSyncPhase phase() const { return phase_.load(); }
  // Whether all snapshots have been received.
  bool arrived() const { return phase() > FullSyncPhase::kReceiving; }
  // Whether no flow should connect now.
  bool excludes_flows() const;
  // Whether keys are being loaded into memory while the node serves its old ones.
  bool loads_aside() const;

 private:
  // A snapshot's thread.
  void Stage(const std::shared_ptr<Part>& part, const storage::StagedLoad::Options& options);
  void Wake(uint32_t loop) const;
  // Moves to the next phase, if it is due.
  void Advance() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool AllStaged() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void End(Part& part, const absl::Status& outcome) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EndAll(const absl::Status& outcome) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Drops the snapshots that cannot be combined with data from the primary process `run_id`.
  void DropOthers(const std::string& run_id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Await(const storage::UnitParts& dependencies) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  // ---- Loop 0
  // Whether all records that the snapshots depend on have arrived. Drops the snapshots if one no longer can.
  bool CheckDependencies() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The state that the part will have once the snapshots are installed.
  storage::PartState StateOf(const storage::UnitPart& part) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Commit();
  void Install();
  void OnInstalled(const absl::Status& status);
  // On its home loop: the storage shard has lost its log or has one again.
  void OnShardChanged(const storage::Shard& shard) const;

  ReplicationHost* const node_;
  LocalCopy* const copy_;
  const RoleStatus* const role_;
  FlowEvents* const events_;
  storage::WorkerThreads threads_;
  StagingFallback fallback_;
  std::atomic<FullSyncPhase> phase_{FullSyncPhase::kNone};  // changed with the lock
  mutable storage::Mutex mutex_;
  std::map<uint32_t, std::shared_ptr<Part>> parts_ ABSL_GUARDED_BY(mutex_);  // by storage shard
  std::map<uint32_t, std::string> continuing_ ABSL_GUARDED_BY(mutex_);       // likewise
  std::map<uint32_t, storage::UnitPart> needed_ ABSL_GUARDED_BY(mutex_);     // the last part needed in each log
  std::map<uint32_t, storage::Lsn> awaited_ ABSL_GUARDED_BY(mutex_);         // those not received at the last check
  std::map<uint32_t, storage::Lsn> buffered_ ABSL_GUARDED_BY(mutex_);        // for each streaming flow
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FULL_SYNC_H_
