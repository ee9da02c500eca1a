// The flows of one loop: the primary's ends and the replica's ends of the shards that it hosts. The loop's thread.
#ifndef SKEIN_NODE_REPLICATION_LOOP_REPLICATION_H_
#define SKEIN_NODE_REPLICATION_LOOP_REPLICATION_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "bus/api/topology.h"
#include "node/replication/flow_events.h"
#include "node/replication/host.h"
#include "node/replication/receive/flow_receiver.h"
#include "node/replication/receive/local_copy.h"
#include "node/replication/receive/shape_change.h"
#include "node/replication/recovery/flow_inquiry.h"
#include "node/replication/send/export_gate.h"
#include "node/replication/send/flow_delegation.h"
#include "node/replication/send/flow_sender.h"
#include "node/replication/wire/name_lookup.h"
#include "node/replies/commit_queue.h"
#include "node/runtime/timer.h"
#include "node/shards/home_shards.h"
#include "node/shards/log_followers.h"
#include "node/stats/replicated_writes.h"

namespace skein::node {

class LoopReplication final : public LogFollowers {
 public:
  // `commits` may be constructed later.
  LoopReplication(ReplicationHost* node, EventLoop* loop, ShardLocks* locks, HomeShards* home, CommitQueue* commits,
                  CommandMeter* meter, const RoleStatus* role, LocalCopy* copy, FlowEvents* events);
  ~LoopReplication();
  LoopReplication(const LoopReplication&) = delete;
  LoopReplication& operator=(const LoopReplication&) = delete;

  // ---- For its flows
  ReplicationHost& node() const { return *node_; }
  std::shared_ptr<const role::Role> role() const { return role_->get(); }
  LocalCopy& copy() const { return *copy_; }
  FlowEvents& events() const { return *events_; }
  ShardLocks* locks() const { return locks_; }
  HomeShards& home() const { return *home_; }
  CommitQueue& commits() const { return *commits_; }
  ExportGate& exports() { return exports_; }
  ReplicatedWrites& replicated_writes() { return replicated_writes_; }
  uint32_t index() const { return loop_->index(); }
  uv_loop_t* uv() const { return loop_->uv(); }
  const Config& config() const { return loop_->config(); }
  LoopStats& stats() const { return loop_->stats(); }
  int64_t now_mono_ms() const { return loop_->now_mono_ms(); }
  int64_t now_unix_ms() const { return loop_->now_unix_ms(); }
  void FreshenClock() const { loop_->FreshenClock(); }
  // With the shard's lock: its content is being replaced, or has been.
  void OnShardReplaced(ShardHost& host);
  // Updates FlowStatus::whole.
  void CheckWhole(const ShardHost& host);

  // ---- Primary's ends
  bool has_senders() const { return !senders_.empty(); }
  FlowDelegation& delegation() { return delegation_; }
  // A replica has asked for a shard of this loop, which has a log. `error`: empty, or why nobody is served now.
  void Add(NewFlow flow, AckBoard::Seat seat, FlowSender::Counts* counts);
  FlowSender* FindSender(uint64_t id);
  void CloseSenders(uint32_t shard, std::string_view why);
  // At the end of each batch.
  void Send();
  // In the middle of a long script, without the event loop: replicas are heard, and get what was written before it.
  void KeepFeeding();
  void AskReplicas(uint32_t shard, storage::Lsn received, storage::Lsn durable) override;
  // Replicas are to acknowledge at once what is sent to them from now on.
  void AskForNew();
  // Asks the replicas whether they still follow this primary. One flow each is enough: a replica ends all its flows
  // before it serves as a primary.
  void Probe();
  // Makes the role machine tick after this time, in addition to its regular ticks.
  void WakeRole(uint64_t after_ms) { role_timer_.Start(after_ms); }
  // No connection is served any more: sends what there is, then closes. True: all of it has gone out, or cannot.
  bool Drain();

  // ---- Replica's ends
  // What the primary has sent so far is applied.
  void TakeRest();
  // Follows it with every shard of this loop, or nobody.
  void Follow(const std::optional<Upstream>& upstream);
  // These carry out role::Ask and role::Fetch for the shards of this loop. Follow ends both.
  void Inquire(const role::Ask& ask);
  void Fetch(const role::Sources& sources);
  FlowReceiver* FindReceiver(uint64_t id);
  void OnDurable(uint32_t shard) override;
  // Goes on with this receiver in the loop's next turn.
  void CallLater(uint64_t receiver);

  // ---- Both
  NameLookup& names() { return names_; }
  std::vector<FlowClient> Clients() const;
  void CloseFlow(uint64_t client_id);
  void Tick();
  // For each home shard, once in every tick, with its lock.
  void Tick(ShardHost& host);
  void OnProgress();
  // In each turn of the loop.
  void OnTurn();
  void ReapLater() { reap_ = true; }
  // Nothing uses the data set but its logs when this returns: the replica's ends are gone, the primary's send out of
  // memory alone.
  void StopStreamers();
  // Ends all flows, of both ends, and waits for what has been lent. Others may be begun after.
  void Leave(std::string_view why);
  // Nothing of it is left when this returns: waits for what has been lent.
  void Stop();
  void OnTopology(const bus::Topology& topology);

 private:
  void Reap();
  // Asks the successor of this replaced primary which records have survived, while OutcomeWaits needs to know.
  void AskSuccessor();
  // Keeps the node's OriginBoard up to date, as far as receivers do not.
  void NoteOrigin(ShardHost& host);
  // Shards write what all that follow them can read.
  void SetLevels();
  // Gives the senders the use hints that their shards have collected.
  void ShareUseHints(ShardHost& host);

  ReplicationHost* const node_;
  EventLoop* const loop_;
  ShardLocks* const locks_;
  HomeShards* const home_;
  CommitQueue* const commits_;
  const RoleStatus* const role_;
  LocalCopy* const copy_;
  FlowEvents* const events_;
  ExportGate exports_{loop_, home_, commits_};
  ReplicatedWrites replicated_writes_;
  NameLookup names_;
  Timer role_timer_{loop_, [this] { events_->OnFlowChanged(); }};
  std::vector<std::unique_ptr<FlowSender>> senders_;
  FlowDelegation delegation_{this, loop_};
  std::vector<std::unique_ptr<FlowReceiver>> receivers_;
  std::vector<std::unique_ptr<FlowInquiry>> inquiries_;
  std::optional<Upstream> successor_;
  std::vector<std::unique_ptr<FlowInquiry>> successor_inquiries_;
  uint64_t next_flow_id_ = 1;
  std::vector<uint64_t> again_;
  std::map<uint32_t, std::optional<storage::Lsn>> told_;  // by shard: what rewrites know of replicas
  bool reap_ = false;
  uint8_t level_read_ = storage::kEffectLevel;  // the highest that every member of this node's shard reads
  int64_t drain_until_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_LOOP_REPLICATION_H_
