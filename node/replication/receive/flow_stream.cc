#include "node/replication/receive/flow_stream.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"

namespace skein::node::flow {
namespace {

constexpr char kSourceChanged[] = "its log has changed since it was compared";

}  // namespace

Note Link::Say(Note::Level level, const std::string& text) const {
  return {level, absl::StrCat("shard ", shard, ": ", text)};
}

FlowStream::FlowStream(Link* link, std::optional<Lsn> end, int64_t now_ms)
    : link_(*link), acks_(link->upstream.term != 0, now_ms), in_snapshot_(!end), end_(end.value_or(0)) {}

FlowStream::Result FlowStream::Handle(const StreamEvent& event, Step& step) {
  return std::visit([&](const auto& e) { return On(e, step); }, event);
}

FlowStream::Result FlowStream::Continue(Then::Stage stage, Step& step) {
  switch (stage) {
    case Then::Stage::kCheckHeld:
      return CheckHeld(step);
    case Then::Stage::kScan:
      return ScanAhead(step);
    case Then::Stage::kAcknowledge:
      return On(Advanced{}, step);
    case Then::Stage::kRejectHeld:
      return held_ && held_->done ? On(Rejected{*held_->done}, step) : Result();
    case Then::Stage::kResumeAfterSnapshot:
      return in_snapshot_ ? Result() : On(Resume{}, step);
    case Then::Stage::kResumeInput:
      if (held_) return On(Progress{}, step);
      if (!waits_) step.Emit(Io::kProcess);
      return {};
    default:
      LOG(FATAL) << "stage " << static_cast<int>(stage) << " belongs to FlowMachine";
  }
}

void FlowStream::CheckInvariants() const {
  CHECK(!held_ || waits_) << "later records must not overtake held ones";
  CHECK(!in_snapshot_ || (!held_ && end_ == 0)) << "no record is taken before the snapshot is installed";
  CHECK(!in_snapshot_ || acks_.acked() == AckPayload()) << "a log that is being replaced must not be acknowledged";
  CHECK(!scanning_ || in_snapshot_ || held_) << "a scan is valid only while no record is taken";
}

bool FlowStream::Follows(const View& view) const {
  if (in_snapshot_) return false;
  const std::optional<Lsn> log_end = view.log_end();
  // Any flow may append the held records.
  return log_end && (held_ || *log_end == end_);
}

// ---- Input, waiting and acknowledgements

FlowStream::Result FlowStream::On(Heard, Step& step) {
  link_.heard_ms = step.now_ms;
  // A snapshot on its way does not make the old data any younger.
  if (!in_snapshot_) step.Emit(ShowContact{step.now_ms});
  return {};
}

bool FlowStream::ExpectsInput(const Step& step) const {
  const Spool spool = step.view->spool();
  const bool listening = spool == Spool::kNone ? !waits_ : spool == Spool::kOpen && !step.view->snapshots_arrived();
  return listening && !CompletesSnapshots(step);
}

FlowStream::Result FlowStream::On(Blocked, Step&) {
  waits_ = true;
  return {};
}

FlowStream::Result FlowStream::On(Progress, Step& step) {
  if (in_snapshot_) {
    step.Emit(Snapshot::kPoll);
  } else if (waits_) {
    step.Emit(held_ ? Records::kPollHeld : Records::kCheckRoom);
  }
  return {};
}

FlowStream::Result FlowStream::On(RoomFound, Step& step) {
  waits_ = false;
  return On(Resume{}, step);
}

FlowStream::Result FlowStream::On(Resume, Step& step) {
  if (scanning_) step.Emit(Then{Then::Stage::kScan});
  step.Emit(Then{Then::Stage::kResumeInput});
  return {};
}

FlowStream::Result FlowStream::On(Advanced, Step& step) {
  acks_.Acknowledge(/*overdue=*/false, step);
  return {};
}

void FlowStream::AcknowledgePeriodically(int64_t tick_ms, Step& step) {
  const bool news = !in_snapshot_ && acks_.acked() != step.view->Position();
  acks_.Acknowledge(acks_.Overdue(tick_ms, news), step);
}

// ---- Frames

FlowStream::Result FlowStream::On(const BadFrame&, Step&) { return Failure{"unexpected frame from the primary"}; }

FlowStream::Result FlowStream::On(const RecordsFrame& frame, Step& step) {
  CHECK(!waits_) << "a waiting flow takes no records";
  if (in_snapshot_) return On(BadFrame{}, step);
  std::string_view bytes = frame.bytes;
  if (link_.source) {
    bytes = bytes.substr(0, link_.source->end - std::min(link_.source->end, frame.lsn));
    if (bytes.empty()) return {};
  }
  if (!Follows(*step.view)) return Failure{kOwnLogSwitched};
  const Lsn expected = end_ + step.view->partial_bytes();
  if (frame.lsn != expected) return Failure{absl::StrCat("records from LSN ", frame.lsn, ", and not from ", expected)};
  step.Emit(TakeRecords{bytes});
  return {};
}

FlowStream::Result FlowStream::On(const HintsFrame& frame, Step& step) {
  if (in_snapshot_) return On(BadFrame{}, step);
  step.Emit(TakeHints{frame.bytes});
  return {};
}

FlowStream::Result FlowStream::On(const AskFrame& frame, Step& step) {
  acks_.OnAsk(frame.asked);
  if (frame.asked.durable != 0) step.Emit(SyncLog{frame.asked.durable});
  return {};
}

FlowStream::Result FlowStream::On(const CommittedFrame& frame, Step& step) {
  if (in_snapshot_) return On(BadFrame{}, step);
  step.Emit(ShowCommitted{frame.lsn});
  return {};
}

FlowStream::Result FlowStream::On(const ProbeFrame& frame, Step& step) {
  if (link_.upstream.term == 0) return On(BadFrame{}, step);
  acks_.OnProbe(frame.number);
  return {};
}

// ---- Records and held transactions

FlowStream::Result FlowStream::On(const Applied& event, Step& step) {
  CHECK_GE(event.end, end_);
  end_ = event.end;
  link_.changed_ms = event.written_ms.value_or(link_.changed_ms);
  if (!event.holds) return {};
  held_ = HeldPolled();
  held_ms_ = step.now_ms;
  waits_ = true;
  step.Emit(Io::kResumeLater);
  return {};
}

FlowStream::Result FlowStream::On(const Rejected& event, Step& step) {
  const std::string why(event.status.message());
  step.Emit(link_.Say(Note::Level::kError, "a record of " + link_.address() + " cannot be applied: " + why));
  if (absl::IsDataLoss(event.status)) step.Emit(Records::kMarkDamaged);
  return Failure{why};
}

FlowStream::Result FlowStream::On(const HeldPolled& event, Step& step) {
  if (held_ != event) held_ms_ = step.now_ms;
  held_ = event;
  end_ = event.end;
  if (!event.done) {
    // In the other order, a sync that ends between the two would be neither acknowledged nor awaited.
    step.Emit(Io::kAwaitDurable);
    step.Emit(Then{Then::Stage::kAcknowledge});
  } else if (!event.done->ok()) {
    step.Emit(Then{Then::Stage::kRejectHeld, /*locked=*/true});
  } else {
    held_.reset();
    scanning_ = false;
    step.Emit(Records::kEndScan);
    step.Emit(Records::kCheckRoom);
  }
  return {};
}

FlowStream::Result FlowStream::CheckHeld(Step& step) {
  constexpr int64_t kSpoolAfterMs = 100, kClosedTimeoutMs = 1000;
  if (!held_) return {};
  const int64_t stalled_ms = step.now_ms - held_ms_;
  const Spool spool = step.view->spool();
  if (spool == Spool::kNone) {
    if (stalled_ms < kSpoolAfterMs) return {};
    // Reading on keeps the primary below its output limit, and shows whether it is still there.
    link_.heard_ms = step.now_ms;
    step.Emit(Io::kOpenSpool);
    step.Emit(Io::kWatch);
    return {};
  }
  if (step.view->snapshots_arrived()) {
    held_ms_ = step.now_ms;
    return {};
  }
  if (spool == Spool::kClosed && stalled_ms > kClosedTimeoutMs && !CompletesSnapshots(step)) {
    return Failure{"the connection was lost before all parts of a transaction had arrived"};
  }
  // If the other flow were merely stalled, it would have timed out by now.
  if (held_->doubtful && !link_.fetches() && stalled_ms > 2 * step.view->settings().timeout_ms) {
    return Failure{"the primary has only part of a transaction; a full synchronization follows",
                   Failure::Retry::kFullSync};
  }
  return {};
}

// ---- Snapshots

FlowStream::Result FlowStream::On(const SnapshotFrame& frame, Step& step) {
  if (!in_snapshot_) return On(BadFrame{}, step);
  step.Emit(FeedSnapshot{frame.bytes});
  return {};
}

FlowStream::Result FlowStream::On(const SnapshotEndFrame& frame, Step& step) {
  if (!in_snapshot_) return On(BadFrame{}, step);
  // The role machine starts another flow once it has compared the logs again.
  if (link_.source && frame.lsn > link_.source->end) return Failure{kSourceChanged, Failure::Retry::kNever};
  waits_ = true;
  step.Emit(Io::kOpenSpool);
  step.Emit(Snapshot::kFinish);
  return {};
}

FlowStream::Result FlowStream::On(SpoolFilled, Step& step) {
  const View& view = *step.view;
  if (view.spool() == Spool::kClosed && in_snapshot_ && !view.snapshots_arrived() && !view.snapshot_ended()) {
    return Failure{"the connection was lost before the snapshots of all storage shards had arrived"};
  }
  step.Emit(Io::kWatch);
  return {};
}

FlowStream::Result FlowStream::On(const SnapshotPolled& event, Step& step) {
  if (!event.outcome) {
    if (step.view->spool() != Spool::kNone || !waits_ || step.view->snapshot_full()) return {};
    return On(RoomFound{}, step);
  }
  if (!event.outcome->ok()) return Failure{absl::StrCat(kSyncFailed, event.outcome->message())};
  // If the lock is taken, the next tick tries again.
  step.Emit(Then{Then::Stage::kAdoptSnapshot, /*locked=*/true});
  step.Emit(Then{Then::Stage::kResumeAfterSnapshot});
  return {};
}

void FlowStream::AdoptLog(Lsn end) {
  in_snapshot_ = waits_ = scanning_ = false;
  end_ = end;
}

// ---- Transactions of which a snapshot has one part, and this flow brings another

FlowStream::Result FlowStream::ScanAhead(Step& step) {
  const std::optional<Lsn> last = step.view->awaited_record();
  if (!last) {
    scan_progress_.reset();
  } else if (link_.source && *last >= link_.source->end) {
    return Failure{kSourceChanged};
  } else if (!in_snapshot_ && end_ > *last) {
    step.Emit(NoteBuffered{end_});
  } else if (!in_snapshot_ && !held_) {
    // Such a flow applies records as they arrive.
    return OnAwaitedRecordMissing(end_ + step.view->partial_bytes(), step);
  } else {
    scanning_ = true;
    step.Emit(Scan{*last});
  }
  return {};
}

FlowStream::Result FlowStream::On(const Scanned& event, Step& step) {
  if (event.more) {
    step.Emit(Io::kResumeLater);
    return {};
  }
  scanned_ = std::max(scanned_, event.end);
  step.Emit(NoteBuffered{event.end, /*scanned=*/true});
  return event.end <= event.last ? OnAwaitedRecordMissing(event.progress, step) : Result();
}

FlowStream::Result FlowStream::OnAwaitedRecordMissing(uint64_t progress, Step& step) {
  const int64_t now = step.now_ms, timeout = step.view->settings().timeout_ms;
  if (std::exchange(scan_progress_, progress) != progress) scan_progress_ms_ = now;
  const bool closed = step.view->spool() == Spool::kClosed, full = step.view->spool() == Spool::kFull;
  // A primary that sends only pings for so long has lost the record.
  const bool absent = now - scan_progress_ms_ > 2 * timeout;
  if (closed || (!full && now - link_.heard_ms > timeout) || (absent && link_.fetches())) {
    return Failure{"the rest of a transaction in the snapshots has not arrived"};
  }
  if (!full && !absent) return {};
  step.Emit(link_.Say(Note::Level::kWarning,
                      absl::StrCat("the snapshots no longer wait for the rest of their transactions, which ",
                                   full ? "cannot be buffered" : "the primary does not send")));
  step.Emit(NoteBuffered{std::numeric_limits<Lsn>::max()});
  return {};
}

bool FlowStream::CompletesSnapshots(const Step& step) const {
  const bool stalled = held_ && step.now_ms - held_ms_ > step.view->settings().timeout_ms;
  return end_ < scanned_ && !stalled && !step.view->units_complete();
}

}  // namespace skein::node::flow
