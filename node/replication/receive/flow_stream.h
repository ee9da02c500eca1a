// The part of FlowMachine that lasts for one accepted connection. It checks frames, tracks the snapshot and held
// transactions, and decides when waiting has taken too long. No I/O, threads or clocks.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FLOW_STREAM_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FLOW_STREAM_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/replication/receive/ack_schedule.h"
#include "node/replication/receive/flow_messages.h"

namespace skein::node::flow {

inline constexpr char kOwnLogSwitched[] = "the local log has changed; reconnecting";
inline constexpr char kSyncFailed[] = "the full synchronization has failed: ";

// What a flow knows across its connections.
struct Link {
  uint32_t shard = 0;
  std::optional<role::Source> source = {};  // set if it fetches from a node that is not its primary
  Upstream upstream = {};
  std::string run_id = {};  // the run ID of the process that answered last
  int64_t heard_ms = 0;
  int64_t changed_ms = 0;  // see DataOrigin

  bool fetches() const { return source.has_value(); }
  std::string address() const { return upstream.address(); }
  // A log message about this storage shard.
  Note Say(Note::Level level, const std::string& text) const;
};

// Why a connection is given up, and what the next attempt does.
struct Failure {
  enum class Retry : uint8_t {
    kBackOff,
    kSoon,
    kFullSync,  // backs off, and then asks for a snapshot
    kNever,
  };
  std::string why;
  Retry retry = Retry::kBackOff;
};

class FlowStream {
 public:
  // nullopt means that the connection stays open.
  using Result = std::optional<Failure>;

  // Records are expected from `end` on. If `end` is unset, a snapshot comes first. `link` must outlive this.
  FlowStream(Link* link, std::optional<Lsn> end, int64_t now_ms);

  [[nodiscard]] Result Handle(const StreamEvent& event, Step& step);
  [[nodiscard]] Result Continue(Then::Stage stage, Step& step);
  // The snapshot has been installed, and the new log ends at `end`.
  void AdoptLog(Lsn end);
  void AcknowledgePeriodically(int64_t tick_ms, Step& step);

  // Whether the log still ends where this flow has brought it. The AOF may have been switched on or off since.
  bool Follows(const View& view) const;
  // Whether silence would be the primary's fault, and a reason to disconnect.
  bool ExpectsInput(const Step& step) const;
  bool waits() const { return waits_; }
  bool in_snapshot() const { return in_snapshot_; }
  Lsn end() const { return end_; }
  void CheckInvariants() const;

 private:
  Result On(Heard event, Step& step);
  Result On(SpoolFilled event, Step& step);
  Result On(Blocked event, Step& step);
  Result On(RoomFound event, Step& step);
  Result On(Progress event, Step& step);
  Result On(Resume event, Step& step);
  Result On(Advanced event, Step& step);
  Result On(const RecordsFrame& frame, Step& step);
  Result On(const HintsFrame& frame, Step& step);
  Result On(const SnapshotFrame& frame, Step& step);
  Result On(const SnapshotEndFrame& frame, Step& step);
  Result On(const AskFrame& frame, Step& step);
  Result On(const CommittedFrame& frame, Step& step);
  Result On(const ProbeFrame& frame, Step& step);
  Result On(const BadFrame& frame, Step& step);
  Result On(const Applied& event, Step& step);
  Result On(const Rejected& event, Step& step);
  Result On(const HeldPolled& event, Step& step);
  Result On(const SnapshotPolled& event, Step& step);
  Result On(const Scanned& event, Step& step);

  Result CheckHeld(Step& step);
  // Looks for the records that staged snapshots wait for.
  Result ScanAhead(Step& step);
  // Called when the awaited records are not in the received input. `progress` grows with every byte of a record.
  Result OnAwaitedRecordMissing(uint64_t progress, Step& step);
  // Whether installed snapshots need records that this flow has buffered. If so, the flow must outlive its connection.
  bool CompletesSnapshots(const Step& step) const;

  Link& link_;
  AckSchedule acks_;
  bool in_snapshot_;  // true until the snapshot is installed
  Lsn end_;           // the end of the log; 0 during a snapshot
  // True while the flow waits for room, the lock, the snapshot or other flows. No frame is processed meanwhile.
  bool waits_ = false;
  std::optional<HeldPolled> held_;  // while records wait for other parts of a transaction
  int64_t held_ms_ = 0;             // when `held_` last changed
  bool scanning_ = false;
  Lsn scanned_ = 0;                        // the furthest end of a scan
  std::optional<uint64_t> scan_progress_;  // while snapshots wait for this flow
  int64_t scan_progress_ms_ = 0;           // when `scan_progress_` last changed
};

}  // namespace skein::node::flow

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FLOW_STREAM_H_
