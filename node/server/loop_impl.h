// A client loop: builds its parts, and orders what they do in each turn. Its own thread, unless stated otherwise.
#ifndef SKEIN_NODE_SERVER_LOOP_IMPL_H_
#define SKEIN_NODE_SERVER_LOOP_IMPL_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "node/api/loop.h"
#include "node/dispatch/blocking.h"
#include "node/dispatch/dispatcher.h"
#include "node/forward/forwarder.h"
#include "node/migration/loop_migration.h"
#include "node/net/connections.h"
#include "node/net/listener.h"
#include "node/replication/loop_replication.h"
#include "node/replies/ack_waits.h"
#include "node/replies/commit_queue.h"
#include "node/replies/deferred_replies.h"
#include "node/replies/loop_survey.h"
#include "node/replies/publisher.h"
#include "node/runtime/event_loop.h"
#include "node/runtime/message_outbox.h"
#include "node/runtime/timer.h"
#include "node/scripting/loop_scripts.h"
#include "node/search/loop_search.h"
#include "node/sentinel/primary_role.h"
#include "node/sentinel/sentinel_sessions.h"
#include "node/server/busy_loop.h"
#include "node/shards/executor.h"
#include "node/shards/home_shards.h"
#include "node/shards/memory_limit.h"
#include "node/shards/shard_locks.h"
#include "node/shards/shard_upkeep.h"
#include "node/stats/command_meter.h"
#include "node/stats/loop_sampler.h"

namespace skein::node {

class Balancing;
class LoopGroup;
class MigrationControl;
class ReplicationService;
class ShutdownCoordinator;
struct SharedParts;

class LoopImpl final : public Loop, private EventLoop::Handler, private HomeShards::Observer {
 public:
  // The parts of the node that a loop calls.
  struct Services {
    const LoopGroup* loops;
    ReplicationService* replication;
    MigrationControl* migrations;
    Balancing* balancing;
    const ShutdownCoordinator* shutdown;
  };

  LoopImpl(ReplicationHost* node, SharedParts* shared, const Services& services, uint32_t index);
  ~LoopImpl() override;

  EventLoop& events() { return loop_; }
  HomeShards& home() { return home_; }
  const ShardSet& shard_set() const { return locks_.shards(); }
  Connections& connections() { return connections_; }
  CommitQueue& commits() { return commits_; }
  ReplyMeter& replies() { return meter_.replies(); }
  AckWaits& waits() { return waits_; }
  const PrimaryRole& role() const { return role_; }
  LoopReplication& replication() { return replication_; }

  // Accepts clients from these sockets, instead of any previous ones. Also before the loop starts.
  void Listen(const ListenSockets& sockets, DescriptorBudget* budget);
  // The configuration or the state of the logs has changed.
  void OnConfig() override;
  void ResetStats();

  // ---- Another data set (data_host.h)
  // In a control message: ends what waits for the present shards. False: not all has ended.
  bool LeaveShards();
  // While all loops stand still.
  void TakeShards();
  // In a control message that is about to wait for other loops.
  void ReleaseLocks() {
    locks_.UnlockAll();
    locks_.StopWaiting();
  }

  // ---- Stopping; in control messages
  // No further command starts, and what was answered still goes out.
  void BeginDrain();
  // Any thread.
  bool drained() const { return drain_.load(std::memory_order_acquire) == Drain::kDone; }
  void Stop();

  // ---- Loop
  uint32_t index() const override { return loop_.index(); }
  const Config& config() const override { return loop_.config(); }
  const bus::Topology* topology() const override { return home_.topology(); }
  const Routing& routing() const override { return home_.routing(); }
  int64_t now_mono_ms() const override { return loop_.now_mono_ms(); }
  int64_t now_unix_ms() const override { return loop_.now_unix_ms(); }
  PauseState& pause() override { return loop_.pause(); }
  bool is_primary() const override { return home_.gate().is_primary(); }
  LoopStats& stats() override { return loop_.stats(); }
  RecentFigures recent() override { return sampler_.Figures(index() == 0 ? node_->bus() : nullptr); }
  CommandLogs& command_logs() override { return meter_.logs(); }
  HotKeys& hot_keys() override { return meter_.hot_keys(); }
  LatencyMonitor& latency_monitor() override { return loop_.latency_monitor(); }
  double NanosOf(uint64_t cycles) const override { return loop_.rate().Nanos(cycles); }
  void ForEachCommandStats(const std::function<void(const CommandStats&)>& fn) override { meter_.ForEach(fn); }
  const ErrorStats& error_stats() const override { return meter_.errors(); }
  WatchFigures watched() const override {
    return {dispatcher_.transactions().watchers(), blocking_.timeouts() + waits_.timeouts(),
            connections_.CountPaused()};
  }
  std::vector<ShardFigures> shard_figures() override { return home_.Figures(); }
  uint64_t published_dropped() const override { return outbox_.broker().dropped(index()); }
  size_t migrate_cached_sockets() const override { return migration_.migrator().cached_links(); }
  void ForEachSession(const std::function<void(Session&)>& fn) override;
  Session* FindSession(uint64_t client_id) override;
  DeferredReply Defer(Call& call) override {
    return deferred_.DeferAnywhere(static_cast<ClientSession&>(*call.session));
  }
  void GatherLoops(Call& call, const std::function<std::string(Loop&)>& part,
                   const std::function<void(ReplyWriter&, const std::vector<std::string>&)>& whole) override {
    survey_.Ask(call, part, whole);
  }
  void GatherLoopsWithHold(Call& call, const LoopSurvey::HoldingPart& part, const LoopSurvey::Whole& whole) override {
    survey_.AskWithHold(call, part, whole);
  }
  void AwaitOwners(uint64_t client_id, const ReplyHold& hold) override { forwarder_.AwaitOwners(client_id, hold); }
  const PeerCalls& peer_calls() override { return forwarder_.peer_calls(); }
  int64_t CountRemoteReceivers(std::string_view channel) override { return forwarder_.CountRemoteReceivers(channel); }
  void Wait(Call& call, const WaitFor& what) override { waits_.Wait(call, what); }
  bool Unblock(uint64_t client_id, bool with_error) override;
  void DiscardTransaction(Session& s) override { dispatcher_.transactions().Discard(static_cast<ClientSession&>(s)); }
  void ForEachShard(absl::FunctionRef<void(storage::Shard&, const SlotStats*)> fn) override {
    executor_.ForEachShard(fn);
  }
  const WriteGate& GateOf(uint32_t shard) override { return locks_.shards().at(shard).state().gate; }
  void ApplyStandby(const StandbyGate& standby) override { home_.ApplyStandby(standby); }
  void Migrate(Call& call) override { migration_.migrator().Begin(call); }
  void CountToGiveAway(uint16_t slot, SlotCounted counted) override;
  void Subscribe(Session& s, SubscriptionKind kind, Args names) override {
    publisher_.Subscribe(static_cast<ClientSession&>(s), kind, names);
  }
  void Unsubscribe(Session& s, SubscriptionKind kind, Args names) override {
    publisher_.Unsubscribe(static_cast<ClientSession&>(s), kind, names);
  }
  void UnsubscribeAll(Session& s) override { publisher_.UnsubscribeAll(static_cast<ClientSession&>(s)); }
  bool ServesChannels(uint16_t slot, const Caller& caller, ReplyWriter* reply) const override {
    return home_.gate().ServesChannels(slot, caller, config(), reply);
  }
  void Publish(Call& call, bool sharded) override { publisher_.Publish(call, sharded); }
  void ForEachRegistry(absl::FunctionRef<void(const Registry&)> fn) const override {
    outbox_.broker().ForEachRegistry(fn);
  }
  void SetMonitor(Session& s, bool monitors) override {
    publisher_.SetMonitor(static_cast<ClientSession&>(s), monitors);
  }
  Scripts& scripts() override { return scripts_; }
  const char* busy() const override { return locks_.shards().AnyBusy(); }

 private:
  enum class Drain : uint8_t { kNo, kClientsGone, kDone };

  // ---- EventLoop::Handler (turn.cc)
  void OnThreadStart() override;
  void BeforeWait() override;
  void OnProgress() override;
  bool RunControl(const std::function<void()>& fn, bool waits) override { return home_.WithLocks(fn, waits); }
  void AfterEvents() override;
  bool EndOfTurn() override;
  // Does what the commands of a batch have left for later.
  void EndOfBatch();
  void Tick();
  void CheckDrained();
  void ClosePlainFlows();

  // ---- HomeShards::Observer
  void OnLeadership(bool primary) override {
    commits_.OnLeadership(primary);
    if (!primary) waits_.OnDemotion();
  }
  void OnGateChanged(const bus::Topology* before) override;

  ReplicationHost* const node_;
  const Services services_;
  EventLoop loop_;
  MessageOutbox outbox_;
  ShardLocks locks_;
  HomeShards home_;
  MemoryLimit memory_;
  ShardUpkeep upkeep_;
  LoopSearch search_;
  CommandMeter meter_;
  LoopSampler sampler_{&loop_};
  Executor executor_;
  Connections connections_;
  Publisher publisher_;
  LoopReplication replication_;
  CommitQueue commits_;
  DeferredReplies deferred_;
  AckWaits waits_;
  LoopSurvey survey_;
  Blocking blocking_;
  PrimaryRole role_;
  SentinelSessions sentinel_;
  Forwarder forwarder_;
  BusyLoop busy_;
  LoopScripts scripts_;
  Dispatcher dispatcher_;
  LoopMigration migration_;
  std::optional<Listener> listener_;  // on loop 0
  Timer tick_;
  std::atomic<Drain> drain_{Drain::kNo};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_LOOP_IMPL_H_
