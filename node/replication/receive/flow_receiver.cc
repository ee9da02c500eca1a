#include "node/replication/receive/flow_receiver.h"

#include <algorithm>
#include <string>
#include <variant>

#include "node/config/check.h"
#include "node/config/implied_aof.h"
#include "node/replication/loop_replication.h"
#include "node/replication/receive/log_cut.h"
#include "node/replication/receive/redis_link.h"
#include "node/replication/recovery/data_origin.h"
#include "node/runtime/event_loop.h"
#include "storage/base/kill_point.h"
#include "storage/follow/flows.h"

namespace skein::node {
namespace {

DataOrigin OriginOfFlow(const FlowContext& context) {
  if (!context.link->fetches()) return context.loop->copy().origins().Of(context.host->index);
  // A primary that fetches from a replica needs the same protection: the replica may have restarted since it answered.
  const storage::Log* const log = context.host->log();
  if (log == nullptr || log->history().empty()) return {};
  const Upstream& peer = context.link->upstream;
  return {peer.shard_id, peer.id, context.loop->node().replication_id(), log->history()};
}

storage::LogPosition OwnDataPosition(const FlowContext& context) {
  const storage::Log* const log = context.host->log();
  return log == nullptr ? storage::LogPosition() : PositionOfData({log->end(), log->history()});
}

ChainSource SourceOfAnswer(const LogsyncAnswer& answer) {
  // Release 0.5.0 does not say whether it saves its data.
  return {answer.version >= kMessagesFlowVersion ? answer.transient : std::nullopt, answer.redis_id};
}

// `answer` is that to an inquiry.
Replacement JudgeByAnswer(const FlowContext& context, const DataOrigin& origin, const LogsyncAnswer& answer) {
  const Upstream& peer = context.link->upstream;
  if (!peer.id.empty()) return JudgeByHistory(origin, peer, answer.history);
  const bool transient = StaysCache(origin.source, SourceOfAnswer(answer), IsTransient(context.loop->config()));
  // A partly replaced copy cannot be kept. And disabling persistence after the loss does not excuse that loss.
  const bool expendable =
      context.host->loading() || (transient && !origin.kept() && (!origin.promoted() || origin.failed_over));
  const storage::LogPosition position = OwnDataPosition(context);
  if (!HasLostRecords({answer.end, answer.history}, position)) return Replacement::kSameData;
  // Each copy of a Redis primary begins a new history.
  if (!answer.redis_id.empty() && answer.redis_id == origin.source.redis_id) return Replacement::kUnrelated;
  // Data that has no history, or comes from Redis, cannot be compared with that of the node which Sentinel has
  // promoted.
  const bool incomparable = position.history.empty() || origin.run_id.starts_with(kRedisRunIdPrefix);
  const bool succeeded =
      origin.failed_over && !origin.kept() && incomparable && std::ranges::any_of(answer.history, IsPromotion);
  if (succeeded) return Replacement::kUnrelated;
  if (!expendable) return Replacement::kLastCopy;
  if (transient && !StaysCache(origin.source, SourceOfAnswer(answer), /*own_transient=*/false))
    context.loop->copy().origins().NoteGuess();
  return Replacement::kUnrelated;
}

flow::Answered EventOfAnswer(const FlowContext& context, const LogsyncAnswer& answer) {
  const DataOrigin origin = OriginOfFlow(context);
  const Upstream& peer = context.link->upstream;
  std::optional<Replacement> relation =
      JudgeByIdentity(origin, peer, answer.guessed ? std::string() : answer.primary_id);
  if (!relation && answer.kind == LogsyncAnswer::Kind::kKnows) relation = JudgeByAnswer(context, origin, answer);
  OriginBoard& origins = context.loop->copy().origins();
  origins.NoteOffer(SourceOfAnswer(answer));
  return {.kind = answer.kind,
          .run_id = answer.primary_id,
          .common = answer.common,
          .shape = {answer.shards, answer.databases},
          .snapshot_ms = answer.snapshot_ms,
          .relation = relation,
          .has_keys = origins.has_keys(),
          .shard_has_slots = origins.shard_has_slots(),
          .vets_divergence = !relation && peer.id.empty(),
          .guessed = answer.guessed};
}

}  // namespace

class FlowReceiver::Surroundings final : public flow::View {
 public:
  explicit Surroundings(const FlowReceiver* receiver)
      : flow_(*receiver), loop_(*receiver->loop_), host_(*receiver->host_) {}

  flow::Settings settings() const override {
    const Config& config = loop_.config();
    return {int64_t{config.repl_timeout} * 1000, config.appendonly, Sharded(config)};
  }
  uint32_t shard_count() const override { return loop_.node().shard_count(); }
  std::optional<flow::Lsn> log_end() const override {
    const storage::Log* const log = host_.log();
    return log == nullptr ? std::nullopt : std::optional(log->end());
  }
  flow::Lsn data_end() const override { return host_.end(); }
  bool loading() const override { return host_.loading(); }
  bool switching_aof() const override {
    const storage::Flows* const flows = loop_.node().data().flows();  // only a data set on disk has them
    return flows != nullptr && flows->switching();
  }
  bool replacing_data() const override {
    return flow_.context_.status->cutting.load() || loop_.copy().full_sync().excludes_flows();
  }
  bool units_complete() const override { return loop_.node().shards().units().all_complete(); }
  AckPayload Position() const override { return flow_.Position(); }
  bool sending() const override { return flow_.connection_.sending(); }
  flow::Spool spool() const override {
    const FlowSpool* const spool = flow_.connection_.spool();
    if (spool == nullptr) return flow::Spool::kNone;
    return spool->closed() ? flow::Spool::kClosed : spool->wants_input() ? flow::Spool::kOpen : flow::Spool::kFull;
  }
  size_t partial_bytes() const override { return flow_.records_.partial_bytes(); }
  bool snapshot_full() const override { return flow_.snapshots_.transfer()->full(); }
  bool snapshot_ended() const override { return flow_.snapshots_.transfer()->outcome().has_value(); }
  bool snapshots_arrived() const override { return loop_.copy().full_sync().arrived(); }
  std::optional<flow::Lsn> awaited_record() const override {
    return loop_.copy().full_sync().AwaitedRecord(host_.index);
  }
  int64_t sync_began_ms() const override { return flow_.context_.status->sync_since_ms.load(); }

 private:
  const FlowReceiver& flow_;
  LoopReplication& loop_;
  ShardHost& host_;
};

FlowReceiver::FlowReceiver(LoopReplication* loop, ShardHost* host, FlowStatus* status, uint64_t id,
                           std::optional<role::Source> source)
    : loop_(loop),
      host_(host),
      id_(id),
      machine_(host->index, std::move(source)),
      context_{loop, host, status, &machine_.link(), this} {
  status->down_since_ms.store(loop_->now_mono_ms());
  status->upstream_end.store(0);
  status->whole.store(!host_->loading() && loop_->node().shards().units().complete(host_->index));
}

FlowReceiver::~FlowReceiver() {
  loop_->copy().origins().SetRefusing(host_->index, false);
  context_.status->stopped.store(false);
  Handle(flow::End{});
}

void FlowReceiver::Handle(const flow::Event& event) {
  const Surroundings view(this);
  flow::Step step(loop_->now_mono_ms(), &view);
  machine_.Handle(event, step);
  for (const flow::Effect& effect : step.effects) {
    if (const auto* own = std::get_if<flow::ConnectionEffect>(&effect)) {
      std::visit([this](const auto& e) { Do(e); }, *own);
    } else if (const auto* records = std::get_if<flow::RecordEffect>(&effect)) {
      records_.Run(*records);
    } else if (const auto* snapshot = std::get_if<flow::SnapshotEffect>(&effect)) {
      snapshots_.Run(*snapshot);
    } else if (const auto* cut = std::get_if<flow::CutEffect>(&effect)) {
      RunCutEffect(context_, *cut);
    } else {
      PublishFlowReport(context_, std::get<flow::Report>(effect));
    }
  }
}

void FlowReceiver::Do(const flow::Then& then) {
  if (!then.locked) return Handle(then);
  if (const ShardGuard guard(loop_->locks(), host_); guard) Handle(then);
}

void FlowReceiver::Do(flow::Io action) {
  switch (action) {
    case flow::Io::kTickDial:
      return dial_->Tick();
    case flow::Io::kTickRedis:
      return loop_->node().redis_link().Tick();
    case flow::Io::kProcess:
      if (!Process()) return Do(flow::Io::kWatch);
      AwaitDurable();
      Handle(flow::Advanced{});
      [[fallthrough]];
    case flow::Io::kRead:
      Read();
      return;
    case flow::Io::kWatch:
      return connection_.Watch(machine_.takes_frames());
    case flow::Io::kOpenSpool:
      return connection_.OpenSpool();
    case flow::Io::kResumeLater:
      return loop_->CallLater(id_);
    case flow::Io::kAwaitDurable:
      return AwaitDurable();
  }
}

void FlowReceiver::OnProgress() {
  if (machine_.phase() == flow::Phase::kRedis) return loop_->node().redis_link().OnProgress();
  snapshots_.OnProgress();
  Handle(flow::Progress{});
}

std::optional<FlowClient> FlowReceiver::Client() const {
  return machine_.phase() == flow::Phase::kRedis ? loop_->node().redis_link().Client() : connection_.Client();
}

void FlowReceiver::Kill() {
  if (connection_.open() || machine_.phase() == flow::Phase::kRedis) Handle(flow::Failed{"CLIENT KILL"});
}

// ---- Connecting and disconnecting

void FlowReceiver::Do(const flow::Dial&) {
  if (const ShardGuard guard(loop_->locks(), host_, ShardGuard::Mode::kWait); guard) {
    loop_->copy().origins().NoteKeys(*host_->shard());
  }
  const auto state = [this](FlowState reached) { Handle(flow::StateChanged{reached}); };
  const auto failed = [this](FlowDial::Reason reason, const std::string& why) {
    Handle(flow::Failed{why, reason == FlowDial::Reason::kNotReady});
  };
  const auto answered = [this](FlowDial::Answered answer) {
    loop_->locks()->WithShard(*host_, [loop = loop_, id = id_, attempt = machine_.attempt(),
                                       kept = std::make_shared<FlowDial::Answered>(std::move(answer))](ShardHost&) {
      FlowReceiver* const receiver = loop->FindReceiver(id);
      if (receiver != nullptr && receiver->machine_.attempt() == attempt) receiver->OnAnswered(std::move(*kept));
    });
  };
  FlowDial::Callbacks callbacks{[this] { return Request(); }, state, failed, answered};
  if (!loop_->config().cluster_enabled) {
    callbacks.redis = [this, state, failed](std::unique_ptr<FlowChannel> channel) {
      Handle(flow::RedisFound{});
      const auto stopped = [this](const std::string& why) { Handle(flow::RedisStopped{why}); };
      loop_->node().redis_link().Attach(std::move(channel), machine_.link().upstream, {state, failed, stopped});
    };
  }
  dial_ = std::make_unique<FlowDial>(loop_, machine_.link().upstream, std::move(callbacks));
  dial_->Start();
}

LogsyncRequest FlowReceiver::Request() {
  LogsyncRequest r = NewRequest(loop_->node(), host_->index);
  const flow::Request wanted = machine_.MakeRequest(Surroundings(this));
  r.kind = wanted.kind;
  r.term = wanted.term;
  r.copy = wanted.copy;
  if (r.kind == LogsyncRequest::Kind::kAsk) {
    r.shards = wanted.shards;
    r.shard %= wanted.shards;
  }
  if (const storage::Log* const log = host_->log(); log != nullptr && r.kind != LogsyncRequest::Kind::kPart) {
    r.end = log->end();
    r.history = log->history();
  }
  if (r.kind == LogsyncRequest::Kind::kAsk && !loop_->config().cluster_enabled) {
    storage::LogPosition data = OwnDataPosition(context_);
    r.end = data.end;
    r.history = std::move(data.history);
  }
  return r;
}

void FlowReceiver::OnAnswered(FlowDial::Answered answered) {
  storage::KillPoint("follow.answered");
  dial_.reset();
  if (!loop_->config().cluster_enabled) loop_->node().redis_link().Forget();
  answered_ = &answered;
  Handle(EventOfAnswer(context_, answered.answer));
  answered_ = nullptr;
}

void FlowReceiver::Do(const flow::Open& open) {
  const bool watched = connection_.Open(std::move(answered_->channel), answered_->rest, [this](int events) {
    loop_->FreshenClock();
    EventLoop::Current()->EndIdle();  // a replica that applies a long command must not appear starved of records
    if ((events & UV_WRITABLE) != 0 || connection_.tls()) Flush();
    if ((events & UV_READABLE) != 0 || connection_.tls()) Read();
  });
  watched ? Handle(flow::Opened{open.full_sync}) : Handle(flow::Failed{"cannot poll the connection"});
}

void FlowReceiver::Do(const flow::Close& close) {
  FullSync& full_sync = loop_->copy().full_sync();
  if (close.redis) loop_->node().redis_link().Detach();
  full_sync.SetStreaming(host_->index, false);
  dial_.reset();
  connection_.Close();
  snapshots_.Reset();
  records_.Reset();
  messages_.Reset();
  full_sync.SetContinuing(host_->index, std::nullopt);
  awaited_ = 0;
}

// ---- Input

void FlowReceiver::TakeRest() {
  constexpr int kTurns = 64;  // enough for all that the kernel buffers for one connection
  OnProgress();
  for (int i = 0; i < kTurns; ++i) {
    if (!Read()) return;
  }
}

bool FlowReceiver::Read() {
  if (connection_.spool() != nullptr) connection_.FillSpool();
  size_t size = 0;
  for (int i = 0; i < FlowConnection::kPiecesPerTurn; ++i) {
    if (!machine_.takes_frames()) return false;
    size = connection_.ReadPiece();
    if (size == 0 || !Process()) break;
    if (size < FlowConnection::kPieceBytes && !connection_.reads_ahead()) break;
  }
  if (!connection_.open()) return false;
  AwaitDurable();
  Handle(flow::Advanced{});
  Do(flow::Io::kWatch);
  if (!machine_.takes_frames() || size == 0) return false;
  if (connection_.reads_ahead()) loop_->CallLater(id_);
  return true;
}

bool FlowReceiver::Process() {
  while (machine_.takes_frames()) {
    Frame frame;
    size_t used;
    std::string why;
    const FrameResult result = DecodeFrame(connection_.input(), &frame, &used, &why);
    if (result == FrameResult::kIncomplete) return true;
    if (result == FrameResult::kBad) {
      Handle(flow::Failed{why});
      break;
    }
    std::optional<ShardGuard> guard;
    const bool needs_lock =
        frame.type == FrameType::kRecords || frame.type == FrameType::kUseHints || frame.type == FrameType::kMessages;
    if (needs_lock && !machine_.in_snapshot() && !guard.emplace(loop_->locks(), host_)) {
      Handle(flow::Blocked{});
      break;
    }
    connection_.Consume(used);
    OnFrame(frame);
  }
  return false;
}

void FlowReceiver::OnFrame(const Frame& frame) {
  switch (frame.type) {
    case FrameType::kRecords:
      if (flow::RecordsFrame f{}; DecodeRecords(frame.payload, &f.lsn, &f.bytes)) return Handle(f);
      break;
    case FrameType::kUseHints:
      return Handle(flow::HintsFrame{frame.payload});
    case FrameType::kMessages:
      if (!machine_.in_snapshot() && messages_.Take(frame.payload)) return;
      break;
    case FrameType::kSnapshot:
      return Handle(flow::SnapshotFrame{frame.payload});
    case FrameType::kSnapshotEnd:
      if (flow::SnapshotEndFrame f{}; DecodeSnapshotEnd(frame.payload, &f.lsn)) return Handle(f);
      break;
    case FrameType::kPing:
      if (PingPayload ping; DecodePing(frame.payload, &ping)) {
        return context_.status->upstream_end.store(ping.end, std::memory_order_relaxed);
      }
      break;
    case FrameType::kAsk:
      if (flow::AskFrame f{}; DecodeAck(frame.payload, &f.asked)) return Handle(f);
      break;
    case FrameType::kCommitted:
      if (flow::CommittedFrame f{}; DecodeProbe(frame.payload, &f.lsn)) return Handle(f);
      break;
    case FrameType::kProbe:
      if (flow::ProbeFrame f{}; DecodeProbe(frame.payload, &f.number)) return Handle(f);
      break;
    case FrameType::kLeaseProbe:
      if (!DecodeProbe(frame.payload, &promised_probe_)) break;
      loop_->events().OnLeasePromise();
      return Handle(flow::ProbeFrame{promised_probe_});
    case FrameType::kEnd:
      return Handle(flow::Failed{"it ends the flow: " + std::string(frame.payload.substr(0, kMaxEndText))});
    case FrameType::kAck:
    case FrameType::kProbeAnswer:
    case FrameType::kLeasePromise:
      break;
  }
  Handle(flow::BadFrame{});
}

// ---- Output

void FlowReceiver::Flush() {
  connection_.Flush();
  Do(flow::Io::kWatch);
}

void FlowReceiver::Do(const flow::Send& send) {
  const FrameType answer = send.probe == promised_probe_ ? FrameType::kLeasePromise : FrameType::kProbeAnswer;
  if (send.probe != 0) connection_.Queue(EncodeProbe(answer, send.probe));
  if (send.ack) connection_.Queue(EncodeAck(FrameType::kAck, *send.ack));
  Flush();
}

void FlowReceiver::SayGoodbye() {
  if (!connection_.open()) return;
  connection_.Queue(EncodeEnd("the replica is shutting down"));
  Flush();
}

// ---- Durability

void FlowReceiver::Do(const flow::SyncLog& sync) {
  if (host_->log() == nullptr || host_->log()->durable() >= sync.lsn) return;
  host_->log()->AskSync(std::min(sync.lsn, host_->log()->end()));
  loop_->commits().waits().AddDisk(host_->index, sync.lsn, /*session_id=*/0, /*wait=*/false);
}

bool FlowReceiver::ConfirmsUnsynced() const {
  return machine_.link().upstream.term != 0 && loop_->commits().confirms_applied() && !loop_->commits().on_disk();
}

AckPayload FlowReceiver::Position() const {
  const Surroundings view(this);
  if (!machine_.Follows(view) || !view.units_complete()) return {};
  const storage::Log& log = *host_->log();
  const storage::Lsn durable = loop_->config().appendonly && !loop_->commits().logged() ? 0 : log.durable();
  if (!ConfirmsUnsynced()) return {machine_.end(), durable};
  // A confirmed record must survive the end of this process. Without an AOF, every record counts as written.
  return {std::min(machine_.end(), log.written()), durable, /*in_memory=*/true};
}

void FlowReceiver::AwaitDurable() {
  if (machine_.link().upstream.term == 0 || !machine_.Follows(Surroundings(this))) return;
  const bool unsynced = ConfirmsUnsynced();
  const storage::Lsn end = machine_.end(), reached = unsynced ? host_->log()->written() : host_->log()->durable();
  if (reached >= end || std::exchange(awaited_, end) == end) return;
  LogWaits& waits = loop_->commits().waits();
  unsynced ? waits.AddWrite(host_->index, end) : waits.AddDisk(host_->index, end, /*session_id=*/0, /*wait=*/false);
}

}  // namespace skein::node
