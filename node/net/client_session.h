// The I/O half of a client session: descriptor, buffers, the order of replies, and what they wait for.
// One loop's thread; private to the loop.
#ifndef SKEIN_NODE_NET_CLIENT_SESSION_H_
#define SKEIN_NODE_NET_CLIENT_SESSION_H_

#include <uv.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "bus/tls/tls.h"
#include "node/api/loop.h"
#include "node/api/session.h"
#include "node/api/sync_wishes.h"
#include "node/dispatch/transaction.h"
#include "node/net/admission.h"
#include "node/net/client_memory.h"
#include "node/pubsub/registry.h"
#include "node/resp/resp.h"
#include "node/util/buffer.h"
#include "storage/base/types.h"

namespace skein::node {

class LoopImpl;

// One read: what a wake-up takes from the kernel at most, unless a large argument is on its way.
inline constexpr size_t kReadSize = 64 * 1024;
// What is read at most from one of several clients that are read from together. Who sends more at a time gains nothing
// by company.
inline constexpr size_t kSmallRead = 16 * 1024;
// A remainder up to this size is put in front of the next read's bytes; a larger one grows where it is.
inline constexpr size_t kSmallRemainder = 16 * 1024;

// A queue that gives its memory back only when asked: a vector with a moving head.
template <typename T>
class Fifo {
 public:
  bool empty() const { return head_ == items_.size(); }
  size_t size() const { return items_.size() - head_; }
  T& front() { return items_[head_]; }
  T& back() { return items_.back(); }
  T& operator[](size_t i) { return items_[head_ + i]; }
  template <typename... A>
  T& Push(A&&... a) {
    return items_.emplace_back(std::forward<A>(a)...);
  }
  void Pop() {
    if (++head_ == items_.size()) {
      items_.clear();
      head_ = 0;
    } else if (head_ >= 64 && head_ * 2 >= items_.size()) {
      items_.erase(items_.begin(), items_.begin() + head_);
      head_ = 0;
    }
  }
  void PopBack() {
    items_.pop_back();
    if (empty()) Clear();
  }
  void Clear() {
    items_.clear();
    head_ = 0;
  }
  void Release() {
    if (empty()) {
      Clear();
      items_.shrink_to_fit();
    }
  }
  size_t memory() const { return items_.capacity() * sizeof(T); }

 private:
  std::vector<T> items_;
  size_t head_ = 0;
};

// Replies that may not leave before their shard's commit point has passed `lsn`: bytes [begin, end) of the session's
// output stream.
struct Barrier {
  uint64_t begin, end;
  storage::Lsn lsn;
  uint32_t shard;
  uint32_t replies;
  uint64_t since;  // ReadCycles, about when the first of them was made
  bool write;      // they answer writes that need min-replicas-to-write replicas
};

// A reply that is owed by another loop, or replies made here that stand behind one.
struct Segment {
  bool ready = false;
  bool discard = false;  // CLIENT REPLY OFF or SKIP
  bool write = false;    // see ShardDone
  uint32_t shard = 0;
  storage::Lsn lsn = 0;
  Buffer bytes;
};

// A WAIT or WAITAOF that has not been answered.
struct PendingWait {
  WaitFor what;
  uint64_t ticket = 0;
  int64_t deadline_ms = 0;  // CLOCK_MONOTONIC; 0: none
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

class FlowChallenge;  // node/replication/flow_proof.h

// How a session stands to the replies that it holds back for their commit point.
enum class Gate : uint8_t {
  kNone,   // it holds none, or has not been asked
  kTurn,   // looked at once the logs have been written at the end of this turn
  kQueue,  // in the queue of the shard that its first one waits for
};

// Why a session does not go on with its commands.
enum class Park : uint8_t {
  kNo,
  kOrder,     // the next command depends on earlier ones that are on another loop
  kDeferred,  // a deferred reply is owed
  kCredit,    // too many hand-overs are outstanding
  kRoom,      // the log's buffer is full
  kPause,     // CLIENT PAUSE
  kOutput,    // the client does not read its replies; input is still buffered
  kTurn,      // it continues after other clients have had their turn
};

class ClientSession final : public Session {
 public:
  ClientSession(LoopImpl* loop, int fd, Admission admission);
  ~ClientSession() override;

  // Session
  ClientState& state() override;
  size_t query_buffer_used() const override { return query.size() - query_done; }
  size_t query_buffer_free() const override { return query.capacity() - query.size(); }
  size_t output_bytes() const override { return out.size() - sent + held_bytes; }
  size_t queued_memory() const override { return transaction != nullptr ? transaction->queued.bytes() : 0; }
  size_t memory_usage() const override;
  void Close(bool after_replies) override;

  // ---- For SessionLimits
  // The memory that depends on what the client has sent, without spare capacity.
  size_t buffered_bytes() const;
  // The reply to the current command will not be sent.
  bool muted() const { return deaf || st.reply_mode != ClientReplyMode::kOn; }
  void Drop();
  void ReleaseBuffers();

  // ---- Input
  // The first `n` bytes of the unexecuted part of `query` are no longer needed.
  void ConsumeQuery(size_t n);

  // ---- Output
  // Where the next reply made on this loop goes: the output, or a segment behind replies that are owed.
  Buffer* ReplyBuffer(bool own_segment);
  uint64_t NextSequence() const { return first_sequence + segments.size(); }
  // Moves replies that are no longer behind an owed one to the output.
  void Advance();
  // The last bytes of the output, from `begin` (an index into `out`) on, wait for (shard, lsn). `write`: see ShardDone.
  void AddBarrier(size_t begin, uint32_t shard, storage::Lsn lsn, bool write);
  // Bytes of `out` that may leave.
  size_t Sendable() const { return barriers_empty() ? out.size() : const_cast<ClientSession*>(this)->FrontBegin(); }
  bool barriers_empty() const { return barriers.empty(); }
  // It has appended a record that ends at `end`.
  void NoteWrite(uint32_t shard, storage::Lsn end);
  // Sends what may leave.
  void Send();
  // What may leave; for who sends it otherwise, and says to Sent how that went.
  std::string_view Outgoing();
  // Of `offered` bytes so many have been sent, or none, for a negative errno.
  void Sent(size_t offered, ssize_t result);
  // read(2) and send(2) through TLS, with errno as they set it.
  ssize_t ReadSecure(void* to, size_t length);
  ssize_t SendSecure(const void* from, size_t length);
  // Nothing is owed and nothing is left to send.
  bool Quiet() const { return out.size() == sent && segments.empty() && park != Park::kDeferred; }
  bool waits_long() const { return st.blocked || st.script_debug == ScriptDebug::kRunning; }
  void UpdatePoll();
  static void OnPoll(uv_poll_t* handle, int status, int ready);
  // What a TLS session's descriptor is watched for, if a plain one's would be for `events`. Input that has been read
  // ahead is remembered with the loop.
  uint8_t SecureEvents(uint8_t events);

  LoopImpl* const loop;
  int fd;
  std::unique_ptr<SecureChannel> tls;  // null: it does not speak TLS
  uint32_t position = 0;               // in the loop's list of sessions
  Admission admission;
  ClientMemory::Account memory;
  ClientState st;
  const CommandSpec* last_spec = nullptr;
  uv_poll_t poll;

  // input
  Buffer query;  // what could not be executed yet; a command starts at `query_done`
  size_t query_done = 0;
  std::unique_ptr<PartialCommand> partial;
  bool end_of_input = false;

  // output
  Buffer out;
  size_t sent = 0;            // of `out`
  uint64_t out_base = 0;      // position of out's first byte in the session's output stream
  size_t held_bytes = 0;      // in segments
  size_t counted_output = 0;  // what the loop's sum holds of this session
  Fifo<Segment> segments;
  uint64_t first_sequence = 0;  // of the front segment
  // Size of the large ones among the latest replies from other loops: so many may be outstanding as fit into a limit.
  size_t reply_hint = 128u << 10;
  Fifo<Barrier> barriers;
  Gate gate = Gate::kNone;
  // By shard, the end of the last record that it wrote; empty until it has written one.
  std::vector<storage::Lsn> wrote;
  std::unique_ptr<Transaction> transaction;  // null: it has neither said MULTI nor WATCH
  std::unique_ptr<Playlist> playlist;        // of an EXEC that has not been answered whole
  bool queuing() const { return transaction != nullptr && transaction->queuing; }
  std::unique_ptr<PendingWait> wait;         // null: it does not wait
  std::optional<uint16_t> blocked_slot;      // where a command of its waits for a value; nothing: none does
  bool wait_registered = false;              // in the queue of a shard, for this wait or one before
  std::shared_ptr<FlowChallenge> challenge;  // of a LOGSYNC that is to be proven next; else null
  std::unique_ptr<Subscriber> subscriber;    // null: it has never subscribed
  Buffer pushes;                             // what goes out behind the reply of the command that runs
  int64_t over_soft_limit_since = 0;         // CLOCK_MONOTONIC ms; 0: below

  Park park = Park::kNo;
  SyncWishes sync_wishes;
  uint64_t deferred_ticket = 0;
  uint8_t armed = 0;        // UV_READABLE | UV_WRITABLE
  uint32_t gathered = 0;    // of the loop's Gathering
  bool noted = false;       // in the loop's list of sessions that are read from together
  bool answered = false;    // in its list of sessions whose replies leave together
  bool bulky = false;       // its last read took so much that it is read from by itself
  bool introduced = false;  // to the monitors
  bool want_write = false;
  bool deaf = false;               // replies reach nobody any more; what the client had sent before is still executed
  bool dropped = false;            // it has exceeded a limit
  bool was_authenticated = false;  // now, or before a RESET
  bool stop_reading = false;
  bool closing = false;
  bool touched = false;  // in a list of sessions to be flushed

 private:
  // Gives up the memory of what has been sent.
  void TrimOutput();
  size_t FrontBegin() { return static_cast<size_t>(barriers.front().begin - out_base); }
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CLIENT_SESSION_H_
