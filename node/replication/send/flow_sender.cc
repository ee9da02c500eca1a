#include "node/replication/send/flow_sender.h"

#include <errno.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/config/check.h"
#include "node/config/implied_aof.h"
#include "node/net/connections.h"
#include "node/replication/loop_replication.h"
#include "node/replication/send/database_check.h"
#include "storage/base/kill_point.h"
#include "storage/log/history.h"
#include "storage/log/position.h"

namespace skein::node {
namespace {

// One frame of records, and what one call sends before others have their turn.
constexpr uint64_t kFrameBytes = 256u << 10, kSendBytes = 1u << 20;
constexpr size_t kPieces = 8;
constexpr std::string_view kLogReplaced = "the log has been replaced";
constexpr std::string_view kLacksUsers = "the replica is not known to be a member that has the current users";

}  // namespace

NewFlow DetachFlow(const Call& call) {
  auto& s = static_cast<ClientSession&>(*call.session);
  NewFlow flow;
  flow.channel =
      std::make_unique<FlowChannel>(std::exchange(s.fd, -1), s.tls != nullptr ? std::move(s.tls->stream) : nullptr);
  flow.admission = std::move(s.admission);
  flow.addr = s.st.addr;
  flow.client_id = s.st.id;
  flow.account = s.st.account;
  flow.login = s.st.login;
  flow.command = call.spec;
  flow.created_ms = s.st.created_ms;
  s.tls.reset();
  s.owner->Close(s);
  return flow;
}

FlowSender::FlowSender(LoopReplication* loop, ShardHost* host, NewFlow flow, AckBoard::Seat seat, uint64_t id,
                       Counts* counts)
    : loop_(loop),
      host_(host),
      flow_(std::move(flow)),
      seat_(std::move(seat)),
      id_(id),
      counts_(counts),
      messages_(loop->index()) {
  heard_ms_ = sent_ms_ = loop_->now_mono_ms();
  NoteMembership();
}

FlowSender::~FlowSender() { EndDelegation(); }

void FlowSender::CountOutput() { loop_->stats().CountReplicationOutput(flow_.channel->TakeWritten()); }

storage::Backlog* FlowSender::backlog() const {
  if (on_delegate()) return source_;  // the delegation ends before the backlog does
  storage::Log* const log = host_->log();
  return log == nullptr ? nullptr : log->backlog();
}

FlowClient NewFlow::Describe() const {
  return {.id = client_id,
          .addr = addr,
          .laddr = channel->Address(/*peer=*/false),
          .fd = channel->fd(),
          .created_ms = created_ms,
          .account = account,
          .login = login,
          .command = command};
}

FlowClient FlowSender::Client() const {
  const Delegation::Hold hold(delegation_);
  FlowClient client = flow_.Describe();
  client.last_io_ms = std::max(heard_ms_, sent_ms_);
  client.output = cursor_ == nullptr ? 0 : cursor_->lag();
  return client;
}

// ---- From where -----------------------------------------------------------------------------------------------------

void FlowSender::Refuse(std::string_view error) {
  LOG(WARNING) << Name() << ": refused: " << error;
  pending_ = "-" + std::string(error) + "\r\n";
  pending_sent_ = 0;
  const iovec piece{pending_.data(), pending_.size()};
  flow_.channel->Write(&piece, 1);
  pending_.clear();
  Close({});
}

std::vector<storage::Reign> FlowSender::ClaimedHistory() const {
  const storage::Log& log = *host_->log();
  // Under write-commit quorum, the election proves that this node has every acknowledged write.
  if (loop_->home().routing().governed()) return log.history();
  return storage::ClaimableHistory({log.end(), log.history()}, {flow_.request.end, flow_.request.history});
}

void FlowSender::Start() {
  storage::KillPoint("flow.asked");
  storage::Log* const log = host_->log();
  const bool asks_only = flow_.request.kind == LogsyncRequest::Kind::kAsk;
  const bool whole = flow_.request.kind == LogsyncRequest::Kind::kWhole;
  const std::optional<std::string> follows = loop_->role()->FollowedId(loop_->home().routing().governed());
  if (asks_only && !host_->loading() && loop_->node().shards().units().all_complete() && follows) {
    LogsyncAnswer answer;
    answer.kind = LogsyncAnswer::Kind::kKnows;
    LocalCopy& copy = loop_->copy();
    const bool following = loop_->role()->following();
    if (!copy.was_linked()) answer.snapshot_ms = copy.snapshot_ms();
    // A replica that was just moved here still has another shard's data, which its primary must not fetch.
    if (log != nullptr && !copy.origins().foreign(host_->index)) {
      answer.end = log->end();
      answer.history = following ? log->history() : ClaimedHistory();
      const bool leads = !following && loop_->home().routing().governs() && loop_->home().topology()->quorum.leading;
      if (leads && loop_->commits().gating())
        answer.committed = std::max<storage::Lsn>(1, loop_->exports().Limit(*host_, log->end()));
    }
    answer.follows = *follows;
    answer.primary_id = loop_->node().replication_id();
    Answer(answer);
    storage::KillPoint("flow.told");
    return Close({});
  }
  if (log == nullptr || host_->loading() || asks_only || !loop_->node().shards().units().all_complete()) {
    return Refuse("LOADING the shard is being synchronized with its own primary, or has no log; try again");
  }
  if (Withheld()) return Refuse("LOADING " + std::string(kLacksUsers) + "; try again");
  if (const uint8_t needed = host_->needed_level(); needed > LevelOf(flow_version()))
    return Refuse(ReplicaTooOld(needed));
  if (flow_.request.term != 0) {
    const bus::Topology* const topology = loop_->home().topology();
    if (topology == nullptr || !topology->quorum.leading || topology->quorum.term != flow_.request.term)
      return Refuse("LOADING this node is not the elected primary of the replica's term; try again");
    ShardSet& shards = loop_->node().shards();
    quorum_.emplace(shards.copies().Find(flow_.request.term, flow_.request.copy, shards.count(), replica()),
                    host_->index, flow_version() >= kLeaseFlowVersion ? &shards.copies().lease() : nullptr);
  }
  const Config& config = loop_->config();
  log->KeepBacklog(BacklogOfShard(config));
  source_ = log->backlog();
  // What has been appended is in the backlog from here on.
  log->Kick();
  const LogsyncRequest& r = flow_.request;
  // The members of a cluster get messages over the bus. Any other replica has only one storage shard.
  if (r.version >= kMessagesFlowVersion && r.shards == 1 && (!config.cluster_enabled || external_))
    gets_messages_ = loop_->locks()->outbox().broker().followers().Register(&messages_);
  if (r.history.empty()) seat_.LeaveStep();  // it has no data to be elected with
  constexpr storage::Lsn kNowhere = ~storage::Lsn{0};
  const storage::Lsn common =
      whole ? storage::CommonPoint(ClaimedHistory(), log->end(), r.history, r.end).value_or(kNowhere) : kNowhere;
  // Before the lock is released, or another loop could append a record that the replica cannot read.
  host_->shard()->effect_log().set_level(std::min(host_->shard()->effect_log().level(), LevelOf(r.version)));
  // What stands in the log behind its end may be of a level that it does not know: then it gets the state instead.
  const bool readable = r.end == log->end() || host_->shard()->effect_log().highest_level() <= LevelOf(r.version);
  if (common != kNowhere && common == r.end && readable) return Continue(r.end);
  if (common == log->end() && loop_->role()->following()) {
    return Refuse("LOADING this node is behind its own replica until it has caught up with its primary; try again");
  }
  if (whole && r.end != 0) counts_->partial_refused.fetch_add(1, std::memory_order_relaxed);
  if (common == kNowhere || !readable) return FullSync();
  LOG(INFO) << Name() << ": its log diverges at LSN " << common << "; it will reconnect without the " << r.end - common
            << " bytes after that";
  LogsyncAnswer answer;
  answer.kind = LogsyncAnswer::Kind::kParted;
  answer.common = common;
  answer.primary_id = loop_->node().replication_id();
  Answer(answer);
  storage::KillPoint("flow.parted");
  Close({});
}

void FlowSender::Answer(const LogsyncAnswer& answer) {
  const std::string line = Line(answer);
  // Its first bytes: there is room, or will be when it asks again.
  constexpr int kRoom = 256 << 10;
  setsockopt(flow_.channel->fd(), SOL_SOCKET, SO_SNDBUF, &kRoom, sizeof kRoom);
  for (size_t at = 0; at < line.size();) {
    const iovec piece{const_cast<char*>(line.data()) + at, line.size() - at};
    const ssize_t n = flow_.channel->Write(&piece, 1);
    if (n <= 0) return;
    at += static_cast<size_t>(n);
  }
}

std::string FlowSender::Line(const LogsyncAnswer& answer) const {
  LogsyncAnswer spoken = answer;
  spoken.version = std::min(flow_.request.version, kFlowVersion);
  spoken.guessed = loop_->copy().origins().has_guessed();
  if (loop_->config().cluster_enabled || !loop_->role()->following()) {
    spoken.transient = IsTransient(loop_->config());
  } else if (const DataOrigin origin = loop_->copy().origins().Of(host_->index); !origin.from_file) {
    spoken.transient = origin.source.transient;
    spoken.redis_id = origin.source.redis_id;
  }
  return "+" + EncodeAnswer(spoken) + (flow_.proof.empty() ? "" : " " + flow_.proof) + "\r\n";
}

std::string FlowSender::Head(LogsyncAnswer::Kind kind) const {
  LogsyncAnswer answer;
  answer.kind = kind;
  answer.primary_id = loop_->node().replication_id();
  return Line(answer);
}

void FlowSender::Continue(storage::Lsn from) {
  CHECK_LE(from, host_->log()->end());
  answer_ = Head(LogsyncAnswer::Kind::kContinue);
  ReportCommit(&answer_);
  counts_->partial.fetch_add(1, std::memory_order_relaxed);
  cursor_ = backlog()->Pin(from);
  // A flow that began beyond the limit could be closed before it has sent anything, and so could each later one.
  if (cursor_ != nullptr && !OverHardLimit()) {
    LOG(INFO) << Name() << ": partial resynchronization from LSN " << from << ", " << cursor_->lag()
              << " bytes from the backlog";
    pending_ = std::move(answer_);
    return GoOnline();
  }
  cursor_ = backlog()->Pin(backlog()->end());
  seat_.SetStage(AckBoard::Stage::kSending);
  StartStreamer(/*records=*/true, from, cursor_->lsn(), std::move(answer_));
}

void FlowSender::FullSync() {
  counts_->full.fetch_add(1, std::memory_order_relaxed);
  LOG(INFO) << Name() << ": full synchronization ("
            << (flow_.request.kind == LogsyncRequest::Kind::kWhole
                    ? "its log ends at LSN " + std::to_string(flow_.request.end)
                    : "it has none")
            << ")";
  reported_ = 0;
  cursor_.reset();
  spill_.reset();
  seat_.SetStage(AckBoard::Stage::kWaits);
  StartStreamer(
      /*records=*/false, 0, 0, Head(LogsyncAnswer::Kind::kFull));
}

void FlowSender::StartStreamer(bool records, storage::Lsn from, storage::Lsn to, std::string head) {
  storage::Thread thread;
  if (const absl::Status reserved = thread.Reserve("flow-feed"); !reserved.ok()) {
    if (head.empty()) return Close(TextOf(reserved));
    // The handshake has not been answered yet, so no synchronization has taken place.
    (records ? counts_->partial : counts_->full).fetch_sub(1, std::memory_order_relaxed);
    return Refuse("TRYAGAIN " + std::string(reserved.message()));
  }
  watch_.Close();
  lent_ = true;
  if (quorum_.has_value()) quorum_->SetConnected(false);
  from_ = from;
  FlowStreamer::Job job;
  job.shard = host_->index;
  job.records = records;
  job.from = from;
  job.to = to;
  job.spill = spill_.get();
  job.head = std::move(head);
  job.timeout_ms = int64_t{loop_->config().repl_timeout} * 1000;
  job.dir = loop_->config().dir;
  job.name = Name();
  job.on_begin = [id = id_, loop = loop_](storage::Lsn lsn) {
    if (FlowSender* const sender = loop->FindSender(id)) sender->OnSnapshotBegun(lsn);
  };
  job.done = [id = id_, node = &loop_->node(), index = loop_->index()](absl::StatusOr<storage::Lsn> reached) {
    node->Post(index, [id, reached = std::move(reached)](LoopReplication& loop) {
      if (FlowSender* const sender = loop.FindSender(id)) sender->OnFed(reached);
    });
  };
  streamer_ = std::make_unique<FlowStreamer>(flow_.channel.get(), loop_->node().data().flows(), std::move(job),
                                             std::move(thread));
  UpdateSendLimit();
}

std::string FlowSender::Name() const { return "replica " + flow_.addr + ", shard " + std::to_string(host_->index); }

void FlowSender::OnSnapshotBegun(storage::Lsn lsn) {
  if (closed_) return;
  // While the snapshot waited for another one.
  if (backlog() != source_) return Close(kLogReplaced);
  if (host_->needed_level() > LevelOf(flow_version())) return Close("it runs an older version: upgrade it first");
  storage::KillPoint("flow.base-begun");
  seat_.SetStage(AckBoard::Stage::kSending);
  host_->log()->Kick();
  if (backlog() != nullptr) cursor_ = backlog()->Pin(lsn);
}

void FlowSender::OnFed(absl::StatusOr<storage::Lsn> reached) {
  streamer_.reset();
  lent_ = false;
  CountOutput();
  heard_ms_ = loop_->now_mono_ms();
  if (closed_) return;
  if (absl::IsNotFound(reached.status())) {
    // The handshake has been answered, and only another one can begin a snapshot.
    if (rerun_) return Close("the AOF no longer contains the records that it needs");
    LOG(INFO) << Name() << ": the log does not reach back to LSN " << from_ << ": " << reached.status().message();
    counts_->partial.fetch_sub(1, std::memory_order_relaxed);
    counts_->partial_refused.fetch_add(1, std::memory_order_relaxed);
    return FullSync();
  }
  if (!reached.ok()) return Close(TextOf(reached.status()));
  if (backlog() != source_) return Close(kLogReplaced);
  if (from_ != 0 && !rerun_) {
    LOG(INFO) << Name() << ": partial resynchronization from LSN " << from_ << ", from the AOF up to " << *reached;
  }
  if (backlog() == nullptr) return Close("the backlog has been released");
  if (spill_ != nullptr && !spill_->exhausted()) {
    rerun_ = true;
    return StartStreamer(/*records=*/true, rerun_from_, 0, {});
  }
  spill_.reset();
  if (cursor_ == nullptr || cursor_->detached() || cursor_->lsn() != *reached) cursor_ = backlog()->Pin(*reached);
  if (cursor_ == nullptr) {
    // Its pin was given up meanwhile.
    rerun_ = true;
    rerun_from_ = *reached;
    host_->log()->Kick();
    cursor_ = backlog()->Pin(backlog()->end());
    return StartStreamer(/*records=*/true, rerun_from_, cursor_->lsn(), {});
  }
  GoOnline();
}

void FlowSender::GoOnline() {
  if (!watch_.Open(loop_->uv(), flow_.channel->fd(), [this](int events) { OnReady(events); })) {
    return Close("cannot poll the connection");
  }
  online_ = true;
  rerun_ = false;
  blocked_ = false;
  over_soft_since_ = 0;
  heard_ms_ = loop_->now_mono_ms();
  seat_.SetStage(AckBoard::Stage::kOnline);
  // The replica counts as online, and for min-replicas-to-write, from its first acknowledgement.
  asked_.received = std::max(asked_.received, cursor_->lsn());
  ask_due_ = asked_ != AckPayload{};
  if (quorum_.has_value()) quorum_->SetConnected(true);
  Probe(loop_->node().shards().copies().last_probe());
  later_ += EncodePing({host_->end(), loop_->now_unix_ms()});
  Watch();
  Send();
  Read();  // TLS may have read ahead
}

// ---- Out of memory --------------------------------------------------------------------------------------------------

bool FlowSender::drained() const {
  const Delegation::Hold hold(delegation_);
  return closed_ || (online_ && pending_.empty() && later_.empty() && !ask_due_ &&
                     !(quorum_.has_value() && quorum_->probe_due()) && frame_left_ == 0 && Sendable() == 0 &&
                     !hints_.Due(cursor_->lsn()) && messages_.due_at() > cursor_->lsn());
}

void FlowSender::OpenFrame(uint64_t bytes) {
  iovec pieces[kPieces];
  const size_t n = cursor_->Peek(pieces, kPieces, std::min(bytes, kFrameBytes));
  for (size_t i = 0; i < n; ++i) frame_left_ += pieces[i].iov_len;
  char head[kRecordsHeadSize];
  EncodeRecordsHead(cursor_->lsn(), pieces, n, head);
  pending_.append(head, sizeof head);
}

void FlowSender::CopyOpenFrame() {
  while (frame_left_ != 0) {
    iovec piece;
    cursor_->Peek(&piece, 1, frame_left_);
    pending_.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
    frame_left_ -= piece.iov_len;
    cursor_->Skip(piece.iov_len);
  }
}

void FlowSender::AddMessages() {
  // Copying this much costs less than a system call for each message.
  constexpr uint64_t kCopiedBytes = 16u << 10;
  while (pending_.size() < kFrameBytes && messages_.due_at() != MessageQueue::kNever) {
    if (messages_.due_at() <= cursor_->lsn()) {
      pending_ += messages_.Pop();
      continue;
    }
    const uint64_t before_message = Sendable();
    if (before_message == 0 || before_message > kCopiedBytes) return;
    OpenFrame(before_message);
    CopyOpenFrame();
  }
}

void FlowSender::Send() {
  const Delegation::Hold hold(delegation_);
  NoteMembership();
  if (Withheld()) return Close(kLacksUsers);
  if (!closed_) UpdateSendLimit();
  if (lent_) return KeepLimit();
  if (!online_ || closed_) return;
  if (backlog() != source_) return Close(kLogReplaced);
  if (cursor_->detached()) return Close("the backlog has been released");
  KeepLimit();
  if (closed_) return;
  if (rerun_ || (delegation_ != nullptr && delegation_->ended())) EndDelegation();
  if (blocked_) return Watch();
  Transmit();
  if (rerun_ && pending_.empty() && frame_left_ == 0) {
    // From disk, up to what is pinned.
    online_ = false;
    if (spill_ == nullptr) cursor_ = backlog()->Pin(backlog()->end());
    return StartStreamer(/*records=*/true, rerun_from_, cursor_->lsn(), {});
  }
  Watch();
}

void FlowSender::Transmit() {
  for (uint64_t total = 0; total < kSendBytes;) {
    iovec pieces[kPieces + 1];
    if (frame_left_ == 0) {
      if (!later_.empty()) pending_ += std::exchange(later_, {});
      if (std::exchange(ask_due_, false)) pending_ += EncodeAck(FrameType::kAsk, asked_);
      if (quorum_.has_value() && quorum_->probe_due()) pending_ += quorum_->TakeProbe();
      while (!rerun_ && pending_.size() < kFrameBytes && hints_.Due(cursor_->lsn())) pending_ += *hints_.Pop();
      if (!rerun_) AddMessages();
      const uint64_t sendable = rerun_ ? 0 : Sendable();
      // It takes no packet of its own, except from Tick.
      if (sendable != 0 || !pending_.empty()) ReportCommit(&pending_);
      if (sendable != 0) OpenFrame(sendable);
    }
    if (pending_.empty() && frame_left_ == 0) break;
    size_t count = 0;
    if (!pending_.empty()) pieces[count++] = {pending_.data() + pending_sent_, pending_.size() - pending_sent_};
    if (frame_left_ != 0) count += cursor_->Peek(pieces + count, kPieces, frame_left_);
    ssize_t n = flow_.channel->Write(pieces, count);
    if (n == -EAGAIN) {
      blocked_ = true;
      break;
    }
    if (n <= 0) {
      // It is gone. What it had acknowledged before is read first, and its end is what closes.
      blocked_ = true;
      break;
    }
    sent_ms_ = loop_->now_mono_ms();
    CountOutput();
    total += static_cast<uint64_t>(n);
    if (!pending_.empty()) {
      const size_t of_pending = std::min(static_cast<size_t>(n), pending_.size() - pending_sent_);
      pending_sent_ += of_pending;
      n -= static_cast<ssize_t>(of_pending);
      if (pending_sent_ == pending_.size()) {
        pending_.clear();
        pending_sent_ = 0;
      }
    }
    if (n > 0) {
      frame_left_ -= static_cast<uint64_t>(n);
      cursor_->Skip(static_cast<uint64_t>(n));
      storage::KillPoint("flow.records-sent");
    }
  }
}

void FlowSender::Watch() {
  const bool more = !drained();
  bool writing = more;
  // TLS may have to read before it can write.
  if (more && blocked_ && flow_.channel->tls() != nullptr && !flow_.channel->tls()->wants_write()) writing = false;
  watch_.Arm((delegation_ == nullptr ? UV_READABLE : 0) | (writing ? UV_WRITABLE : 0));
}

// ---- Its end --------------------------------------------------------------------------------------------------------

void FlowSender::EndStreamer() {
  if (!lent_) return;
  Close("this node is shutting down");
  streamer_.reset();
  lent_ = false;
}

void FlowSender::Tick() {
  const Delegation::Hold hold(delegation_);
  if (closed_) return;
  const Config& config = loop_->config();
  const int64_t now = loop_->now_mono_ms();
  // The replica may have connected before its new node record arrived.
  if (const absl::Status fits = CheckReplicaDatabases(loop_->home().topology(), flow_.request); !fits.ok())
    return Close(TextOf(fits));
  CountOutput();
  if (lent_) return Send();
  if (backlog() != source_ || cursor_->detached()) return Close(kLogReplaced);
  int64_t period = int64_t{config.repl_ping_replica_period} * 1000;
  if (config.cluster_enabled) period = std::clamp<int64_t>(config.cluster_node_timeout / 4, 50, period);
  if (now - sent_ms_ >= period && later_.empty()) {
    sent_ms_ = now;
    later_ += EncodePing({host_->end(), loop_->now_unix_ms()});
  }
  if (!blocked_) ReportCommit(&later_);
  Send();
  if (quorum_.has_value()) quorum_->Watch(host_->end(), now);
  const auto silent = [&] { return !closed_ && !lent_ && now - heard_ms_ > int64_t{config.repl_timeout} * 1000; };
  // Where this node itself has stood still, what the replica said meanwhile has not been read yet.
  if (silent()) Read();
  if (silent()) Close("nothing was received for repl-timeout");
}

// Clients may wait for what it had acknowledged just before: its place is given up once every loop has looked.
void FlowSender::OnEnd(std::string_view why) {
  const Delegation::Hold hold(delegation_);
  if (on_delegate()) return CloseAtHome(&FlowSender::OnEnd, why);
  if (closed_) return;
  last_seat_ = std::move(seat_);
  Close(why);
  loop_->node().commit_signals().CheckAcks([id = id_, node = &loop_->node(), home = loop_->index()] {
    node->Post(home, [id](LoopReplication& loop) {
      if (FlowSender* const sender = loop.FindSender(id)) sender->GiveUpSeat();
    });
  });
}

void FlowSender::GiveUpSeat() {
  last_seat_ = AckBoard::Seat();
  loop_->ReapLater();
}

void FlowSender::Close(std::string_view why) {
  const Delegation::Hold hold(delegation_);
  if (on_delegate()) return CloseAtHome(&FlowSender::Close, why);
  if (closed_) return;
  EndDelegation();
  closed_ = true;
  CountOutput();
  if (quorum_.has_value()) quorum_->SetConnected(false);
  quorum_.reset();
  if (!why.empty()) {
    LOG(WARNING) << Name() << ": connection closed: " << why;
  }
  seat_ = AckBoard::Seat();
  flow_.admission = Admission();
  gets_messages_.reset();
  cursor_.reset();
  online_ = false;
  watch_.Close();
  if (streamer_ != nullptr) streamer_->Cancel();
  if (spill_ != nullptr) spill_->Cancel();
  // Ends what waits for it; the descriptor closes with this object.
  if (lent_) {
    flow_.channel->Cut();
  } else {
    shutdown(flow_.channel->fd(), SHUT_WR);
  }
  loop_->ReapLater();
}

}  // namespace skein::node
