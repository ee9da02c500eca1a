// A client's connection with its buffers, and what it is waiting for. The thread of the loop that serves it.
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

// Replies that may not leave before their shard's commit point has passed `lsn`: bytes [begin, end) of the session's
// output stream.
struct Barrier {
  uint64_t begin, end;
  storage::Lsn lsn;
  uint32_t shard;
  uint32_t replies;
  uint64_t since;  // ReadCycles, about when the first of them was made
  bool write;      // they answer writes; set only where that matters: min-replicas-to-write and write-commit quorum
  bool fenced = false;         // see LogPoint
  bool follows_write = false;  // the reply of a write was still held back when they were made
  bool refusal = false;        // see CommitQueue::HoldRefusal
  uint64_t probe = 0;          // that the in-sync copies must also have answered; 0: none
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

// What a session has that speaks TLS.
struct SecureChannel {
  std::unique_ptr<bus::TlsStream> stream;
  bool shaking = true;       // the handshake has not ended
  bool queued = false;       // in the loop's queue of handshakes
  bool wants_write = false;  // the handshake
  bool ready = false;        // in the loop's list of sessions with decrypted input
  std::string_view denial;   // what it is told after the handshake, before it is closed; empty: it is welcome
};

// How a session stands to the replies that it holds back for their commit point.
enum class Gate : uint8_t {
  kNone,   // it holds none, or has not been asked
  kTurn,   // looked at once the logs have been written at the end of this turn
  kQueue,  // in the queue of the shard that its first one waits for
};

// Why a session does not go on with its commands.
enum class Park : uint8_t {
  kNo,
  kDeferred,  // a deferred reply is owed
  kProgress,  // for a lock, or for room in a log: see EventLoop::NotifyProgress
  kScript,    // its command cannot run in the middle of the script that its loop is running
  kPause,     // CLIENT PAUSE
  kOutput,    // the client does not read its replies; input is still buffered
  kTurn,      // it continues after other clients have had their turn
  kWorkers,   // its command has left a continuation
  kForward,   // for the replies to commands that have been forwarded, or for a link lease (proxy-port)
};

// What a script takes before it starts, because its last attempt had to be given up without that.
enum class ScriptRetry : uint8_t { kNo, kCrossShardLock, kAllShards };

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
  // Whether it has no ties to its loop that would keep it from moving to another, beyond replies that are held back.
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
  // A ReplyWriter writes its first ReplyLimit::kStep bytes without asking, so a large buffer must have room for them.
  bool MakeRoomForReply() {
    constexpr size_t kLeastAtRisk = size_t{512} << 10;
    return replies()->size() < kLeastAtRisk || Reserve(replies(), 2 * ReplyLimit::kStep);
  }
  // Appends what `write` writes to `buffer`, or nothing. SessionLimits applies the limits afterwards.
  bool Write(Buffer* buffer, absl::FunctionRef<void(ReplyWriter&)> write);

  // ---- Input
  // The first `n` bytes of the unexecuted part of `query` are no longer needed.
  void ConsumeQuery(size_t n);
  // Takes the command that is being executed out of `query` without copying it. The input behind it stays, and must be
  // parsed again. Returns an empty buffer if the command lies elsewhere, or is the smaller part of `query`.
  Buffer TakeQuery(std::string_view command);

  // ---- Output
  size_t unsent_bytes() const { return out.size() - sent; }
  // Where the next reply goes.
  Buffer* replies() { return exec != nullptr ? &exec->reply : &out; }
  // What may leave now. It may have gaps, unless `references` is empty.
  std::string_view Outgoing();
  // Nothing is owed and nothing is left to send.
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
  std::unique_ptr<SecureChannel> tls;  // null: it does not speak TLS
  std::unique_ptr<Relay> relay;        // null: it has no part in proxy-port
  uint32_t position = 0;               // in the loop's list of sessions
  Admission admission;
  ClientMemory::Account memory;
  ClientState st;
  const CommandSpec* last_spec = nullptr;

  // input
  Buffer query;  // what could not be executed yet; a command starts at `query_done`
  size_t query_done = 0;
  std::unique_ptr<PartialCommand> partial;
  int low_water = 1;  // see SessionIo::SetLowWater
  bool end_of_input = false;
  bool query_taken = false;  // by TakeQuery, while the current input was executed

  // output
  Buffer out;
  ValueReferences references;  // for the gaps in `out`
  size_t sent = 0;             // of `out`
  uint64_t out_base = 0;       // position of out's first byte in the session's output stream
  size_t counted_output = 0;   // what the loop's sum holds of this session
  size_t counted_memory = 0;   // likewise, of its other memory
  Buffer pushes;               // what goes out behind the reply of the command that runs
  bool reply_open = false;     // `out` ends inside a large forwarded reply, whose rest is still to arrive
  // It is a channel whose client has said CLIENT REPLY OFF or SKIP. A large reply is replaced by kUnwantedReply.
  bool replies_unwanted = false;
  Fifo<Barrier> barriers;
  // While one of them is a refusal: how many of those behind it may still keep it waiting.
  std::optional<uint32_t> refusal_awaits;
  Gate gate = Gate::kNone;
  // By shard, the end of the last record that it wrote; empty until it has written one.
  std::vector<storage::Lsn> wrote;
  bool wrote_before_demotion = false;  // and not since: its last write may have been discarded
  int64_t over_soft_limit_since = 0;   // CLOCK_MONOTONIC ms; 0: below

  // commands
  std::unique_ptr<Transaction> transaction;  // null: it has neither said MULTI nor WATCH
  std::unique_ptr<PendingExec> exec;
  std::unique_ptr<PendingWait> wait;
  std::unique_ptr<PendingBlock> block;
  std::unique_ptr<Continuation> continued;
  uint64_t continued_since = 0;              // ReadCycles, when that command first ran; 0: there is none
  bool wait_registered = false;              // in the queue of a shard, for this wait or one before
  std::shared_ptr<FlowChallenge> challenge;  // of a LOGSYNC that is to be proven next; else null
  std::unique_ptr<Subscriber> subscriber;    // null: it has never subscribed
  ReplconfOptions replconf;
  uint64_t deferred_ticket = 0;  // of the reply that is owed; 0: none is
  uint64_t tickets = 0;
  DeferredCall deferred_call;
  Park park = Park::kNo;
  int64_t waiting_since_ms = 0;  // CLOCK_MONOTONIC; when its next command first met a script, or 0
  ScriptRetry script_retry = ScriptRetry::kNo;
  bool caught_up = false;  // its running command has delivered the messages that precede it
  bool executing = false;  // the reply of one of its commands is being written

  uint8_t armed = 0;      // UV_READABLE | UV_WRITABLE
  bool noted = false;     // in the loop's list of sessions that are read from together
  bool answered = false;  // in its list of sessions whose replies leave together
  bool touched = false;   // in its list of sessions to be flushed
  bool bulky = false;     // its last read took so much that it is read from by itself
  bool want_write = false;
  bool deaf = false;               // replies reach nobody any more; what the client had sent before is still executed
  bool dropped = false;            // it has exceeded a limit
  bool was_authenticated = false;  // now, or before a RESET
  bool needs_primary = false;      // it has published, or was refused because this node is not the primary
  bool has_published = false;      // to other nodes, so its scripts wait while those are behind
  bool stop_reading = false;
  bool closing = false;
  bool internal = false;  // the node itself, for probes and metrics

 private:
  // Returns false.
  bool DropForLackOfMemory();
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CLIENT_SESSION_H_
