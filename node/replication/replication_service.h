// Builds the parts of a node's replication, and passes commands, flow events and the bus's requests to them.
#ifndef SKEIN_NODE_REPLICATION_REPLICATION_SERVICE_H_
#define SKEIN_NODE_REPLICATION_REPLICATION_SERVICE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "node/replication/flow_events.h"
#include "node/replication/host.h"
#include "node/replication/receive/local_copy.h"
#include "node/replication/recovery/copy_files.h"
#include "node/replication/recovery/lost_data_failover.h"
#include "node/replication/replication.h"
#include "node/replication/role/coordinated_failover.h"
#include "node/replication/role/role_driver.h"
#include "node/replication/send/flow_sender.h"
#include "node/replication/send/graph_sender.h"
#include "node/replication/send/replica_set.h"

namespace skein::node {

class ReplicationService final : public Replication, public FlowEvents {
 public:
  // The flags are those of RoleMachine.
  ReplicationService(ReplicationHost* node, bool following, bool restarted)
      : node_(node), driver_(node, &role_, &copy_, &files_, &replicas_, following, restarted) {}

  // ---- Replication
  void Follow(const Upstream& upstream) override { driver_.Post(role::Follow{upstream}); }
  void Promote(uint64_t epoch, std::function<void(const absl::Status&)> done) override;
  void BecomeEmptyPrimary(const std::function<void(const absl::Status&)>& done) override;
  void Freeze(int64_t until_mono_ms, std::function<void(std::vector<uint64_t>)> done) override;
  void Unfreeze() override;
  int64_t data_age_ms() const override { return copy_.data_age_ms(); }
  absl::Status CheckWhole() const override { return copy_.CheckComplete(); }
  bool following() const override { return role_.get()->following(); }
  bool catching_up() const override { return role_.get()->restarted; }
  ReplicationInfo Info() const override;
  std::atomic<uint64_t>* unproven_flows() override { return &counts_.unproven; }
  void DiscardLastCopy(const std::string& primary_id) override;
  void BeginFlow(Call& call) override;
  void BeginSync(Call& call) override;
  void Replconf(Call& call) override;
  void ReplicaOf(Call& call) override;
  void Failover(Call& call, const FailoverRequest& request) override { failover_.Command(call, request); }
  std::vector<FlowClient> Flows(Loop& loop) const override;
  void CloseFlow(Loop& loop, uint64_t id) override;

  // ---- For node/server. Any thread, unless stated otherwise.
  const RoleStatus& role() const { return role_; }
  LocalCopy& copy() { return copy_; }
  CopyFiles& files() { return files_; }
  FlowSender::Counts& counts() { return counts_; }
  // See bus::PromoteEffect.
  void OnElected(uint64_t epoch, bool in_sync) {
    driver_.Post(role::Promote{epoch, role::Promote::Cause::kElection, /*recover=*/!in_sync});
  }
  void OnLeasePromise() override { driver_.GiveLeasePromise(); }
  void Describe(bus::DataPlane* data_plane);
  void OnConfigChanged();
  // Call before any loop routes commands by this topology.
  void BeforeTopology(const bus::Topology& topology);
  // Call while all loops are paused, after the data set has been exchanged. The new data set has no flows.
  void OnDataExchanged();
  // Stops accepting replicas, and waits for the background threads. Do not call it on a loop's thread.
  void BeginStop();
  // Loop 0.
  void Tick();
  void OnTopology(const bus::TopologyPtr& topology);
  // These return the Unix times, in seconds, that skein-admin has reported to this process, or 0 without a report. Any
  // thread may call them.
  int64_t last_backup_time() const { return last_backup_time_.load(); }
  int64_t last_archived_time() const { return last_archived_time_.load(); }

 private:
  // ---- FlowEvents
  void OnFlowChanged() override;
  void OnAck() override { failover_.OnAck(); }
  void OnAnswer(const role::Answered& answer) override { driver_.Post(answer); }
  void OnOtherShape(const Upstream& peer, DataShape shape) override;
  bool OnOtherShapeStaged(DataShape shape) override { return !stopping_.load() && driver_.Reshape(shape); }
  void OnStopping() override { failover_.Stop(); }

  // Loop 0. Acts on the present state of the flows.
  void CheckFlows();
  void RefuseShape(Call& call, const LogsyncRequest& request, const std::string& proof);

  ReplicationHost* const node_;
  RoleStatus role_;
  ReplicaSet replicas_{node_};
  LocalCopy copy_{node_, &role_, this};
  CopyFiles files_{node_, &copy_};
  LostDataFailover lost_data_failover_{node_, &role_, &copy_};
  CoordinatedFailover failover_{node_, &copy_};
  FlowSender::Counts counts_;
  GraphSender graph_sender_;
  std::atomic<int64_t> last_backup_time_{0};
  std::atomic<int64_t> last_archived_time_{0};
  std::atomic<bool> stopping_{false};
  RoleDriver driver_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_REPLICATION_SERVICE_H_
