#include "node/replication/receive/flow_machine.h"

#include <variant>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"
#include "storage/base/backoff.h"

namespace skein::node::flow {
namespace {

using Retry = Failure::Retry;

constexpr storage::Backoff<int64_t> kRedialBackoffMs{100, 2000};
// How soon the flow returns to a primary that is running, but not ready yet.
constexpr int64_t kReadyPauseMs = 200;

std::string DescribeShape(Shape shape) {
  return absl::StrCat("its data set has ", shape.shards, " shards and ", shape.databases, " databases");
}

// An attempt can cost the primary a snapshot, so the flow backs off while it cannot start threads.
Failure FailureOf(const Obstacle& obstacle) {
  return {std::string(obstacle.status.message()), obstacle.no_thread ? Retry::kBackOff : Retry::kSoon};
}

}  // namespace

void FlowMachine::Handle(const Event& event, Step& step) {
  std::visit([&](const auto& e) { On(e, step); }, event);
  CheckInvariants();
}

void FlowMachine::CheckInvariants() const {
  CHECK_EQ(stream_.has_value(), phase_ == Phase::kStream);
  if (phase_ == Phase::kStream || phase_ == Phase::kCut || phase_ == Phase::kOtherShape) {
    CHECK(inquiry_shards_ == 0 && vetted_run_id_ == link_.run_id) << "only a vetted primary may change the data";
  }
  CHECK(phase_ != Phase::kCut || !link_.source || link_.source->may_truncate);
  CHECK(phase_ != Phase::kOtherShape || (link_.shard == 0 && !link_.fetches()));
  if (stream_) stream_->CheckInvariants();
}

void FlowMachine::On(const StreamEvent& event, Step& step) {
  if (!stream_) return;
  if (FlowStream::Result failure = stream_->Handle(event, step)) Fail(*std::move(failure), step);
}

void FlowMachine::On(const Then& event, Step& step) {
  switch (event.stage) {
    case Then::Stage::kDial:
      return TryDial(step);
    case Then::Stage::kCheckSilence:
      return CheckSilence(step);
    case Then::Stage::kEndTick:
      return EndTick(step);
    case Then::Stage::kAdoptSnapshot:
      return AdoptSnapshot(step);
    default:
      if (!stream_) return;
      if (FlowStream::Result failure = stream_->Continue(event.stage, step)) Fail(*std::move(failure), step);
  }
}

// ---- Connecting and disconnecting

void FlowMachine::On(const Begin& event, Step& step) {
  link_.upstream = event.upstream;
  pause_ms_ = dial_ms_ = 0;
  Disconnect(step);
  if (shown_ != FlowState::kConnect) Show(FlowState::kConnect, step);  // dialing may have to wait
  step.Emit(Then{Then::Stage::kDial});
}

void FlowMachine::On(const End&, Step& step) {
  Disconnect(step);
  step.Emit(ShowCommitted{0});
  Show(FlowState::kConnect, step);
}

void FlowMachine::TryDial(Step& step) {
  CHECK(phase_ == Phase::kPause);
  // A full synchronization could not begin while the AOF is being switched.
  if (step.view->switching_aof()) {
    dial_ms_ = step.now_ms + kReadyPauseMs;
    return;
  }
  if (step.view->replacing_data()) return;
  link_.heard_ms = step.now_ms;
  phase_ = Phase::kDial;
  step.Emit(Dial{});
}

void FlowMachine::Redial(Step& step) {
  Disconnect(step);
  step.Emit(Then{Then::Stage::kDial});
}

void FlowMachine::Disconnect(Step& step) {
  ++attempt_;
  step.Emit(Close{phase_ == Phase::kRedis});
  stream_.reset();
  offered_end_.reset();
  just_inquired_ = false;
  phase_ = Phase::kPause;
}

void FlowMachine::On(const Failed& event, Step& step) {
  Fail({std::string(event.why), event.not_ready ? Retry::kSoon : Retry::kBackOff}, step);
}

void FlowMachine::Fail(Failure failure, Step& step) {
  step.Emit(ShowError{std::move(failure.why)});
  Disconnect(step);
  Show(FlowState::kConnect, step);
  needs_snapshot_ |= failure.retry == Retry::kFullSync;
  pause_ms_ = failure.retry == Retry::kSoon ? kReadyPauseMs : kRedialBackoffMs.Next(pause_ms_);
  dial_ms_ = failure.retry == Retry::kNever ? INT64_MAX : step.now_ms + pause_ms_;
}

void FlowMachine::On(const StateChanged& event, Step& step) { Show(event.state, step); }

void FlowMachine::Show(FlowState state, Step& step) {
  if (state == FlowState::kConnected) pause_ms_ = 0;
  const FlowState previous = std::exchange(shown_, state);
  step.Emit(ShowState{state, previous, HasPrimarysData(*step.view)});
}

bool FlowMachine::HasPrimarysData(const View& view) const {
  return !link_.fetches() && shown_ == FlowState::kConnected && Follows(view);
}

void FlowMachine::On(const RedisFound&, Step& step) {
  Disconnect(step);
  phase_ = Phase::kRedis;
  step.Emit(ShowCommitted{std::nullopt});
}

void FlowMachine::On(const RedisStopped& event, Step& step) {
  step.Emit(
      ShowError{"replication has stopped: " + std::string(event.why) + "; remove the cause, then run REPLICAOF again",
                /*permanent=*/true});
  Disconnect(step);
  phase_ = Phase::kStopped;
  step.Emit(Announce::kStopped);
  step.Emit(ShowContact{-1});  // the node is not ready
  Show(FlowState::kConnect, step);
}

// ---- Time

void FlowMachine::On(const Tick&, Step& step) {
  tick_ms_ = step.now_ms;
  switch (phase_) {
    case Phase::kPause:
      if (step.now_ms >= dial_ms_) TryDial(step);
      return;
    case Phase::kDial:
      step.Emit(Io::kTickDial);
      return step.Emit(Then{Then::Stage::kCheckSilence});
    case Phase::kStream:
      // If this process has been suspended, what the primary sent meanwhile has not been read yet.
      if (Silent(step)) step.Emit(Io::kRead);
      return step.Emit(Then{Then::Stage::kCheckSilence});
    case Phase::kRedis:
      return step.Emit(Io::kTickRedis);
    case Phase::kOtherShape:
      return step.Emit(Snapshot::kTickShape);
    case Phase::kCut:
    case Phase::kStopped:
      return;
  }
}

bool FlowMachine::Silent(const Step& step) const {
  return tick_ms_ - link_.heard_ms > step.view->settings().timeout_ms && (!stream_ || stream_->ExpectsInput(step));
}

void FlowMachine::CheckSilence(Step& step) {
  if (phase_ == Phase::kPause) return;
  if (Silent(step)) return Fail({"nothing was received for repl-timeout"}, step);
  if (!stream_) return;
  if (stream_->waits()) On(StreamEvent(Progress{}), step);
  step.Emit(Then{Then::Stage::kCheckHeld});
  step.Emit(Then{Then::Stage::kScan});
  step.Emit(Then{Then::Stage::kEndTick});
}

void FlowMachine::EndTick(Step& step) {
  if (!stream_) return;
  if (!stream_->in_snapshot() && !stream_->Follows(*step.view)) return Fail({kOwnLogSwitched}, step);
  if (HasPrimarysData(*step.view)) step.Emit(Announce::kOrigin);
  stream_->AcknowledgePeriodically(tick_ms_, step);
}

// ---- The handshake

Request FlowMachine::MakeRequest(const View& view) {
  CHECK(phase_ == Phase::kDial);
  if (inquiry_shards_ != 0) return {.kind = LogsyncRequestKind::kAsk, .shards = inquiry_shards_};
  const std::optional<Lsn> end = view.log_end();
  const bool whole = end && !view.loading() && !needs_snapshot_;
  if (whole) offered_end_ = end;
  return {.kind = whole ? LogsyncRequestKind::kWhole : LogsyncRequestKind::kPart,
          .term = link_.upstream.term,
          .copy = link_.upstream.copy};
}

void FlowMachine::On(const Answered& event, Step& step) {
  using Kind = LogsyncAnswerKind;
  CHECK(phase_ == Phase::kDial);
  link_.heard_ms = step.now_ms;
  if (inquiry_shards_ != 0) return OnInquiryAnswered(event, step);
  if (event.kind == Kind::kKnows) return Fail({"unexpected reply to LOGSYNC"}, step);
  if (!link_.fetches()) step.Emit(Announce::kPrimaryServes);
  const bool continues = event.kind == Kind::kContinue, related = continues || event.kind == Kind::kParted;
  const bool trusted = continues || (related && !event.vets_divergence);
  if (!(trusted ? Vet(Replacement::kSameData, event, step) : MayReplace(event, step))) return;
  // Unless the log continues, the data's age is that of its origin.
  step.Emit(ShowContact{continues ? step.now_ms : -1});
  if (!continues && !link_.fetches()) step.Emit(ShowOutdated{related ? event.common : step.view->data_end()});
  link_.run_id = event.run_id;
  step.Emit(ShowCommitted{0});
  step.Emit(Announce::kRunId);
  if (event.kind == Kind::kParted) return OnDiverged(event.common, step);
  if (event.kind == Kind::kShape) return OnOtherShape(event.shape, step);
  step.Emit(Open{.full_sync = !continues});
}

void FlowMachine::On(const Opened& event, Step& step) {
  CHECK(phase_ == Phase::kDial);
  if (event.full_sync) {
    step.Emit(Announce::kStreaming);
    step.Emit(link_.Say(Note::Level::kInfo, "full synchronization with " + link_.address()));
    return step.Emit(Snapshot::kBegin);
  }
  if (!offered_end_ || step.view->log_end() != offered_end_) return Fail({kOwnLogSwitched}, step);
  phase_ = Phase::kStream;
  stream_.emplace(&link_, offered_end_, step.now_ms);
  step.Emit(Announce::kStreaming);
  step.Emit(link_.Say(Note::Level::kInfo, absl::StrCat("following ", link_.address(), " from LSN ", *offered_end_)));
  Show(FlowState::kConnected, step);
  step.Emit(Io::kWatch);
  step.Emit(Io::kResumeLater);
}

// ---- Whether the primary's data may replace this storage shard's

bool FlowMachine::MayReplace(const Answered& answer, Step& step) {
  if (vetted_run_id_ == answer.run_id && (!answer.guessed || just_inquired_)) return true;
  if (answer.relation) return Vet(*answer.relation, answer, step);
  inquiry_shards_ = answer.kind == LogsyncAnswerKind::kShape ? answer.shape.shards : step.view->shard_count();
  Redial(step);
  return false;
}

void FlowMachine::OnInquiryAnswered(const Answered& answer, Step& step) {
  if (answer.kind != LogsyncAnswerKind::kKnows) {
    inquiry_shards_ = 0;
    return Fail({"it has changed its number of storage shards"}, step);
  }
  // After a refusal, further attempts only repeat the inquiry, so that the primary does not start a snapshot each time.
  if (!Vet(answer.relation.value_or(Replacement::kLastCopy), answer, step)) return;
  inquiry_shards_ = 0;
  Redial(step);
  just_inquired_ = true;
}

bool FlowMachine::Vet(Replacement relation, const Answered& answer, Step& step) {
  const DiscardVerdict verdict = JudgeFullSync({relation, answer.has_keys, answer.shard_has_slots});
  if (verdict.keep_files) step.Emit(Announce::kKeepFiles);
  if (!verdict.allowed()) {
    step.Emit(ShowRefusing{!link_.fetches(), answer.snapshot_ms});
    Fail({std::string(verdict.refusal)}, step);
    return false;
  }
  step.Emit(ShowRefusing{false});
  if (relation != Replacement::kSameData && !link_.fetches()) step.Emit(ShowOutdated{0});
  vetted_run_id_ = answer.run_id;
  return true;
}

// ---- Truncation: the divergent records are saved, and then removed

void FlowMachine::OnDiverged(Lsn common, Step& step) {
  Disconnect(step);
  const std::optional<Lsn> end = step.view->log_end();
  if (!end) return Fail({"appendonly was switched off during the handshake"}, step);
  cut_ = {.common = common, .end = *end, .catching_up = link_.source && !link_.source->may_truncate};
  const DiscardVerdict verdict = JudgeTruncation(cut_);
  if (!verdict.allowed()) return Fail({std::string(verdict.refusal)}, step);
  step.Emit(Rewind{common});
}

void FlowMachine::On(const Rewound& event, Step& step) {
  if (event.done) {
    step.Emit(link_.Say(Note::Level::kInfo, absl::StrCat("truncating the log to LSN ", cut_.common,
                                                         "; the removed records contain no data")));
    step.Emit(Truncation::kRewound);
    return step.Emit(Then{Then::Stage::kDial});
  }
  step.Emit(link_.Say(Note::Level::kWarning,
                      absl::StrCat(link_.address(), " has different records from LSN ", cut_.common, " on; the ",
                                   cut_.end - cut_.common, " divergent bytes of the local log are removed")));
  step.Emit(Truncation::kDiverged);
  phase_ = Phase::kCut;
  Show(FlowState::kSync, step);
  step.Emit(SaveTail{attempt_, cut_.common});
}

void FlowMachine::On(const TailSaved& event, Step& step) {
  if (event.attempt != attempt_ || phase_ != Phase::kCut) return;
  if (!event.status.ok()) {
    return Fail({absl::StrCat("cannot save the divergent records: ", event.status.message())}, step);
  }
  if (event.records == 0 && event.bytes_gone == 0) {
    step.Emit(link_.Say(Note::Level::kInfo, absl::StrCat("no data is among these ", event.bytes, " bytes")));
  } else if (event.never_acknowledged) {
    step.Emit(link_.Say(Note::Level::kInfo, "these records were never acknowledged, so no write is lost"));
  } else {
    const std::string where =
        event.path.empty() ? "(no file holds them any more)" : "and kept in " + std::string(event.path);
    step.Emit(ShowLost{event.records, event.bytes});
    step.Emit(link_.Say(Note::Level::kWarning,
                        absl::StrCat(event.records, " records, ", event.bytes, " bytes, are lost ", where)));
  }
  cut_.unsaved_records = event.bytes_gone != 0 && step.view->settings().appendonly;
  step.Emit(Truncation::kTailSaved);
  step.Emit(Cut{attempt_, cut_.common});
}

void FlowMachine::On(const CutRefused& event, Step& step) {
  const absl::Status& status = event.obstacle.status;
  if (event.obstacle.no_thread || absl::IsUnavailable(status)) return Fail(FailureOf(event.obstacle), step);
  step.Emit(link_.Say(Note::Level::kInfo,
                      absl::StrCat("the log cannot be truncated at LSN ", cut_.common, ": ", status.message())));
  cut_.end = step.view->data_end();
  if (JudgeTruncation(cut_).keep_files) step.Emit(Announce::kKeepFiles);
  Fail({"the logs have diverged; a full synchronization follows", Retry::kFullSync}, step);
}

void FlowMachine::On(const CutEnded& event, Step& step) {
  if (event.attempt != attempt_ || phase_ != Phase::kCut) return;
  if (!event.status.ok()) return Fail({absl::StrCat("the log could not be truncated: ", event.status.message())}, step);
  step.Emit(link_.Say(Note::Level::kInfo, absl::StrCat("the log has been truncated at LSN ", cut_.common)));
  step.Emit(Truncation::kCut);
  phase_ = Phase::kPause;
  step.Emit(Then{Then::Stage::kDial});
}

// ---- Full synchronization

void FlowMachine::On(const SnapshotBegun& event, Step& step) {
  CHECK(phase_ == Phase::kDial);
  if (!event.obstacle.status.ok()) return Fail(FailureOf(event.obstacle), step);
  phase_ = Phase::kStream;
  stream_.emplace(&link_, std::nullopt, link_.heard_ms);
  Show(FlowState::kSync, step);
  step.Emit(Io::kWatch);
  step.Emit(Io::kResumeLater);
}

void FlowMachine::AdoptSnapshot(Step& step) {
  if (!stream_) return;
  CHECK(stream_->in_snapshot());
  step.Emit(Snapshot::kRelease);
  step.Emit(Records::kEndScan);
  needs_snapshot_ = false;
  const std::optional<Lsn> end = step.view->log_end();
  if (!end) return Fail({"appendonly was switched off during the full synchronization"}, step);
  stream_->AdoptLog(*end);
  link_.changed_ms = step.view->sync_began_ms();
  step.Emit(ShowContact{link_.heard_ms});
  Show(FlowState::kConnected, step);
}

void FlowMachine::OnOtherShape(Shape shape, Step& step) {
  if (!step.view->settings().sharded && shape.shards != 1) {
    return Fail(
        {absl::StrCat("its data set has ", shape.shards, " shards; with cluster-enabled no there is exactly one")},
        step);
  }
  if (link_.fetches()) return Fail({DescribeShape(shape)}, step);
  Fail({DescribeShape(shape) + ", which this node adopts"}, step);
  if (link_.shard == 0) step.Emit(PlanShape{shape});  // one flow acts for the node
}

void FlowMachine::On(const ShapePlanned& event, Step& step) {
  if (event.staging == Staging::kFlushFirst) return step.Emit(Reshape{event.shape});
  step.Emit(
      Note{Note::Level::kInfo, "full synchronization with " + link_.address() + ": " + DescribeShape(event.shape)});
  phase_ = Phase::kOtherShape;
  Show(FlowState::kSync, step);
  step.Emit(FetchShape{event.shape, event.staging});
}

void FlowMachine::On(const ShapeFailed& event, Step& step) { Fail({kSyncFailed + std::string(event.why)}, step); }

}  // namespace skein::node::flow
