// A client's connection, with its buffers and its wait state. Only the loop that serves the client may use it.
#ifndef SKEIN_NODE_NET_CLIENT_SESSION_H_
#define SKEIN_NODE_NET_CLIENT_SESSION_H_

#include <sys/types.h>
#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "bus/tls/tls.h"
#include "node/api/loop.h"
#include "node/api/replconf_options.h"
#include "node/api/session.h"
#include "node/api/value_references.h"
#include "node/net/admission.h"
#include "node/net/client_memory.h"
#include "node/net/held_reply.h"
#include "node/net/relay.h"
#include "node/net/transaction_state.h"
#include "node/pubsub/registry.h"
#include "node/resp/reply.h"
#include "node/resp/resp.h"
#include "node/shards/blocked_clients.h"
#include "node/stats/deferred_call.h"
#include "node/util/buffer.h"
#include "node/util/fifo.h"
#include "storage/base/types.h"

namespace skein::node {

class Connections;
class FlowChallenge;  // node/replication/wire/flow_proof.h

// Holds back the replies in bytes [begin, end) of the session's output stream until the commit point of their storage
// shard has reached `lsn`.
struct Barrier {
  uint64_t begin, end;
  storage::Lsn lsn;
  uint32_t shard;
  uint32_t replies;
  uint64_t since;              // roughly when the first of the replies was produced (ReadCycles)
  bool write;                  // The replies are for writes, and become INDOUBT if they fail.
  bool fenced = false;         // see LogPoint
  bool follows_write = false;  // The reply to a write was still held back when these replies were produced.
  bool refusal = false;        // see CommitQueue::HoldRefusal
  bool synced = false;         // see LogPoint
  bool listed = false;         // The session's `held_replies` describe all of these replies.
  uint64_t probe = 0;          // the probe that the in-sync copies must also have answered; 0: none
};

// A WAIT or WAITAOF that has not been answered.
struct PendingWait {
  WaitFor what;
  uint64_t ticket = 0;
  int64_t deadline_ms = 0;  // CLOCK_MONOTONIC; 0: none
};

// A blocking command that has not been answered.
struct PendingBlock {
  uint16_t slot;
  int64_t deadline_ms;  // CLOCK_MONOTONIC; 0: none
  std::shared_ptr<ConnectionProbe> probe;
};

// The TLS state of a session.
struct SecureChannel {
  std::unique_ptr<bus::TlsStream> stream;
  bool shaking = true;       // the handshake has not ended
  bool queued = false;       // in the loop's queue of handshakes
  bool wants_write = false;  // The handshake is waiting for the socket to become writable.
  bool ready = false;        // in the loop's list of sessions with decrypted input
  std::string_view denial;   // the error to send after the handshake, before closing; empty if admitted
};

// Where a session is registered while its replies wait for their commit point.
enum class Gate : uint8_t {
  kNone,     // The session holds back no replies, or has not been checked yet.
  kTurn,     // The session is checked at the end of this loop iteration, after the logs have been written.
  kQueue,    // The session is in the queue of the storage shard that its first held reply waits for.
  kOutcome,  // The node has been replaced, and the session is in OutcomeWaits.
};

// The reason why a session has suspended the execution of its commands.
enum class Park : uint8_t {
  kNo,
  kDeferred,  // waiting for a deferred reply
  kProgress,  // waiting for a lock, or for space in a log: see EventLoop::NotifyProgress
  kScript,    // its command cannot run in the middle of the script that its loop is running
  kPause,     // CLIENT PAUSE
  kOutput,    // the client does not read its replies; input is still buffered
  kTurn,      // it continues after other clients have had their turn
  kWorkers,   // its command has left a continuation
  kForward,   // waiting for the replies to forwarded commands, or for a link lease (proxy-port)
};

inline constexpr std::string_view kUnwantedReply = "*0\r\n";

class ClientSession final : public Session {
 public:
  ClientSession(int fd, Admission admission) : fd(fd), admission(std::move(admission)) {}
  ~ClientSession() override;

  // ---- Session
  ClientState& state() override;
  size_t query_buffer_used() const override { return query.size() - query_done; }
  size_t query_buffer_free() const override { return query.capacity() - query.size(); }
  size_t output_bytes() const override { return unsent_bytes() + (relay != nullptr ? relay->awaited_output() : 0); }
  size_t queued_memory() const override;
  size_t memory_usage() const override;
  const Subscriber* subscriptions() const override { return subscriber.get(); }
  size_t watched_keys() const override { return transaction != nullptr ? transaction->watched_keys : 0; }
  bool paused() const override { return park == Park::kPause; }
  std::unique_ptr<Continuation>& continuation() override { return continued; }
  void Close(bool after_replies) override;

  [[gnu::always_inline]] Caller caller() const {
    return {.client_id = st.id,
            .db = st.db,
            .resp = st.resp,
            .asking = st.asking,
            .readonly = st.readonly,
            .redirect = st.redirect,
            .no_touch = st.no_touch,
            .tls = st.tls,
            .no_evict = st.no_evict,
            .listens = st.listens(),
            .muted = muted() || replies_unwanted,
            .tracks = st.tracking.tracks_reads(),
            .ipv6 = st.ipv6};
  }
  bool queuing() const { return transaction != nullptr && transaction->queuing; }
  bool is_link() const { return relay != nullptr && relay->kind() == Relay::Kind::kLink; }
  // See Relay::MayStart. The rest of a transaction that has begun does not wait.
  bool LacksLinkLease() { return st.forwarded && exec == nullptr && !relay->MayStart(); }
  bool waits_long() const { return st.blocked || park == Park::kPause || st.script_debug == ScriptDebug::kRunning; }
  // Whether the session's state allows it to move to another loop. Replies that are held back are not considered.
  bool movable() const;

  // ---- For SessionLimits
  // The memory that depends on what the client has sent, without spare capacity.
  size_t buffered_bytes() const;
  // The reply to the current command will not be sent.
  bool muted() const { return deaf || st.reply_mode != ClientReplyMode::kOn; }
  void Drop();
  void ReleaseBuffers();

  // ---- Buffering
  // Every buffer whose size a client controls grows through these, or under a ReplyBudget. If the system has no memory,
  // they drop this client and return false.
  bool Reserve(Buffer* buffer, size_t bytes) { return buffer->TryReserve(bytes) || DropForLackOfMemory(); }
  bool Append(Buffer* buffer, std::string_view bytes) {
    if (!Reserve(buffer, bytes.size())) return false;
    buffer->Append(bytes);
    return true;
  }
  // A ReplyWriter writes its first ReplyLimit::kStep bytes without checking for memory, so a large buffer must reserve
  // that space in advance.
  bool MakeRoomForReply() {
    constexpr size_t kLeastAtRisk = size_t{512} << 10;
    return replies()->size() < kLeastAtRisk || Reserve(replies(), 2 * ReplyLimit::kStep);
  }
  // Appends what `write` writes to `buffer`, or nothing. SessionLimits applies the limits afterwards.
  bool Write(Buffer* buffer, absl::FunctionRef<void(ReplyWriter&)> write);

  // ---- Input
  // The first `n` bytes of the unexecuted part of `query` are no longer needed.
  void ConsumeQuery(size_t n);
  // Takes the running command out of `query` without copying it. The input that follows the command stays in `query`,
  // and must be parsed again. Returns an empty buffer if the command is not in `query`, or fills less than half of it.
  Buffer TakeQuery(std::string_view command);

  // ---- Output
  size_t unsent_bytes() const { return out.size() - sent; }
  // Where the next reply goes.
  Buffer* replies() { return exec != nullptr ? &exec->reply : &out; }
  // Returns the output that may be sent now. It may have gaps for the values in `references`.
  std::string_view Outgoing();
  // Whether all output has been sent and no reply is outstanding.
  bool Quiet() const { return out.size() == sent && park != Park::kDeferred && exec == nullptr && !awaits_forwarded(); }
  bool awaits_forwarded() const { return relay != nullptr && relay->owes_replies(); }
  // Whether a reply has been begun, so that push messages must wait.
  bool inside_reply() const { return executing || exec != nullptr || reply_open; }
  // Appends the push messages that waited for the end of a reply.
  void TakePushes() {
    if (pushes.empty() || exec != nullptr || reply_open) return;
    Append(&out, pushes.view());
    pushes.Release();
  }

  Connections* owner = nullptr;
  int fd;                              // -1 for a channel of proxy-port
  uv_poll_t* poll = nullptr;           // freed by its loop
  std::unique_ptr<SecureChannel> tls;  // null without TLS
  std::unique_ptr<Relay> relay;        // null unless the session is involved in proxy-port
  uint32_t position = 0;               // in the loop's list of sessions
  Admission admission;
  ClientMemory::Account memory;
  ClientState st;
  const CommandSpec* last_spec = nullptr;

  // input
  Buffer query;  // input that has not been executed yet; the next command starts at `query_done`
  size_t query_done = 0;
  std::unique_ptr<PartialCommand> partial;
  int low_water = 1;  // see SessionIo::SetLowWater
  bool end_of_input = false;
  bool query_taken = false;  // TakeQuery has taken the buffer during the execution of the current input.

  // output
  Buffer out;
  ValueReferences references;  // for the gaps in `out`
  size_t sent = 0;             // the number of bytes of `out` that have been sent
  uint64_t out_base = 0;       // position of out's first byte in the session's output stream
  size_t counted_output = 0;   // this session's share of LoopStats::output_bytes
  size_t counted_memory = 0;   // this session's share of LoopStats::session_bytes
  Buffer pushes;               // push messages to send after the reply of the running command
  bool reply_open = false;     // `out` ends inside a large forwarded reply, whose rest is still to arrive
  // Set on a proxy-port channel whose client has sent CLIENT REPLY OFF or SKIP. A large reply is then replaced by
  // kUnwantedReply.
  bool replies_unwanted = false;
  Fifo<Barrier> barriers;
  Fifo<HeldReply> held_replies;
  // Set while one of `barriers` is a refusal. It is the number of later barriers that may still delay the refusal.
  std::optional<uint32_t> refusal_awaits;
  Gate gate = Gate::kNone;
  // For each storage shard, the end of the last log record that this session wrote. Empty until its first write.
  std::vector<storage::Lsn> wrote;
  bool wrote_before_demotion = false;  // The session's last write preceded a demotion, and may have been discarded.
  int64_t over_soft_limit_since = 0;   // CLOCK_MONOTONIC ms; 0: below

  // commands
  std::unique_ptr<Transaction> transaction;  // null until the client sends MULTI or WATCH
  std::unique_ptr<PendingExec> exec;
  std::unique_ptr<PendingWait> wait;
  std::unique_ptr<PendingBlock> block;
  std::unique_ptr<Continuation> continued;
  uint64_t continued_since = 0;              // when the continued command first ran (ReadCycles); 0: none
  bool wait_registered = false;              // queued on a storage shard, for the current `wait` or an earlier one
  std::shared_ptr<FlowChallenge> challenge;  // the LOGSYNC challenge that the peer must answer next, or null
  std::unique_ptr<Subscriber> subscriber;    // null if the client has never subscribed
  ReplconfOptions replconf;
  uint64_t deferred_ticket = 0;  // identifies the outstanding deferred reply; 0: none
  uint64_t tickets = 0;
  DeferredCall deferred_call;
  Park park = Park::kNo;
  int64_t waiting_since_ms = 0;  // when the next command began to wait for a script or a key lock, or 0
  int64_t locked_since_ms = 0;   // the same, but only while the node has a share in transactions that span shards
  bool script_restarts = false;  // its script starts again, with all storage shards
  bool caught_up = false;        // its running command has delivered the messages that precede it
  bool executing = false;        // the reply of one of its commands is being written

  uint8_t armed = 0;      // UV_READABLE | UV_WRITABLE
  bool noted = false;     // in the loop's list of sessions that are read from together
  bool answered = false;  // in the loop's list of sessions whose replies are sent together
  bool touched = false;   // in the loop's list of sessions to be flushed
  bool bulky = false;     // The last read was large, so reads from this session are not batched.
  bool want_write = false;
  bool deaf = false;               // Replies are discarded, but the input already received is still executed.
  bool dropped = false;            // The client has exceeded a limit.
  bool was_authenticated = false;  // The client is authenticated, or was before a RESET.
  bool needs_primary = false;      // The client has published, or was refused because this node is not the primary.
  bool has_published = false;      // The client has published to other nodes, so its scripts wait while those lag.
  bool stop_reading = false;
  bool closing = false;
  bool internal = false;  // a connection from the node to itself, for probes and metrics

 private:
  // Returns false.
  bool DropForLackOfMemory();
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CLIENT_SESSION_H_
