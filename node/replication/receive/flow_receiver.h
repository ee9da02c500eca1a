// The replica's end of a flow, on the storage shard's home loop. FlowMachine makes the decisions. This driver turns
// I/O into its events, and passes each effect to the part that carries it out.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FLOW_RECEIVER_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FLOW_RECEIVER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "node/replication/receive/flow_connection.h"
#include "node/replication/receive/flow_context.h"
#include "node/replication/receive/flow_machine.h"
#include "node/replication/receive/flow_status.h"
#include "node/replication/receive/message_intake.h"
#include "node/replication/receive/record_intake.h"
#include "node/replication/receive/snapshot_intake.h"
#include "node/replication/replication.h"
#include "node/replication/wire/flow_dial.h"
#include "node/replication/wire/flow_frame.h"

namespace skein::node {

class FlowReceiver {
 public:
  // With a `source`, it fetches missing records from a node that is not its primary.
  FlowReceiver(LoopReplication* loop, ShardHost* host, FlowStatus* status, uint64_t id,
               std::optional<role::Source> source = std::nullopt);
  ~FlowReceiver();
  FlowReceiver(const FlowReceiver&) = delete;
  FlowReceiver& operator=(const FlowReceiver&) = delete;

  // Runs one step of the machine, and carries out its effects. Those may call it again.
  void Handle(const flow::Event& event);

  // Drops the connection, if there is one, and dials `upstream` at once.
  void Begin(Upstream upstream) { Handle(flow::Begin{std::move(upstream)}); }
  // Ten times a second.
  void Tick() { Handle(flow::Tick{}); }
  // The log, or a snapshot, may have room again.
  void OnProgress();
  // Goes on with what has come.
  void Resume() { Handle(flow::Resume{}); }
  // Applies all that has arrived: nothing more will be taken.
  void TakeRest();
  // The log has been written or synced as far as was asked for.
  void OnDurable() { Handle(flow::Advanced{}); }
  // Nothing while there is no connection.
  std::optional<FlowClient> Client() const;
  // Its connection ends; it dials again.
  void Kill();
  // The node is shutting down, so the primary should not wait for it to reconnect.
  void SayGoodbye();
  uint64_t id() const { return id_; }
  uint32_t shard() const { return machine_.link().shard; }
  const std::optional<role::Source>& source() const { return machine_.link().source; }

 private:
  class Surroundings;

  void Do(const flow::Dial& dial);
  void Do(const flow::Open& open);
  void Do(const flow::Close& close);
  void Do(const flow::Send& send);
  void Do(const flow::SyncLog& sync);
  void Do(const flow::Then& then);
  void Do(flow::Io action);

  LogsyncRequest Request();
  // Needs the storage shard's lock.
  void OnAnswered(FlowDial::Answered answered);
  void Flush();
  // Returns false if nothing more is there, or may be taken, at this moment.
  bool Read();
  // Returns false if the connection is gone, or the remaining frames have to wait.
  bool Process();
  void OnFrame(const Frame& frame);

  // How far this replica is; durable is what a start would find. Nothing unless it follows.
  AckPayload Position() const;
  // Whether a record counts for the primary's commit point once it has been written, without a sync.
  bool ConfirmsUnsynced() const;
  // In a governed shard, has OnDurable called when the records that the log has now can be confirmed.
  void AwaitDurable();

  LoopReplication* const loop_;
  ShardHost* const host_;
  const uint64_t id_;
  flow::FlowMachine machine_;
  const FlowContext context_;
  std::unique_ptr<FlowDial> dial_;
  FlowDial::Answered* answered_ = nullptr;  // during OnAnswered
  FlowConnection connection_{&context_};
  RecordIntake records_{&context_, &connection_};
  SnapshotIntake snapshots_{&context_};
  MessageIntake messages_{&context_};
  uint64_t promised_probe_ = 0;  // the last kLeaseProbe
  storage::Lsn awaited_ = 0;     // by AwaitDurable
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FLOW_RECEIVER_H_
