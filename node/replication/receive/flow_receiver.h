// The replica's end of a flow: on the shard's home loop. Dials, asks for what the shard lacks, appends and
// applies it, acknowledges; begins anew, after a pause, when something goes wrong.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FLOW_RECEIVER_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FLOW_RECEIVER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "node/replication/receive/flow_spool.h"
#include "node/replication/receive/full_sync.h"
#include "node/replication/receive/snapshot_fetch.h"
#include "node/replication/receive/unit_scan.h"
#include "node/replication/recovery/data_origin.h"
#include "node/replication/replication.h"
#include "node/replication/role/role_messages.h"
#include "node/replication/wire/flow_channel.h"
#include "node/replication/wire/flow_dial.h"
#include "node/replication/wire/flow_frame.h"
#include "node/replication/wire/logsync.h"
#include "node/util/buffer.h"
#include "storage/base/types.h"
#include "storage/follow/lost_records.h"
#include "storage/follow/unit_assembler.h"

namespace skein::node {

class LoopReplication;
class RedisLink;
class ShardHost;

// What a shard's loop says of its part in replication: written there, read anywhere. All but the backlog is its
// receiver's.
struct FlowStatus {
  std::atomic<FlowState> state{FlowState::kConnect};
  std::atomic<storage::Lsn> upstream_end{0};
  std::atomic<int64_t> heard_ms{-1}, down_since_ms{-1};  // CLOCK_MONOTONIC
  std::atomic<bool> whole{true};
  std::atomic<bool> cutting{false};       // the log is being truncated, which outlasts the receiver
  std::atomic<bool> stopped{false};       // no further attempt is made until the next REPLICAOF
  std::atomic<int64_t> sync_since_ms{0};  // Unix: when the last full synchronization began; 0: there was none
  std::atomic<uint64_t> synced_bytes{0};  // that it has brought
  std::atomic<int64_t> sync_io_ms{-1};    // CLOCK_MONOTONIC: when it last brought some
  std::atomic<bool> keeps_backlog{false};
  std::atomic<uint64_t> backlog_bytes{0};
  std::atomic<uint64_t> lost_records{0}, lost_bytes{0};  // kept aside: what the primary it came back to had not
  std::mutex mutex;
  std::string error, primary_id;
};

class FlowReceiver {
 public:
  // With a `source`, it fetches missing records from a node that is not its primary.
  FlowReceiver(LoopReplication* loop, ShardHost* host, FlowStatus* status, uint64_t id,
               std::optional<role::Source> source = std::nullopt);
  ~FlowReceiver();
  FlowReceiver(const FlowReceiver&) = delete;
  FlowReceiver& operator=(const FlowReceiver&) = delete;

  // Follows it from now on, at once.
  void Begin(Upstream upstream);
  // Ten times a second.
  void Tick();
  // The log, or a snapshot, may have room again.
  void OnProgress();
  // Goes on with what has come.
  void Resume();
  // Applies all that has arrived: nothing more will be taken.
  void TakeRest();
  // The log is durable up to what was asked for.
  void OnDurable();
  // Nothing while there is no connection.
  std::optional<FlowClient> Client() const;
  // Its connection ends; it dials again.
  void Kill();
  // The node is shutting down, so the primary should not wait for it to reconnect.
  void SayGoodbye();
  uint64_t id() const { return id_; }
  uint32_t shard() const;
  const std::optional<role::Source>& source() const { return source_; }

  // The log has been cut, or could not be.
  void OnCut(uint64_t attempt, storage::Lsn lsn, const absl::Status& status);
  // What the log had beyond `lsn` has been kept aside; or why not.
  void OnSetAside(uint64_t attempt, storage::Lsn lsn, const absl::StatusOr<storage::LostRecords>& lost);

 private:
  enum class Step : uint8_t { kPause, kDial, kStream, kCut, kOtherShape, kRedis, kStopped };
  static constexpr std::string_view kOwnLogSwitched = "the local log has changed; reconnecting";

  void Dial();
  LogsyncRequest Request();
  void LockForAnswer(FlowDial::Answered answered);
  void OnAnswered(FlowDial::Answered answered);
  void OnReady(int events);
  // The primary is Redis or Valkey: the node's RedisLink takes the connection.
  void OnRedis(std::unique_ptr<FlowChannel> channel);
  RedisLink& redis() const;
  // Gives the connection up for good.
  void Stop(const std::string& why);

  // flow_vetting.cc
  // Records that the data is the primary's, if the flow is connected.
  void NoteOrigin();
  DataOrigin Origin() const;
  // Whether a FULL or SHAPE answer may be acted on. If not, the flow has started to ask for the primary's history.
  bool MayReplace(const LogsyncAnswer& answer);
  void OnInquiryAnswered(const LogsyncAnswer& answer);
  // Asks the discard policy. False: it refuses, and the flow has failed.
  bool Vet(Replacement relation, const LogsyncAnswer& answer);

  // flow_snapshot.cc
  FullSync& full_sync() const;
  FullSync::Offer Offer() const;
  void BeginSnapshot();
  // Goes on if the transfer has room again, or an outcome.
  void CheckSnapshot();
  void FillSpool();
  // The primary's data set has other numbers than this node's.
  void OnShape(const LogsyncAnswer& answer);
  void TickOtherShape();

  // flow_units.cc
  storage::UnitAssembler& units() const;
  // Waits with these records for the other parts of their unit.
  void Hold(std::string_view records);
  // Applies what is complete, for all flows. Returns whether this one is still connected and holds nothing.
  bool CheckHeld();
  void ApplyHeld();
  void TickHeld();
  // Looks for the records that staged snapshots wait for. The flow may have failed afterwards.
  void ScanAhead();
  // They are not among what has been received.
  void OnAwaitedRecordMissing();
  // Whether installed snapshots need records that this flow has buffered, so that it must outlive its connection.
  bool CompletesSnapshots() const;

  // Gives the connection up and tries again later.
  void Fail(std::string_view why, FlowDial::Reason reason = FlowDial::Reason::kOther);
  void Disconnect();
  // Records are appended to the shard's log from here on.
  void NoteLog();
  void SetState(FlowState state);

  void Queue(std::string_view bytes);
  void Flush();
  void Watch();
  // False: nothing more is there, or may be taken, at this moment.
  bool Read();
  // Appends to `in_` from the spool or the connection, and returns how much. The flow may have failed if that is 0.
  size_t ReadPiece();
  void NoteInput(size_t bytes);
  // False: the connection is gone, or what is left has to wait.
  bool Process();
  bool OnFrame(const Frame& frame);
  bool OnRecords(storage::Lsn lsn, std::string_view bytes);
  bool Apply(std::string_view records);
  // With the lock of `host`, which may belong to another flow.
  absl::Status ApplyTo(ShardHost& host, std::string_view records);
  // With the lock.
  void OnBadRecord(const absl::Status& status);
  // The log parts from the primary's at `lsn`: what is beyond is kept aside, then cut.
  void Part(storage::Lsn lsn);
  void Cut(storage::Lsn lsn, bool unsaved_records);
  // Whether the log is the one, and ends where this flow has brought it: it may have been switched on or off since.
  bool Follows() const;
  // How far this replica is; durable is what a start would find. Nothing unless it follows.
  AckPayload Position() const;
  void Acknowledge(bool now);
  // Under write-commit quorum: OnDurable is called when what the log has now is durable.
  void AwaitDurable();

  LoopReplication* const loop_;
  ShardHost* const host_;
  FlowStatus* const status_;
  const uint64_t id_;
  const std::optional<role::Source> source_;
  const bool fetches_ = source_.has_value();
  Upstream upstream_;
  std::string primary_run_id_;          // from the last answer
  std::string vetted_run_id_;           // the primary process that may replace the data
  storage::UnixMillis changed_ms_ = 0;  // see DataOrigin
  uint32_t inquiry_shards_ = 0;         // while the flow only asks for the primary's history: its storage shard count
  Step step_ = Step::kPause;
  FlowState shown_ = FlowState::kConnect;
  int64_t next_ms_ = 0;  // when the pause ends
  int64_t pause_ms_ = 0;
  uint64_t attempt_ = 0;
  std::unique_ptr<FlowDial> dial_;
  std::unique_ptr<FlowChannel> channel_;
  FlowWatch watch_;
  std::string out_;
  size_t out_sent_ = 0;
  Buffer in_;
  size_t in_done_ = 0;
  std::string rest_;         // the beginning of a record whose end has not come
  uint64_t rest_needs_ = 0;  // bytes of it before it is worth another look
  bool waits_ = false;       // for room, the lock, the snapshot or other flows: no frame is processed
  std::optional<storage::UnitAssembler::Progress> held_;  // while units() has records of this flow
  int64_t held_ms_ = 0;                                   // when that last changed
  std::unique_ptr<FullSync::Transfer> transfer_;
  std::unique_ptr<FlowSpool> spool_;  // what follows a snapshot or held records, until it has been applied
  std::string held_records_;          // for `scan_`
  std::unique_ptr<UnitScan> scan_;
  storage::Lsn scanned_ = 0;               // the furthest end of a scan on this connection
  std::optional<uint64_t> scan_progress_;  // while snapshots wait for this flow
  int64_t scan_progress_ms_ = 0;           // when that last changed
  std::vector<std::unique_ptr<SnapshotFetch>> other_shape_;
  bool has_position_ = false;  // end_ is valid
  storage::Lsn end_ = 0;
  bool anew_ = false;       // only a full synchronization helps
  uint64_t client_id_ = 0;  // of the connection
  int64_t connected_ms_ = 0;
  int64_t heard_ms_ = 0, acked_ms_ = 0;
  AckPayload acked_, asked_;
  storage::Lsn awaited_ = 0;  // by AwaitDurable
  uint64_t probe_ = 0;        // not answered yet; 0: none
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FLOW_RECEIVER_H_
