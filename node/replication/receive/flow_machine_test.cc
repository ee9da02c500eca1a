#include "node/replication/receive/flow_machine.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <type_traits>
#include <vector>

namespace skein::node::flow {
namespace {

// Records the effects of each event. It carries out only Then and those that open and close the spool.
class FlowRig final : public View {
 public:
  using Kind = LogsyncAnswerKind;
  static constexpr int64_t kTimeoutMs = 5000;

  explicit FlowRig(uint64_t term = 0, std::optional<role::Source> source = {}) : machine(0, std::move(source)) {
    On(Begin{{.host = "primary", .port = 1, .id = "id", .term = term}});
  }
  static FlowRig Fetching(Lsn end, bool may_truncate = false) {
    return FlowRig(0, role::Source{{}, may_truncate, false, end});
  }

  FlowRig& On(const Event& event) {
    effects_.clear();
    Run(event);
    return *this;
  }
  FlowRig& Pass(int64_t ms) {
    now_ms_ += ms;
    return On(Tick{});
  }
  // Ticks until the flow dials, and returns how long that took.
  int64_t Pause() {
    const int64_t start = now_ms_;
    while (now_ms_ - start < 60000 && machine.phase() != Phase::kDial) Pass(100);
    return now_ms_ - start;
  }
  FlowRig& Answer(Kind kind, std::optional<Replacement> relation = Replacement::kSameData, const char* run_id = "run") {
    request = machine.MakeRequest(*this);
    return On(Answered{kind, run_id, /*common=*/60, {4, 16}, 0, relation, true, true});
  }
  FlowRig& Continue() { return Answer(Kind::kContinue).On(Opened{false}); }
  FlowRig& Synchronize() { return Answer(Kind::kFull).On(Opened{true}).On(SnapshotBegun{}); }
  FlowRig& Diverge() { return Answer(Kind::kParted).On(Rewound{false}); }
  FlowRig& Append(Lsn end, bool holds = false) {
    log = end;
    return On(Applied{end, holds});
  }

  template <typename T>
  std::vector<T> All() const {
    std::vector<T> found;
    const auto collect = [&](const auto& group) {
      if constexpr (std::is_convertible_v<T, decltype(group)>) {
        if (const T* const e = std::get_if<T>(&group)) found.push_back(*e);
      }
    };
    for (const Effect& effect : effects_) std::visit(collect, effect);
    return found;
  }
  template <typename T>
  bool Has() const {
    return !All<T>().empty();
  }
  template <typename T>
  bool Has(T action) const {
    return std::ranges::count(All<T>(), action) != 0;
  }
  template <typename T>
  T Get() const {
    return All<T>().at(0);
  }
  std::string error() const { return Has<ShowError>() ? Get<ShowError>().text : ""; }
  std::optional<AckPayload> ack() const { return Has<Send>() ? Get<Send>().ack : std::nullopt; }

  FlowMachine machine;
  Request request;
  std::optional<Lsn> log = 100, awaited;
  Lsn durable = 100;
  size_t partial = 0;
  Spool spooled = Spool::kNone;
  bool switching = false, replacing = false, complete = true, congested = false, full = false, arrived = false;
  bool lock_taken = false, allocated = false;

 private:
  void Run(const Event& event) {
    Step step(now_ms_, this);
    const size_t inlined = step.effects.capacity();
    machine.Handle(event, step);
    allocated |= step.effects.capacity() > inlined;
    for (const Effect& effect : step.effects) {
      effects_.push_back(effect);
      const auto* const own = std::get_if<ConnectionEffect>(&effect);
      if (const auto* then = std::get_if<Then>(own); then != nullptr && !(then->locked && lock_taken)) Run(*then);
      if (const auto* io = std::get_if<Io>(own); io != nullptr && *io == Io::kOpenSpool) spooled = Spool::kOpen;
      if (std::get_if<Close>(own) != nullptr) spooled = Spool::kNone;
    }
  }

  Settings settings() const override { return {kTimeoutMs, true, true}; }
  uint32_t shard_count() const override { return 2; }
  std::optional<Lsn> log_end() const override { return log; }
  Lsn data_end() const override { return log.value_or(0); }
  bool loading() const override { return false; }
  bool switching_aof() const override { return switching; }
  bool replacing_data() const override { return replacing; }
  bool units_complete() const override { return complete; }
  AckPayload Position() const override {
    return machine.Follows(*this) && complete ? AckPayload{machine.end(), durable} : AckPayload();
  }
  bool sending() const override { return congested; }
  Spool spool() const override { return spooled; }
  size_t partial_bytes() const override { return partial; }
  bool snapshot_full() const override { return full; }
  bool snapshot_ended() const override { return false; }
  bool snapshots_arrived() const override { return arrived; }
  std::optional<Lsn> awaited_record() const override { return awaited; }
  int64_t sync_began_ms() const override { return 0; }

  int64_t now_ms_ = 1000;
  std::vector<Effect> effects_;
};

using ::testing::HasSubstr;

TEST(FlowMachine, BacksOffUntilItHasConnected) {
  FlowRig rig;
  for (const int64_t ms : {100, 200, 400, 800, 1600, 2000, 2000}) EXPECT_EQ(rig.On(Failed{"down"}).Pause(), ms);
  EXPECT_EQ(rig.On(Failed{"loading", /*not_ready=*/true}).Pause(), 200);
  EXPECT_EQ(rig.Continue().On(Failed{"down"}).Pause(), 100);
}

TEST(FlowMachine, DoesNotDialWhileTheLogIsBeingReplaced) {
  for (bool FlowRig::*obstacle : {&FlowRig::switching, &FlowRig::replacing}) {
    FlowRig rig;
    rig.*obstacle = true;
    EXPECT_FALSE(rig.On(Failed{"down"}).Pass(1000).Has<Dial>());
    rig.*obstacle = false;
    EXPECT_TRUE(rig.Pass(200).Has<Dial>());
  }
}

TEST(FlowMachine, BeginReplacesALiveConnectionAtOnce) {
  FlowRig rig(/*term=*/1);
  const Begin again{rig.machine.link().upstream};
  const auto redials = [&] { return rig.On(again).Has<Close>() && rig.Has<Dial>(); };
  EXPECT_TRUE(redials());
  rig.Continue().Append(100, /*holds=*/true);
  EXPECT_TRUE(redials());
  rig.Synchronize();
  EXPECT_TRUE(redials());
}

TEST(FlowMachine, APostponedBeginShowsTheFlowAsDownAndForgetsItsBackOff) {
  FlowRig rig;
  const Begin again{rig.machine.link().upstream};
  for (int i = 0; i < 5; ++i) rig.On(Failed{"down"}).Pause();
  rig.On(Failed{"down"}).On(again).Continue().replacing = true;
  EXPECT_EQ(rig.On(again).machine.state(), FlowState::kConnect);
  rig.replacing = false;
  EXPECT_TRUE(rig.Pass(1).Has<Dial>());
}

TEST(FlowMachine, SilenceCountsOnlyWhileItReads) {
  EXPECT_THAT(FlowRig().Pass(FlowRig::kTimeoutMs + 1).error(), HasSubstr("repl-timeout"));
  FlowRig rig;
  EXPECT_EQ(rig.Continue().Pass(FlowRig::kTimeoutMs).On(Heard{}).Pass(FlowRig::kTimeoutMs).error(), "");
  EXPECT_TRUE(rig.On(Blocked{}).Pass(100).Has(Records::kCheckRoom));
  EXPECT_THAT(rig.On(RoomFound{}).Pass(100).error(), HasSubstr("repl-timeout"));
  EXPECT_TRUE(rig.Has(Io::kRead));
}

TEST(FlowMachine, ContinuesOnlyTheLogThatItHasOffered) {
  FlowRig rig;
  rig.Answer(FlowRig::Kind::kContinue).log = 0;
  EXPECT_EQ(rig.On(Opened{false}).error(), kOwnLogSwitched);
  rig.Pause();
  rig.Continue().log = 7;
  EXPECT_EQ(rig.On(RecordsFrame{0, "abc"}).error(), kOwnLogSwitched);
  rig.Pause();
  rig.Continue().log.reset();
  EXPECT_EQ(rig.Pass(100).error(), kOwnLogSwitched);
  rig.Pause();
  EXPECT_EQ(rig.Continue().error(), kOwnLogSwitched);
  EXPECT_EQ(rig.request.kind, LogsyncRequestKind::kPart);
}

TEST(FlowMachine, OnlyInquiresWhileItHoldsTheLastCopy) {
  FlowRig rig(/*term=*/3);
  EXPECT_TRUE(rig.Answer(FlowRig::Kind::kFull, std::nullopt).Has<Dial>());
  EXPECT_FALSE(rig.Has<Open>());
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_TRUE(rig.Answer(FlowRig::Kind::kKnows, Replacement::kLastCopy).Get<ShowRefusing>().refusing);
    EXPECT_EQ(rig.request.kind, LogsyncRequestKind::kAsk);
    EXPECT_EQ(rig.request.term, 0);
    rig.Pause();
  }
  EXPECT_TRUE(rig.Answer(FlowRig::Kind::kKnows, Replacement::kUnrelated).Has(Announce::kKeepFiles));
  EXPECT_TRUE(rig.Answer(FlowRig::Kind::kFull, std::nullopt).Has<Open>());
  EXPECT_EQ(rig.request.term, 3);
  rig.On(Failed{"down"}).Pause();
  EXPECT_FALSE(rig.Answer(FlowRig::Kind::kFull, std::nullopt, "restarted").Has<Open>());
}

TEST(FlowMachine, SavesDivergentRecordsBeforeItCutsThem) {
  FlowRig rig;
  const uint64_t failed = rig.Diverge().Get<SaveTail>().attempt;
  EXPECT_FALSE(rig.On(TailSaved{failed, absl::InternalError("disk")}).Has<Cut>());
  rig.Pause();
  const uint64_t attempt = rig.Diverge().Get<SaveTail>().attempt;
  EXPECT_FALSE(rig.On(TailSaved{failed}).Has<Cut>());
  EXPECT_EQ(rig.Pass(10 * FlowRig::kTimeoutMs).On(TailSaved{attempt, {}, 2, 40}).Get<Cut>().lsn, 60);
  EXPECT_EQ(rig.Get<ShowLost>().records, 2);
  EXPECT_FALSE(rig.On(CutEnded{failed, {}}).Has<Dial>());
  EXPECT_TRUE(rig.On(CutEnded{attempt, {}}).Has<Dial>());
  EXPECT_TRUE(rig.Answer(FlowRig::Kind::kParted).On(Rewound{true}).Has<Dial>());
}

TEST(FlowMachine, AsksForASnapshotOnlyIfTheLogCanNeverBeCut) {
  for (const bool never : {false, true}) {
    FlowRig rig;
    rig.On(TailSaved{.attempt = rig.Diverge().machine.attempt(), .bytes_gone = 1});
    rig.On(CutRefused{{never ? absl::OutOfRangeError("rewritten") : absl::UnavailableError("busy")}});
    EXPECT_EQ(rig.Has(Announce::kKeepFiles), never);
    rig.Pause();
    EXPECT_EQ(rig.Synchronize().request.kind == LogsyncRequestKind::kPart, never);
    rig.On(SnapshotPolled{absl::OkStatus()}).On(Failed{"down"}).Pause();
    EXPECT_EQ(rig.Continue().request.kind, LogsyncRequestKind::kWhole);
  }
}

TEST(FlowMachine, AFetchStaysWithinWhatWasCompared) {
  for (const bool may : {false, true})
    EXPECT_EQ(FlowRig::Fetching(200, may).Answer(FlowRig::Kind::kParted).Has<Rewind>(), may);
  FlowRig rig = FlowRig::Fetching(102);
  EXPECT_FALSE(rig.Continue().Get<ShowState>().origin);
  EXPECT_EQ(rig.On(RecordsFrame{100, "abcd"}).Get<TakeRecords>().bytes, "ab");
  EXPECT_FALSE(rig.Append(102).On(RecordsFrame{104, "e"}).Has<TakeRecords>());
  EXPECT_EQ(rig.error(), "");
  rig.On(Failed{"down"}).Pause();
  EXPECT_FALSE(rig.Synchronize().On(SnapshotEndFrame{103}).Has(Snapshot::kFinish));
  EXPECT_FALSE(rig.Pass(1000000).Has<Dial>());
}

TEST(FlowMachine, TakesOnlyRecordsThatContinueTheLog) {
  for (const Lsn lsn : {100, 104, 105, 106}) {
    FlowRig rig;
    rig.Continue().partial = 5;
    EXPECT_EQ(rig.On(RecordsFrame{lsn, "abc"}).Has<TakeRecords>(), lsn == 105);
    EXPECT_EQ(rig.Has<Close>(), lsn != 105);
  }
}

TEST(FlowMachine, RejectsFramesOfTheOtherStage) {
  for (const auto& frame : std::vector<StreamEvent>{RecordsFrame{0, "a"}, HintsFrame{}, CommittedFrame{}})
    EXPECT_THAT(FlowRig().Synchronize().On(frame).error(), HasSubstr("unexpected frame"));
  for (const auto& frame : std::vector<StreamEvent>{SnapshotFrame{}, SnapshotEndFrame{}, ProbeFrame{1}})
    EXPECT_THAT(FlowRig().Continue().On(frame).error(), HasSubstr("unexpected frame"));
}

TEST(FlowMachine, RecordsNeedNeitherACopyNorALargerEffectList) {
  constexpr std::string_view kBytes = "abc";
  FlowRig rig(/*term=*/1);
  rig.Continue().allocated = false;
  EXPECT_EQ(rig.On(Heard{}).On(RecordsFrame{100, kBytes}).Get<TakeRecords>().bytes.data(), kBytes.data());
  rig.Append(103, /*holds=*/true).On(Resume{}).On(HeldPolled{.end = 103}).Pass(1);
  rig.On(HeldPolled{absl::OkStatus(), 103}).On(RoomFound{}).On(ProbeFrame{1}).On(Advanced{});
  EXPECT_FALSE(rig.allocated);
}

TEST(FlowMachine, AcknowledgesPeriodicallyAndWhenAsked) {
  FlowRig rig;
  EXPECT_FALSE(rig.Continue().Append(110).On(Advanced{}).ack());
  EXPECT_EQ(rig.Pass(100).ack(), (AckPayload{110, 100}));
  EXPECT_FALSE(rig.Pass(900).ack());
  EXPECT_TRUE(rig.Pass(100).ack());
  EXPECT_TRUE(rig.On(AskFrame{{110, 0}}).On(Advanced{}).ack());
  EXPECT_EQ(rig.On(AskFrame{{0, 110}}).Get<SyncLog>().lsn, 110);
  EXPECT_FALSE(rig.On(Advanced{}).ack());
  rig.durable = 110;
  EXPECT_EQ(rig.On(Advanced{}).ack(), (AckPayload{110, 110}));
}

TEST(FlowMachine, UnderATermItConfirmsAndAnswersProbesAtOnce) {
  FlowRig rig(/*term=*/1);
  EXPECT_TRUE(rig.Continue().On(Advanced{}).ack());
  rig.congested = true;
  EXPECT_FALSE(rig.On(ProbeFrame{7}).On(Advanced{}).Has<Send>());
  rig.congested = false;
  EXPECT_EQ(rig.On(Advanced{}).Get<Send>().probe, 7);
  EXPECT_FALSE(rig.ack());
  rig.On(ProbeFrame{8}).On(Failed{"down"}).Pause();
  EXPECT_EQ(rig.Continue().On(Advanced{}).Get<Send>().probe, 0);
}

TEST(FlowMachine, HasNoPositionUntilItsSnapshotIsInstalled) {
  FlowRig rig;
  EXPECT_FALSE(rig.Synchronize().On(Heard{}).Has<ShowContact>());
  rig.full = true;
  EXPECT_FALSE(rig.On(Blocked{}).On(SnapshotPolled{}).Has(Io::kProcess));
  rig.full = false;
  EXPECT_TRUE(rig.On(SnapshotPolled{}).Has(Io::kProcess));
  EXPECT_FALSE(rig.On(SnapshotEndFrame{500}).On(SnapshotPolled{}).Has(Io::kProcess));
  rig.log = rig.durable = 500;
  rig.lock_taken = true;
  EXPECT_EQ(rig.On(SnapshotPolled{absl::OkStatus()}).Pass(1000).ack(), AckPayload());
  rig.lock_taken = false;
  EXPECT_TRUE(rig.On(SnapshotPolled{absl::OkStatus()}).Has(Io::kProcess));
  EXPECT_EQ(rig.Pass(100).ack(), (AckPayload{500, 500}));
}

TEST(FlowMachine, ASnapshotOutlivesItsConnectionOnceAllHaveArrived) {
  for (const bool arrived : {false, true}) {
    FlowRig rig;
    rig.Synchronize().On(SnapshotEndFrame{500}).spooled = Spool::kClosed;
    rig.arrived = arrived;
    EXPECT_EQ(rig.On(SpoolFilled{}).Has<Close>(), !arrived);
  }
}

TEST(FlowMachine, HeldRecordsStopTheFlowButNotItsAcknowledgements) {
  FlowRig rig(/*term=*/1);
  EXPECT_TRUE(rig.Continue().Append(110, /*holds=*/true).On(Resume{}).Has(Records::kPollHeld));
  rig.log = 130;
  EXPECT_EQ(rig.On(HeldPolled{.end = 120}).ack(), (AckPayload{120, 100}));
  EXPECT_FALSE(rig.machine.takes_frames());
  EXPECT_TRUE(rig.On(HeldPolled{absl::OkStatus(), 130}).On(RoomFound{}).On(RecordsFrame{130, "a"}).Has<TakeRecords>());
  EXPECT_TRUE(
      rig.Append(130, /*holds=*/true).On(HeldPolled{absl::DataLossError("bad"), 130}).Has(Records::kMarkDamaged));
}

TEST(FlowMachine, GivesUpATransactionThatCannotBeCompleted) {
  FlowRig rig;
  EXPECT_TRUE(rig.Continue().Append(100, /*holds=*/true).Pass(100).Has(Io::kOpenSpool));
  rig.spooled = Spool::kClosed;
  EXPECT_EQ(rig.Pass(900).error(), "");
  EXPECT_THAT(rig.Pass(1).error(), HasSubstr("before all parts"));
  rig.Pause();
  rig.Continue().Append(100, /*holds=*/true).On(HeldPolled{.end = 100, .doubtful = true});
  EXPECT_THAT(rig.Pass(2 * FlowRig::kTimeoutMs).Pass(1).error(), HasSubstr("only part of a transaction"));
  rig.Pause();
  EXPECT_EQ(rig.Synchronize().request.kind, LogsyncRequestKind::kPart);
}

TEST(FlowMachine, KeepsTheBufferedRecordsThatCompleteSnapshots) {
  FlowRig rig;
  rig.awaited = 150;
  EXPECT_EQ(rig.Continue().Append(100, /*holds=*/true).Pass(100).Get<Scan>().last, 150);
  EXPECT_EQ(rig.On(Scanned{150, 160, 160, false}).Get<NoteBuffered>().end, 160);
  rig.awaited.reset();
  rig.complete = false;
  rig.spooled = Spool::kClosed;
  EXPECT_FALSE(rig.Pass(2000).Has<Close>());
  EXPECT_TRUE(rig.Pass(FlowRig::kTimeoutMs).Has<Close>());
}

TEST(FlowMachine, SnapshotsDoNotWaitForRecordsThatCannotArrive) {
  for (const Spool spool : {Spool::kOpen, Spool::kFull, Spool::kClosed}) {
    FlowRig rig;
    rig.Synchronize().On(SnapshotEndFrame{100}).spooled = spool;
    EXPECT_EQ(rig.On(Scanned{150, 150, 150, false}).Has<Close>(), spool == Spool::kClosed);
    EXPECT_EQ(rig.All<NoteBuffered>().back().end > 150, spool == Spool::kFull);
  }
}

TEST(FlowMachine, AdoptsOnlyTheShapeOfItsPrimary) {
  EXPECT_FALSE(FlowRig::Fetching(200).Answer(FlowRig::Kind::kShape).Has<PlanShape>());
  for (const Staging staging : {Staging::kFile, Staging::kFlushFirst}) {
    FlowRig rig;
    rig.On(ShapePlanned{rig.Answer(FlowRig::Kind::kShape).Get<PlanShape>().shape, staging});
    EXPECT_EQ(rig.Has<Reshape>(), staging == Staging::kFlushFirst);
    EXPECT_EQ(rig.Has<FetchShape>(), staging == Staging::kFile);
  }
}

TEST(FlowMachine, StaysStoppedAfterRedisHasSentWhatItCannotApply) {
  FlowRig rig;
  EXPECT_TRUE(rig.On(RedisFound{}).Pass(100).Has(Io::kTickRedis));
  EXPECT_TRUE(rig.On(RedisStopped{"a module"}).Get<Close>().redis);
  EXPECT_FALSE(rig.Pass(1000000).Has<Dial>());
}

}  // namespace
}  // namespace skein::node::flow
