// The inputs, events and effects of FlowMachine. FlowReceiver and the simulator drive it.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FLOW_MESSAGES_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FLOW_MESSAGES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "node/replication/recovery/discard_policy.h"
#include "node/replication/role/role_messages.h"
#include "node/replication/wire/flow_types.h"
#include "node/replication/wire/upstream.h"

namespace skein::node::flow {

using Lsn = uint64_t;

struct Settings {
  int64_t timeout_ms = 0;  // repl-timeout
  bool appendonly = false;
  bool sharded = false;  // the node may have several storage shards
};

// The state of the buffer that takes the input while no frame can be processed; see FlowSpool.
enum class Spool : uint8_t { kNone, kOpen, kFull, kClosed };

// Lets the state machine read the state of the node. Each method returns the value at the time of the call.
class View {
 public:
  virtual Settings settings() const = 0;
  virtual uint32_t shard_count() const = 0;

  // Returns nullopt while the storage shard has no log.
  virtual std::optional<Lsn> log_end() const = 0;
  // The position of the storage shard, whether or not it has a log.
  virtual Lsn data_end() const = 0;
  // Whether the storage shard has only a part of its data.
  virtual bool loading() const = 0;
  virtual bool switching_aof() const = 0;
  // Whether a truncation or a full synchronization must end before a flow may connect.
  virtual bool replacing_data() const = 0;
  // Whether the logs have all parts of the transactions that they share.
  virtual bool units_complete() const = 0;
  // Returns the position that may be acknowledged. It must be zero unless FlowMachine::Follows and units_complete hold.
  virtual AckPayload Position() const = 0;

  // Whether earlier output still waits for the socket.
  virtual bool sending() const = 0;
  virtual Spool spool() const = 0;
  // Returns how many bytes of an incomplete record have arrived.
  virtual size_t partial_bytes() const = 0;

  // These two describe the flow's own snapshot, and are called only while it has one.
  virtual bool snapshot_full() const = 0;
  virtual bool snapshot_ended() const = 0;
  // Whether the snapshots of all storage shards have been received, and are not installed yet.
  virtual bool snapshots_arrived() const = 0;
  // The start of the last record of this log that those snapshots wait for.
  virtual std::optional<Lsn> awaited_record() const = 0;
  // The Unix time at which the last full synchronization began.
  virtual int64_t sync_began_ms() const = 0;

 protected:
  ~View() = default;
};

// What the handshake asks for. The position of the log accompanies every kind but kPart.
struct Request {
  LogsyncRequestKind kind = LogsyncRequestKind::kWhole;
  uint32_t shards = 0;  // for kAsk, the primary's storage shard count
  uint64_t term = 0, copy = 0;
};

struct Shape {
  uint32_t shards = 0, databases = 0;
};

// An effect that the driver hands back as an event. The machine uses it when a decision depends on the outcome of the
// effects before it.
struct Then {
  enum class Stage : uint8_t {
    kDial,
    kCheckSilence,
    kCheckHeld,
    kScan,
    kEndTick,
    kResumeInput,
    kAcknowledge,
    kRejectHeld,
    kAdoptSnapshot,
    kResumeAfterSnapshot,
  };
  Stage stage;
  bool locked = false;  // the stage needs the storage shard's lock, and is skipped if the lock is busy
};

// ---- Events of the flow. Their views must stay valid until the effects have been carried out. An event with an
// `attempt` is ignored if the flow has disconnected since.

struct Begin {
  Upstream upstream;
};
struct End {};
// Occurs ten times a second.
struct Tick {};
// The dialer or the link to Redis has advanced.
struct StateChanged {
  FlowState state;
};
struct Failed {
  std::string_view why;
  bool not_ready = false;  // the obstacle will soon be gone, so the delay does not grow
};
// The primary is Redis or Valkey, so RedisLink takes the connection.
struct RedisFound {};
// The Redis or Valkey primary has sent data that this node can never apply.
struct RedisStopped {
  std::string_view why;
};
// See LogsyncAnswer. The driver holds the storage shard's lock.
struct Answered {
  LogsyncAnswerKind kind = LogsyncAnswerKind::kContinue;
  std::string_view run_id = {};
  Lsn common = 0;
  Shape shape = {};
  int64_t snapshot_ms = 0;
  // `relation` is unset if it can only be derived from the primary's history, which a kKnows answer provides.
  std::optional<Replacement> relation = {};
  bool has_keys = false, shard_has_slots = false;
  // No election vouches for this primary, so kParted may mean that it has lost records in a restart.
  bool vets_divergence = false;
  // The primary may have lost data without a restart, so an earlier verdict on its process no longer holds.
  bool guessed = false;
};
struct Opened {
  bool full_sync;
};
struct Rewound {
  bool done;
};
// See storage::LostRecords.
struct TailSaved {
  uint64_t attempt = 0;
  absl::Status status = {};
  uint64_t records = 0, bytes = 0, bytes_gone = 0;
  std::string_view path = {};
  bool never_acknowledged = false;  // see dropped_records.h
};
// Why a truncation or a snapshot could not begin.
struct Obstacle {
  absl::Status status = {};
  bool no_thread = false;
};
struct CutRefused {
  Obstacle obstacle;
};
struct CutEnded {
  uint64_t attempt;
  absl::Status status;
};
struct SnapshotBegun {
  Obstacle obstacle = {};
};
struct ShapePlanned {
  Shape shape;
  Staging staging;
};
struct ShapeFailed {
  std::string_view why;
};

// ---- Events of an open connection. They are ignored while there is none.

// Bytes have arrived.
struct Heard {};
struct SpoolFilled {};
// The next frame must wait for the lock, or for room in the log or the snapshot.
struct Blocked {};
struct RoomFound {};
// Whatever the flow waits for may have happened.
struct Progress {};
struct Resume {};
// A batch of frames has been processed, or more of the log is written or durable.
struct Advanced {};

// See FrameType.
struct RecordsFrame {
  Lsn lsn;
  std::string_view bytes;
};
struct HintsFrame {
  std::string_view bytes;
};
struct SnapshotFrame {
  std::string_view bytes;
};
struct SnapshotEndFrame {
  Lsn lsn;
};
struct AskFrame {
  AckPayload asked;
};
struct CommittedFrame {
  Lsn lsn;
};
struct ProbeFrame {
  uint64_t number;
};
// The frame is malformed, or only a replica may send it.
struct BadFrame {};

struct Applied {
  Lsn end = 0;
  bool holds = false;                      // the remaining records wait for other parts of a transaction
  std::optional<int64_t> written_ms = {};  // by the primary's clock, if the first record is a write
};
// A record cannot be applied. The driver holds the storage shard's lock.
struct Rejected {
  absl::Status status;
};
// See storage::UnitAssembler::Progress.
struct HeldPolled {
  std::optional<absl::Status> done = {};
  Lsn end = 0, awaited_end = 0;
  bool doubtful = false;

  bool operator==(const HeldPolled&) const = default;
};
// See FullSync::Transfer::outcome.
struct SnapshotPolled {
  std::optional<absl::Status> outcome;
};
// See UnitScan.
struct Scanned {
  Lsn last, end;
  uint64_t progress;
  bool more;
};

using StreamEvent = std::variant<Heard, SpoolFilled, Blocked, RoomFound, Progress, Resume, Advanced, RecordsFrame,
                                 HintsFrame, SnapshotFrame, SnapshotEndFrame, AskFrame, CommittedFrame, ProbeFrame,
                                 BadFrame, Applied, Rejected, HeldPolled, SnapshotPolled, Scanned>;
using Event =
    std::variant<StreamEvent, Then, Begin, End, Tick, StateChanged, Failed, RedisFound, RedisStopped, Answered, Opened,
                 Rewound, TailSaved, CutRefused, CutEnded, SnapshotBegun, ShapePlanned, ShapeFailed>;

// ---- Effects. The driver carries them out in order. Unless a comment says "later", the driver reports an effect's
// outcome, and carries out the resulting effects, before it starts the next effect.

// Connect, send FlowMachine::MakeRequest, and report Answered, RedisFound or Failed, usually later.
struct Dial {};
// Keep the connection that has been answered, and report Opened or Failed.
struct Open {
  bool full_sync;
};
// Drop the connection, with its buffers, snapshot and held records.
struct Close {
  bool redis;
};
struct Send {
  uint64_t probe;  // the probe to answer, or 0 if there is none
  std::optional<AckPayload> ack;
};
// Make the log durable up to here, and report Advanced later.
struct SyncLog {
  Lsn lsn;
};
enum class Io : uint8_t {
  kTickDial,
  kTickRedis,
  kRead,
  kProcess,  // process the buffered frames first, and then further input
  kWatch,    // whether the flow wants input may have changed
  kOpenSpool,
  kResumeLater,   // report Resume in the loop's next turn
  kAwaitDurable,  // in a governed shard, report Advanced later, when the log's present end can be confirmed
};

// Append and apply the whole records, and report Applied, Rejected or Failed.
struct TakeRecords {
  std::string_view bytes;
};
struct TakeHints {
  std::string_view bytes;
};
// Look through the buffered input for the record at `last`, and report Scanned or Failed.
struct Scan {
  Lsn last;
};
// See FullSync::NoteBuffered.
struct NoteBuffered {
  Lsn end;
  bool scanned = false;  // the dependencies that the scan has found apply
};
enum class Records : uint8_t {
  kCheckRoom,    // report RoomFound if the lock is free and the log has room
  kPollHeld,     // apply the transactions that are complete, for all flows, and report HeldPolled
  kEndScan,      // the input moves on, so forget the scan and its copy of the held records
  kMarkDamaged,  // only a full synchronization can mend the storage shard
};

// Remove the records from `lsn` on if they contain no data, and report Rewound.
struct Rewind {
  Lsn lsn;
};
// Copy the records from `lsn` on to a file, and report TailSaved later.
struct SaveTail {
  uint64_t attempt;
  Lsn lsn;
};
// Truncate the log and reload the storage shard. Report CutRefused, or CutEnded later.
struct Cut {
  uint64_t attempt;
  Lsn lsn;
};
// The stages that a truncation has passed.
enum class Truncation : uint8_t { kRewound, kDiverged, kTailSaved, kCut };

// Report Blocked if the snapshot can take no more.
struct FeedSnapshot {
  std::string_view bytes;
};
// Choose where snapshots of this shape would be staged, and report ShapePlanned.
struct PlanShape {
  Shape shape;
};
// Replace the data set with an empty one of this shape.
struct Reshape {
  Shape shape;
};
// Fetch the snapshots of all the primary's storage shards.
struct FetchShape {
  Shape shape;
  Staging staging;
};
enum class Snapshot : uint8_t {
  kBegin,      // report SnapshotBegun
  kFinish,     // the whole snapshot has arrived
  kPoll,       // report SnapshotPolled
  kRelease,    // the snapshot has been installed
  kTickShape,  // report ShapeFailed if a fetch has failed
};

// The remaining effects only inform the rest of the node.
using role::Note;
struct ShowState {
  FlowState state, previous;
  bool origin;  // includes Announce::kOrigin
};
struct ShowError {
  std::string text;
  bool permanent = false;
};
// Reports when the data was last known to be current. With -1, the time is taken from the data's origin.
struct ShowContact {
  int64_t ms;
};
struct ShowCommitted {
  std::optional<Lsn> lsn;  // none: the primary reports no commit point, so all records count
};
struct ShowLost {
  uint64_t records, bytes;
};
// See OriginBoard for these two.
struct ShowRefusing {
  bool refusing;
  int64_t snapshot_ms = 0;
};
struct ShowOutdated {
  Lsn shared;
};
enum class Announce : uint8_t {
  kPrimaryServes,
  kRunId,
  kStreaming,
  kOrigin,     // the data is the primary's
  kKeepFiles,  // see DiscardVerdict
  kStopped,
};

using ConnectionEffect = std::variant<Dial, Open, Close, Send, SyncLog, Io, Then>;
using RecordEffect = std::variant<TakeRecords, TakeHints, Scan, NoteBuffered, Records>;
using CutEffect = std::variant<Rewind, SaveTail, Cut, Truncation>;
using SnapshotEffect = std::variant<FeedSnapshot, PlanShape, Reshape, FetchShape, Snapshot>;
using Report = std::variant<Note, ShowState, ShowError, ShowContact, ShowCommitted, ShowLost, ShowRefusing,
                            ShowOutdated, Announce>;
using Effect = std::variant<ConnectionEffect, RecordEffect, CutEffect, SnapshotEffect, Report>;

// The inputs and outputs of one step.
struct Step {
  Step(int64_t now, const View* surroundings) : now_ms(now), view(surroundings) {}
  void Emit(Effect effect) { effects.push_back(std::move(effect)); }

  const int64_t now_ms;  // monotonic
  const View* const view;
  absl::InlinedVector<Effect, 4> effects;  // the steps that apply and acknowledge records do not allocate
};

}  // namespace skein::node::flow

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FLOW_MESSAGES_H_
