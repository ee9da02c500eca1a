// The primary's end of a flow: on the shard's home loop. While it is delegated, another loop also sends and reads, so a
// method that uses what those two change must begin with a Delegation::Hold.
#ifndef SKEIN_NODE_REPLICATION_SEND_FLOW_SENDER_H_
#define SKEIN_NODE_REPLICATION_SEND_FLOW_SENDER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/api/session.h"
#include "node/net/admission.h"
#include "node/replication/replication.h"
#include "node/replication/send/flow_delegation.h"
#include "node/replication/send/flow_spill.h"
#include "node/replication/send/flow_streamer.h"
#include "node/replication/send/hint_queue.h"
#include "node/replication/send/message_queue.h"
#include "node/replication/send/quorum_flow.h"
#include "node/replication/wire/flow_channel.h"
#include "node/replication/wire/flow_frame.h"
#include "node/replication/wire/logsync.h"
#include "node/shards/ack_board.h"
#include "storage/base/types.h"
#include "storage/log/backlog.h"

namespace skein::node {

class LoopReplication;
class ShardHost;

// A replica's connection on its way from the session that said LOGSYNC to the shard's loop.
struct NewFlow {
  std::unique_ptr<FlowChannel> channel;
  Admission admission;
  LogsyncRequest request;
  uint64_t client_id = 0;
  UserPtr account;
  Login login;
  const CommandSpec* command = nullptr;
  int64_t created_ms = 0;  // CLOCK_MONOTONIC
  std::string addr;        // where it comes from, for the log
  std::string proof;       // of cluster-secret, to be shown to the replica with the answer; empty: none was asked for

  // Without what changes over time.
  FlowClient Describe() const;
};

// Ends the session of the running command, and keeps its connection.
NewFlow DetachFlow(const Call& call);

class FlowSender {
 public:
  // What senders of a node count, for INFO.
  struct Counts {
    std::atomic<uint64_t> full{0}, partial{0}, partial_refused{0}, unproven{0};
  };

  FlowSender(LoopReplication* loop, ShardHost* host, NewFlow flow, AckBoard::Seat seat, uint64_t id, Counts* counts);
  ~FlowSender();
  FlowSender(const FlowSender&) = delete;
  FlowSender& operator=(const FlowSender&) = delete;

  // Finds out from where the replica needs records, and begins; or refuses, in words.
  void Start();
  // At the end of a batch: what has been appended goes out, as far as the socket takes it.
  void Send();
  // Ten times a second.
  void Tick();
  // Instead of that, and of the events of its descriptor.
  void Poll() {
    if (online_) OnReady(UV_READABLE);
    Tick();
  }
  // The replica is to acknowledge as soon as it has this; 0: no matter.
  void Ask(storage::Lsn received, storage::Lsn durable);
  // What has been appended by now, with the next Send.
  void AskForNew();
  // Under write-commit quorum: sends a probe with the next Send.
  void Probe(uint64_t number) {
    const Delegation::Hold hold(delegation_);
    if (quorum_.has_value()) quorum_->Probe(number);
  }
  void PushHints(storage::Lsn after, HintQueue::SharedFrame frame, size_t max_bytes) {
    const Delegation::Hold hold(delegation_);
    hints_.Push(after, std::move(frame), max_bytes);
  }
  // Says why, if that can be said at once, and closes. The loop removes it once it may be: see idle.
  void Close(std::string_view why);

  // Closes if a streamer is under way, and waits for it.
  void EndStreamer();

  FlowClient Client() const;
  uint64_t id() const { return id_; }
  const ShardHost& host() const { return *host_; }
  const std::string& replica() const { return flow_.request.replica_id; }
  bool closed() const { return closed_; }
  // Of a replica; one that only asks takes no records.
  uint32_t flow_version() const {
    return flow_.request.kind == LogsyncRequest::Kind::kAsk ? kFlowVersion : flow_.request.version;
  }
  // How far the replica has made it durable.
  storage::Lsn durable() const {
    const Delegation::Hold hold(delegation_);
    return durable_;
  }
  // Closed, and nobody else needs it: it may be destroyed without waiting.
  bool idle() const { return closed_ && !lent_ && !last_seat_ && (spill_ == nullptr || spill_->ended()); }
  // Nothing is left to be sent, as far as this node knows.
  bool drained() const;

  // From a streamer, on the loop.
  void OnSnapshotBegun(storage::Lsn lsn);
  void OnFed(absl::StatusOr<storage::Lsn> reached);

  // ---- flow_delegation.cc
  // Whether it sends from memory to a replica that confirms records unasked.
  bool may_delegate() const;
  void Delegate(std::shared_ptr<Delegation> delegation);
  // The delegate calls these two within a hold. RunOn reads and sends, and returns whether nothing is left to send.
  int fd() const { return flow_.channel->fd(); }
  bool RunOn(LoopReplication* delegate, bool readable);

 private:
  void Refuse(std::string_view error);
  // See storage::ClaimableHistory.
  std::vector<storage::Reign> ClaimedHistory() const;
  void Answer(const LogsyncAnswer& answer);
  // The line before the frames.
  std::string Line(const LogsyncAnswer& answer) const;
  std::string Head(LogsyncAnswer::Kind kind) const;
  // Where the replica's log and this one part; by that, what is sent.
  void Continue(storage::Lsn from);
  void FullSync();
  void StartStreamer(bool records, storage::Lsn from, storage::Lsn to, std::string head);
  void GoOnline();
  // Appends the head of a frame with at most `bytes` of the log to `pending_`.
  void OpenFrame(uint64_t bytes);
  // Moves the rest of the open frame to `pending_`.
  void CopyOpenFrame();
  // Appends the Pub/Sub messages that are due to `pending_`, with the records between them if those are short.
  void AddMessages();
  // Writes to the socket until it is full, nothing is left, or others should have their turn.
  void Transmit();
  void Watch();
  void OnReady(int events);
  void Read();
  bool OnFrame(const Frame& frame);
  void OnEnd(std::string_view why);
  void GiveUpSeat();
  // What the log calls the replica.
  std::string Name() const;
  // Adds what has been sent, also by a streamer, to the loop's statistics.
  void CountOutput();
  // ---- flow_commit.cc
  void NoteMembership();
  // Whether the replica may still accept a login that has been revoked.
  bool Withheld() const;
  void UpdateSendLimit();
  // How many bytes from the cursor on may be sent.
  uint64_t Sendable() const;
  // Appends a frame with the commit point, if that has changed.
  void ReportCommit(std::string* out);
  // ---- flow_delegation.cc
  // Whether the caller is the delegate, which may use neither the storage shard's log nor `watch_`.
  bool on_delegate() const;
  void EndDelegation();
  // Ends the delegation, and has the home loop call `close`.
  void CloseAtHome(void (FlowSender::*close)(std::string_view), std::string_view why);
  // ---- flow_lag.cc
  // If it pins too much of the backlog, it goes on from the AOF or a spill, or closes.
  void KeepLimit();
  bool OverOutputLimit();
  bool OverHardLimit() const;
  bool OverSyncLimit(bool has_aof) const;
  void LeaveToAof();
  void BeginSpill();
  // Ends sending from the backlog with the open frame.
  void BeginRerun();

  storage::Backlog* backlog() const;

  LoopReplication* loop_;  // the home loop, or during RunOn the delegate
  ShardHost* const host_;
  NewFlow flow_;
  AckBoard::Seat seat_, last_seat_;
  const uint64_t id_;
  Counts* const counts_;
  std::string answer_;                // the line to LOGSYNC, until it has been handed over
  storage::Lsn from_ = 0;             // of the records that are being fed
  std::unique_ptr<FlowSpill> spill_;  // the records from rerun_from_ up to the cursor
  std::unique_ptr<FlowStreamer> streamer_;
  bool lent_ = false;    // the connection, to streamer_
  bool online_ = false;  // sends from memory
  bool closed_ = false;
  // Its pin was given up: it goes on from disk, at rerun_from_, once what is under way has been sent.
  bool rerun_ = false;
  storage::Lsn rerun_from_ = 0;

  storage::Backlog* source_ = nullptr;  // stays the same when the AOF is enabled or disabled
  std::unique_ptr<storage::Backlog::Cursor> cursor_;
  std::string pending_;  // goes out before the open frame's bytes
  size_t pending_sent_ = 0;
  std::string later_;        // goes out behind the open frame
  uint64_t frame_left_ = 0;  // of the open frame's bytes of the log, from the cursor on
  bool blocked_ = false;     // the socket is full
  bool ask_due_ = false;
  std::string in_;
  FlowWatch watch_;
  int64_t heard_ms_ = 0, sent_ms_ = 0, over_soft_since_ = 0;
  AckPayload asked_;
  bool in_step_ = false;                     // see AckBoard::Seat::KeepStep
  storage::Lsn received_ = 0, durable_ = 0;  // acknowledged
  std::optional<QuorumFlow> quorum_;
  std::shared_ptr<Delegation> delegation_;  // only the home loop changes it
  HintQueue hints_;
  MessageQueue messages_;
  Followers::Registration gets_messages_;
  bool external_ = true;   // the replica has not been a node of this cluster since it connected
  bool stranger_ = false;  // it has logged in as a member but is none, so changes of the users do not reach it
  uint64_t noted_topology_ = UINT64_MAX;
  storage::Lsn send_limit_ = 0, reported_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_FLOW_SENDER_H_
