#include "node/replication/receive/flow_receiver.h"

#include <errno.h>

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/replication/loop_replication.h"
#include "node/replication/receive/redis_link.h"
#include "storage/base/backoff.h"
#include "storage/base/kill_point.h"
#include "storage/follow/flows.h"

namespace skein::node {
namespace {

constexpr storage::Backoff<int64_t> kRedialBackoffMs{100, 2000};
// How often it acknowledges unasked: when there is something new, and when there is not.
constexpr int64_t kAckMs = 100, kIdleAckMs = 1000;
// How soon it comes again to a primary that is there, and not yet ready.
constexpr int64_t kReadyPauseMs = 200;

}  // namespace

FlowReceiver::FlowReceiver(LoopReplication* loop, ShardHost* host, FlowStatus* status, uint64_t id,
                           std::optional<role::Source> source)
    : loop_(loop), host_(host), status_(status), id_(id), source_(std::move(source)) {
  status_->down_since_ms.store(loop_->now_mono_ms());
  status_->upstream_end.store(0);
  status_->whole.store(!host_->loading() && units().complete(host_->index));
}

FlowReceiver::~FlowReceiver() {
  loop_->copy().origins().SetRefusing(host_->index, false);
  status_->stopped.store(false);
  Disconnect();
  loop_->exports().SetUpstream(host_->index, 0);
  SetState(FlowState::kConnect);
}

void FlowReceiver::SetState(FlowState state) {
  if (shown_ == FlowState::kConnected && state != shown_) status_->down_since_ms.store(loop_->now_mono_ms());
  if (state == FlowState::kConnected) {
    pause_ms_ = 0;
    full_sync().SetContinuing(host_->index, fetches_ ? std::string() : primary_run_id_);
    units().Connect(host_->index, primary_run_id_);
    status_->down_since_ms.store(-1);
    const std::lock_guard lock(status_->mutex);
    status_->error.clear();
  }
  const bool changed = shown_ != state;
  shown_ = state;
  status_->state.store(state);
  NoteOrigin();
  if (changed) loop_->events().OnFlowChanged();
}

std::optional<FlowClient> FlowReceiver::Client() const {
  if (step_ == Step::kRedis) return redis().Client();
  if (channel_ == nullptr) return std::nullopt;
  return FlowClient{.id = client_id_,
                    .addr = channel_->Address(/*peer=*/true),
                    .laddr = channel_->Address(/*peer=*/false),
                    .fd = channel_->fd(),
                    .created_ms = connected_ms_,
                    .last_io_ms = heard_ms_,
                    .to_replica = false,
                    .output = out_.size()};
}

void FlowReceiver::Kill() {
  if (channel_ != nullptr || step_ == Step::kRedis) Fail("CLIENT KILL");
}

void FlowReceiver::SayGoodbye() {
  if (channel_ != nullptr && step_ == Step::kStream) Queue(EncodeEnd("the replica is shutting down"));
}

uint32_t FlowReceiver::shard() const { return host_->index; }

// ---- The connection -------------------------------------------------------------------------------------------------

void FlowReceiver::Begin(Upstream upstream) {
  Disconnect();
  upstream_ = std::move(upstream);
  pause_ms_ = 0;
  Dial();
}

void FlowReceiver::Disconnect() {
  ++attempt_;
  if (step_ == Step::kRedis) redis().Detach();
  full_sync().SetStreaming(host_->index, false);
  dial_.reset();
  watch_.Close();
  channel_.reset();
  transfer_.reset();
  spool_.reset();
  other_shape_.clear();
  units().Disconnect(host_->index);
  held_.reset();
  std::string().swap(held_records_);
  scan_.reset();
  scan_progress_.reset();
  scanned_ = 0;
  full_sync().SetContinuing(host_->index, std::nullopt);
  out_.clear();
  out_sent_ = 0;
  in_.Release();
  in_done_ = 0;
  std::string().swap(rest_);  // an assignment would keep the capacity
  rest_needs_ = 0;
  waits_ = false;
  has_position_ = false;
  acked_ = asked_ = AckPayload();
  probe_ = awaited_ = 0;
  step_ = Step::kPause;
}

void FlowReceiver::NoteLog() {
  has_position_ = true;
  end_ = host_->log()->end();
}

bool FlowReceiver::Follows() const {
  return has_position_ && host_->log() != nullptr && (held_ || host_->log()->end() == end_);
}

void FlowReceiver::Fail(std::string_view why, FlowDial::Reason reason) {
  {
    const std::lock_guard lock(status_->mutex);
    // Once a change, not once an attempt.
    if (status_->error != why) {
      LOG(WARNING) << "shard " << host_->index << ": following " << upstream_.host << ":" << upstream_.port << ": "
                   << why;
    }
    status_->error = why;
  }
  Disconnect();
  SetState(FlowState::kConnect);
  pause_ms_ = reason == FlowDial::Reason::kNotReady ? kReadyPauseMs : kRedialBackoffMs.Next(pause_ms_);
  next_ms_ = loop_->now_mono_ms() + pause_ms_;
}

void FlowReceiver::Dial() {
  // A full synchronization could not begin while the AOF is being switched. Only a data set on disk has flows.
  const storage::Flows* const flows = loop_->node().data().flows();
  if (flows != nullptr && flows->switching()) {
    step_ = Step::kPause;
    next_ms_ = loop_->now_mono_ms() + kReadyPauseMs;
    return;
  }
  if (status_->cutting.load() || full_sync().excludes_flows()) {
    step_ = Step::kPause;
    return;
  }
  if (const ShardGuard guard(loop_->locks(), host_, ShardGuard::Mode::kWait); guard) {
    loop_->copy().origins().NoteKeys(*host_->shard());
  }
  heard_ms_ = loop_->now_mono_ms();
  step_ = Step::kDial;
  FlowDial::Callbacks callbacks{
      .request = [this] { return Request(); },
      .state = [this](FlowState state) { SetState(state); },
      .failed = [this](FlowDial::Reason reason, const std::string& why) { Fail(why, reason); },
      .answered = [this](FlowDial::Answered answered) { LockForAnswer(std::move(answered)); }};
  if (!loop_->config().cluster_enabled) {
    callbacks.redis = [this](std::unique_ptr<FlowChannel> channel) { OnRedis(std::move(channel)); };
  }
  dial_ = std::make_unique<FlowDial>(loop_, upstream_, std::move(callbacks));
  dial_->Start();
}

RedisLink& FlowReceiver::redis() const { return loop_->node().redis_link(); }

void FlowReceiver::OnRedis(std::unique_ptr<FlowChannel> channel) {
  Disconnect();
  step_ = Step::kRedis;
  loop_->exports().SetUpstream(host_->index, ExportGate::kAll);
  redis().Attach(std::move(channel),
                 {.state = [this](FlowState state) { SetState(state); },
                  .failed = [this](FlowDial::Reason reason, const std::string& why) { Fail(why, reason); },
                  .stopped = [this](const std::string& why) { Stop(why); }});
}

void FlowReceiver::Stop(const std::string& why) {
  const std::string error = "replication has stopped: " + why + "; remove the cause, then run REPLICAOF again";
  LOG(ERROR) << "following " << upstream_.host << ":" << upstream_.port << ": " << error;
  {
    const std::lock_guard lock(status_->mutex);
    status_->error = error;
  }
  Disconnect();
  step_ = Step::kStopped;
  status_->stopped.store(true);
  status_->heard_ms.store(-1);  // the node is not ready
  SetState(FlowState::kConnect);
}

LogsyncRequest FlowReceiver::Request() {
  LogsyncRequest r = NewRequest(loop_->node(), host_->index);
  const storage::Log* const log = host_->log();
  if (inquiry_shards_ != 0) {
    r.kind = LogsyncRequest::Kind::kAsk;
    r.shards = inquiry_shards_;
    r.shard %= inquiry_shards_;
    if (log != nullptr) {
      r.end = log->end();
      r.history = log->history();
    }
  } else if (log == nullptr || host_->loading() || anew_) {
    r.kind = LogsyncRequest::Kind::kPart;
  } else {
    NoteLog();
    r.end = log->end();
    r.history = log->history();
  }
  if (inquiry_shards_ == 0) {
    r.term = upstream_.term;
    r.copy = upstream_.copy;
  }
  return r;
}

void FlowReceiver::LockForAnswer(FlowDial::Answered answered) {
  loop_->locks()->WithShard(*host_, [loop = loop_, id = id_, attempt = attempt_,
                                     kept = std::make_shared<FlowDial::Answered>(std::move(answered))](ShardHost&) {
    FlowReceiver* const receiver = loop->FindReceiver(id);
    if (receiver != nullptr && receiver->attempt_ == attempt) receiver->OnAnswered(std::move(*kept));
  });
}

void FlowReceiver::OnAnswered(FlowDial::Answered answered) {
  storage::KillPoint("follow.answered");
  const LogsyncAnswer& answer = answered.answer;
  dial_.reset();
  heard_ms_ = loop_->now_mono_ms();
  if (!loop_->config().cluster_enabled) redis().Forget();
  if (inquiry_shards_ != 0) return OnInquiryAnswered(answer);
  if (answer.kind == LogsyncAnswer::Kind::kKnows) return Fail("unexpected reply to LOGSYNC");
  if (!fetches_) loop_->copy().set_inquired(false);
  const bool related = answer.kind == LogsyncAnswer::Kind::kContinue || answer.kind == LogsyncAnswer::Kind::kParted;
  if (!(related ? Vet(Replacement::kSameData, answer) : MayReplace(answer))) return;
  // Unless the log continues, the data's age is that of its origin.
  const bool continues = answer.kind == LogsyncAnswer::Kind::kContinue;
  status_->heard_ms.store(continues ? heard_ms_ : -1, std::memory_order_relaxed);
  if (!continues && !fetches_) {
    loop_->copy().origins().SetOutdated(host_->index, related ? answer.common : host_->end());
  }
  primary_run_id_ = answer.primary_id;
  loop_->exports().SetUpstream(host_->index, answer.version < kCommitFlowVersion ? ExportGate::kAll : 0);
  {
    const std::lock_guard lock(status_->mutex);
    status_->primary_id = answer.primary_id;
  }
  if (answer.kind == LogsyncAnswer::Kind::kParted) return Part(answer.common);
  if (answer.kind == LogsyncAnswer::Kind::kShape) return OnShape(answer);
  channel_ = std::move(answered.channel);
  client_id_ = loop_->node().loops().NextClientId();
  connected_ms_ = heard_ms_;
  if (!watch_.Open(loop_->uv(), channel_->fd(), [this](int events) { OnReady(events); })) {
    return Fail("cannot poll the connection");
  }
  if (answer.kind == LogsyncAnswer::Kind::kContinue && !Follows()) return Fail(kOwnLogSwitched);
  in_.Append(answered.rest);
  step_ = Step::kStream;
  full_sync().SetStreaming(host_->index, true);
  acked_ms_ = loop_->now_mono_ms();
  if (answer.kind == LogsyncAnswer::Kind::kFull) {
    BeginSnapshot();
  } else {
    LOG(INFO) << "shard " << host_->index << ": following " << upstream_.host << ":" << upstream_.port << " from LSN "
              << host_->log()->end();
    SetState(FlowState::kConnected);
  }
  if (channel_ == nullptr) return;
  Watch();
  loop_->CallLater(id_);
}

void FlowReceiver::OnReady(int events) {
  loop_->FreshenClock();
  if ((events & UV_WRITABLE) != 0 || channel_->tls() != nullptr) Flush();
  if ((events & UV_READABLE) != 0 || channel_->tls() != nullptr) Read();
}

void FlowReceiver::Queue(std::string_view bytes) {
  out_ += bytes;
  Flush();
}

void FlowReceiver::Flush() {
  while (out_sent_ < out_.size()) {
    const iovec piece{out_.data() + out_sent_, out_.size() - out_sent_};
    const ssize_t n = channel_->Write(&piece, 1);
    if (n == -EAGAIN) break;
    // Nobody reads it any more. What has arrived before is taken in, and its end is what ends the connection.
    out_sent_ = n <= 0 ? out_.size() : out_sent_ + static_cast<size_t>(n);
  }
  if (out_sent_ == out_.size()) {
    out_.clear();
    out_sent_ = 0;
  }
  Watch();
}

void FlowReceiver::Watch() {
  const bool writing = !out_.empty() && (channel_->tls() == nullptr || channel_->tls()->wants_write());
  const bool reading = spool_ != nullptr ? spool_->wants_input() : !waits_;
  watch_.Arm((reading ? UV_READABLE : 0) | (writing ? UV_WRITABLE : 0));
}

// ---- Time and room --------------------------------------------------------------------------------------------------

void FlowReceiver::OnProgress() {
  if (step_ == Step::kRedis) return redis().OnProgress();
  for (const std::unique_ptr<SnapshotFetch>& fetch : other_shape_) fetch->Read();
  if (transfer_ != nullptr) return CheckSnapshot();
  if (!waits_ || (held_ && !CheckHeld())) return;
  if (const ShardGuard guard(loop_->locks(), host_); !guard || !host_->shard()->MayWrite().ok()) return;
  waits_ = false;
  Resume();
}

void FlowReceiver::Resume() {
  if (scan_ != nullptr) ScanAhead();
  if (held_) return OnProgress();
  if (channel_ == nullptr || step_ != Step::kStream || waits_) return;
  if (in_done_ < in_.size() && !Process()) {
    if (channel_ != nullptr) Watch();
    return;
  }
  AwaitDurable();
  Acknowledge(/*now=*/false);
  Read();
}

void FlowReceiver::OnDurable() {
  if (channel_ != nullptr && step_ == Step::kStream) Acknowledge(/*now=*/false);
}

AckPayload FlowReceiver::Position() const {
  if (!Follows() || !units().all_complete()) return {};
  return {end_, loop_->config().appendonly && !loop_->commits().logged() ? 0 : host_->log()->durable(),
          upstream_.term != 0 && loop_->AcksInMemory()};
}

void FlowReceiver::Acknowledge(bool now) {
  if (step_ != Step::kStream) return;
  // While it is filled it has nothing, but it is there.
  const AckPayload ack = Position();
  const bool asked = (asked_.received != 0 && ack.received >= asked_.received && acked_.received < asked_.received) ||
                     (asked_.durable != 0 && ack.durable >= asked_.durable && acked_.durable < asked_.durable);
  const bool due = now || asked || (upstream_.term != 0 && ack.confirmed() > acked_.confirmed());
  // One that cannot be sent is not followed by another.
  if ((!due && probe_ == 0) || !out_.empty()) return;
  if (probe_ != 0) out_ = EncodeProbe(FrameType::kProbeAnswer, std::exchange(probe_, 0));
  if (!due) return Flush();
  acked_ = ack;
  acked_ms_ = loop_->now_mono_ms();
  Queue(EncodeAck(FrameType::kAck, ack));
}

void FlowReceiver::AwaitDurable() {
  if (loop_->AcksInMemory()) return;
  if (upstream_.term == 0 || !Follows() || host_->log()->durable() >= end_ || std::exchange(awaited_, end_) == end_)
    return;
  if (loop_->commits().confirms_applied()) host_->log()->AskSync(end_);  // an older primary counts only syncs
  loop_->commits().waits().AddDisk(host_->index, end_, /*session_id=*/0, /*wait=*/false);
}

void FlowReceiver::Tick() {
  const int64_t now = loop_->now_mono_ms();
  if (step_ == Step::kPause) {
    if (now >= next_ms_) Dial();
    return;
  }
  if (step_ == Step::kRedis) return redis().Tick();
  if (step_ == Step::kOtherShape) return TickOtherShape();
  if (step_ == Step::kDial) dial_->Tick();
  if (step_ == Step::kCut || step_ == Step::kStopped) return;
  // What waits here has not been given up by the primary. And where this node itself has stood still, what the primary
  // said meanwhile has not been read yet.
  const auto silent = [&] {
    const bool listening = spool_ != nullptr ? spool_->wants_input() && !full_sync().arrived() : !waits_;
    return listening && !CompletesSnapshots() && now - heard_ms_ > int64_t{loop_->config().repl_timeout} * 1000;
  };
  if (silent() && channel_ != nullptr) Read();
  if (step_ == Step::kPause) return;
  if (silent()) return Fail("nothing was received for repl-timeout");
  if (waits_) OnProgress();
  if (held_) TickHeld();
  ScanAhead();
  if (channel_ == nullptr || step_ != Step::kStream) return;
  if (transfer_ == nullptr && !Follows()) return Fail(kOwnLogSwitched);
  NoteOrigin();
  const bool news = transfer_ == nullptr && acked_ != Position();
  Acknowledge(/*now=*/now - acked_ms_ >= (news ? kAckMs : kIdleAckMs));
}

}  // namespace skein::node
