// Whom this node follows, and what that means for its loops: decided on loop 0, asked for and read anywhere.
#ifndef SKEIN_NODE_REPLICATION_REPLICA_CONTROL_H_
#define SKEIN_NODE_REPLICATION_REPLICA_CONTROL_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/topology.h"
#include "node/api/node.h"
#include "node/replication/host.h"
#include "node/replication/receive/file_keeper.h"
#include "node/replication/receive/flow_receiver.h"
#include "node/replication/receive/full_sync.h"
#include "node/replication/receive/shape_change.h"
#include "node/replication/recovery/catch_up.h"
#include "node/replication/recovery/folder_id.h"
#include "node/replication/recovery/lost_data_failover.h"
#include "node/replication/recovery/origin_board.h"
#include "node/replication/recovery/origin_file.h"
#include "node/replication/recovery/synced_offsets.h"
#include "node/replication/replication.h"
#include "node/replication/role/coordinated_failover.h"
#include "node/replication/send/flow_sender.h"
#include "node/shards/ack_board.h"
#include "node/shards/role_guard.h"

namespace skein::node {

class ReplicaControl final : public Replication {
 public:
  // `following`: the data set was opened without beginning a reign (DataSetOptions::follow). `asks`: not as a
  // replica's, but as that of a primary whose replicas may know more than its log.
  ReplicaControl(ReplicationHost* node, bool following, bool asks);

  // ---- Replication
  void Follow(std::optional<Upstream> upstream) override;
  void Promote(uint64_t epoch, std::function<void(const absl::Status&)> done) override;
  void Freeze(int64_t until_mono_ms, std::function<void(std::vector<uint64_t>)> done) override;
  void Unfreeze() override;
  int64_t data_age_ms() const override;
  absl::Status CheckWhole() const override;
  // Whether reads are, or are about to be, answered with LOADING: some shard is not whole, or this node was a primary
  // until now and has heard nothing of the new one's data.
  bool loading() const;
  // The same for what INFO says of full synchronizations that are under way or have ended halfway.
  LoadingFigures Loading() const;
  // Whether every storage shard is connected to the primary and past any full synchronization.
  bool linked() const;
  // Whether this process has heard from its present primary for every storage shard.
  bool was_linked() const;
  bool following() const override { return following_.load(std::memory_order_acquire); }
  bool catching_up() const override { return catch_up_ != nullptr && catch_up_->active(); }
  ReplicationInfo Info() const override;
  void DiscardLastCopy(const std::string& primary_id) override;
  void BeginFlow(Call& call) override;
  void BeginSync(Call& call) override;
  void Replconf(Call& call) override;
  void ReplicaOf(Call& call) override;
  void Failover(Call& call, const FailoverRequest& request) override { failover_.Command(call, request); }
  std::vector<FlowClient> Flows(Loop& loop) const override;
  void CloseFlow(Loop& loop, uint64_t id) override;

  // ---- Any thread
  AckBoard& board() { return *board_; }
  FlowStatus* flow_status(uint32_t shard) { return &status_[shard]; }
  OriginBoard& origins() { return origins_; }
  SyncedOffsets& synced_offsets() { return synced_offsets_; }
  CoordinatedFailover& failover() { return failover_; }
  FullSync& full_sync() { return full_sync_; }
  FileKeeper& file_keeper() { return file_keeper_; }
  // Once, when the data has been loaded. Not on a loop's thread. `quorum`: the node takes part in that mode.
  void LoadOrigins(const storage::DataSetOptions& options, storage::UnixMillis snapshot_ms, bool quorum);
  // See FileKeeper. Not on a loop's thread.
  void KeepFilesIfRequested();
  // For the bus.
  bus::CopyReport Copies() const;
  FlowSender::Counts& counts() { return counts_; }
  // On every loop; `last`, on loop 0, when all have done it.
  void OnLoops(std::function<void(LoopReplication&)> each, std::function<void()> last);
  // The state of a flow has changed.
  void OnFlowChanged();
  // The directives by which writes are allowed may have changed.
  void OnConfigChanged();
  // Whom this node follows, by its id in the cluster; empty: none, or one without. Nullopt: it is not yet known.
  std::optional<std::string> follows_id() const;
  // A replica knows more than this primary, which is being fetched: it might as well take over.
  bool fetching() const { return catch_up_ != nullptr && catch_up_->fetching(); }
  // What every flow of this node says of it; what it has of the shard is left out.
  LogsyncRequest Request(uint32_t shard) const;
  std::atomic<uint64_t>* unproven_flows() { return &counts_.unproven; }
  // How flows reach a node; nothing if it has no address yet.
  std::optional<Upstream> UpstreamOf(const bus::TopologyNode& node) const;
  // No further replica is served.
  // Waits for an exchange of the data set. Not on a loop's thread.
  void BeginStop() {
    stopping_.store(true);
    shape_change_.Stop();
    full_sync_.Stop();
    origin_file_.Stop();
  }
  // This one, which this node follows, has a data set of other numbers than this node's.
  void OnOtherShape(const Upstream& upstream, DataShape shape);
  // Loop 0. The data set gives way to an empty one of this shape. False: not now.
  bool Reshape(DataShape shape);
  bool reshaping() const { return reshaping_.load(); }
  // The node has another data set, without flows; all loops stand still.
  void OnShapeTaken();

  // ---- Loop 0
  void Tick();
  bool accepts_snapshots() const { return following() && promotion_ == nullptr && !reshaping_.load(); }
  void OnTopology(const bus::TopologyPtr& topology);

 private:
  using Done = std::function<void(const absl::Status&)>;
  struct Waiting {
    uint64_t epoch;
    std::vector<Done> done;
  };

  // ---- Loop 0
  void DoFollow(const Upstream& upstream);
  // Follows upstream_, once there is a log to follow with.
  void Link(uint64_t turn);
  void DialAll(uint64_t turn);
  void RefuseShape(Call& call, const LogsyncRequest& request, const std::string& proof);
  void OnReshaped(const absl::Status& status);
  // 0: the epoch behind each log's last.
  void DoPromote(uint64_t epoch, Done done);
  void Promoted(uint64_t turn, const absl::Status& status);
  void EndPromotion(const absl::Status& status);
  void UpdateGuard();
  void TendBacklogs();
  void TendOrigins();
  void TendFolderId();
  void TendSyncedOffsets();
  // Fetches records as QuorumStatus::repair_from says, instead of following a primary. Returns whether it does.
  bool Repair(const bus::Topology& topology);
  // For write-commit replica: a new primary waits for its replicas to connect, and none waits for a node that has left.
  void ExpectReplicas();
  void ReleaseReplicas();
  // The replicas that count for min-replicas-to-write. Any thread.
  int64_t GoodReplicas(const Config& config) const;

  // After a failure.
  static constexpr int64_t kBeginAgainMs = 1000;

  ReplicationHost* const node_;
  std::unique_ptr<AckBoard> board_;
  FlowSender::Counts counts_;
  OriginBoard origins_;
  OriginFile origin_file_;
  FolderId folder_id_;
  SyncedOffsets synced_offsets_;
  FileKeeper file_keeper_;
  FullSync full_sync_{node_};
  LostDataFailover lost_data_failover_{node_};
  CoordinatedFailover failover_{node_};
  // By shard; exchanged with the data set while all loops stand still, so that only other threads need the lock.
  mutable std::mutex status_mutex_;
  uint32_t statuses_;
  std::unique_ptr<FlowStatus[]> status_;
  std::atomic<int64_t> last_backup_time_{0};
  std::atomic<bool> following_, stopping_{false};
  std::atomic<bool> lacks_replicas_{false};  // some loop may answer NOREPLICAS
  std::atomic<bool> newcomer_{false};        // it was no replica before it was told whom to follow
  std::atomic<bool> reshaping_{false};       // from the moment that it is wanted: no flows, no promotion
  std::unique_ptr<CatchUp> catch_up_;        // null: there was nothing to be asked when it started

  mutable std::mutex mutex_;
  std::optional<Upstream> upstream_;  // changed on loop 0

  // Loop 0's own.
  uint64_t turn_ = 0;  // grows with each change of whom it follows: late steps of earlier ones end
  std::unique_ptr<Waiting> promotion_;
  uint64_t epoch_ = 0;          // of the newest reign that was asked for
  std::string left_;            // whom it followed before it was promoted, until the topology says that it is a primary
  int64_t begin_again_ms_ = 0;  // after a primary that starts could not begin its reigns
  RoleGuard guard_;
  std::vector<std::optional<Upstream>> repair_from_;
  int64_t no_replica_since_ms_ = 0;
  bool backlogs_ = false;
  int64_t reshape_again_ms_ = 0;  // after one that could not be made
  ShapeChange shape_change_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_REPLICA_CONTROL_H_
