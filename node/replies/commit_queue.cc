#include "node/replies/commit_queue.h"

#include <algorithm>
#include <utility>

#include "node/api/refusals.h"
#include "node/config/commit_modes.h"
#include "storage/base/runbook.h"
#include "storage/log/spare_space.h"

namespace skein::node {
namespace {

// Whether the session's next reply is a refusal, and the writes that it must wait for may not have run yet.
bool RefusalAwaitsPipeline(ClientSession& s) {
  if (s.park != Park::kProgress && s.park != Park::kTurn) return false;
  return !s.barriers.empty() && s.barriers.front().refusal && !s.barriers.back().write &&
         !s.barriers.back().follows_write;
}

}  // namespace

CommitQueue::CommitQueue(EventLoop* loop, Node* node, ShardLocks* locks, HomeShards* home, Connections* connections,
                         LogFollowers* followers, ReplyMeter* meter, WaitListener on_wait)
    : loop_(loop),
      node_(node),
      locks_(locks),
      shards_(locks->shards()),
      home_(home),
      connections_(connections),
      followers_(followers),
      meter_(meter),
      on_wait_(std::move(on_wait)) {
  Reset();
}

void CommitQueue::Reset() {
  waits_.Reset(probe_queue() + 1);
  heads_.assign(probe_queue() + 1, QueueHead());
  failures_.assign(shards_.count(), std::string());
  known_committed_.assign(shards_.count(), 0);
  points_.Reset(shards_.count());
  for (ClientSession* s : connections_->sessions()) {
    CHECK(s->barriers.empty());
    s->wrote.clear();
    s->gate = Gate::kNone;
    s->wait_registered = false;
    if (s->exec != nullptr) s->exec->points.clear();
  }
}

void CommitQueue::Configure() {
  const Config& config = loop_->config();
  logged_ = config.appendonly && node_->data().logged();
  resolves_ = ModeOf(config).unattended;
  points_.Configure(config, logged_);
  std::ranges::fill(known_committed_, 0);
  // What waits may have to wait for something else now.
  waits_.LookAgain();
  if (config.appendonly || points_.uses_memory_logs()) return;
  // The log has ended: what is not durable now will not be.
  if (!held_.empty()) ReleaseHeld();
  ReleaseDurable();
  for (uint32_t shard = 0; shard < failures_.size(); ++shard) {
    if (waits_.empty(shard)) continue;
    FailShard(shard, "MISCONF the AOF was disabled, and the last writes may not be on disk" +
                         storage::SeeRunbook("switched-off"));
  }
}

void CommitQueue::OnTopology(const bus::Topology& topology) {
  // This node's own log is no longer judged by a successor.
  if (topology.quorum.leading || !topology.quorum.governed) outcomes_.GiveUp();
  if (const CommitFailure ended = fence_.Preview(topology)) {
    ReleaseDurable();
    if (resolves_ && !topology.quorum.leading) outcomes_.Begin(fence_.term(), fence_.AnsweredProbe());
    FailUnconfirmed(ended);
  }
  const CommitFailure stopped = fence_.Apply(topology, shards_.count());
  points_.Configure(loop_->config(), logged_);
  std::ranges::fill(known_committed_, 0);
  if (stopped) ReleaseDurable();
  FailUnconfirmed(stopped);
  outcomes_.Review();
  if (!waits_.empty()) waits_.LookAgain();
}

CommitInputs CommitQueue::Inputs() const {
  const bus::Bus* const bus = node_->bus();
  const int64_t now = loop_->now_mono_ms();
  return {.acks = &shards_.acks(),
          .now_ms = now,
          .node_timeout_ms = loop_->config().cluster_node_timeout,
          .min_replicas = loop_->config().min_replicas_to_write,
          .has_lease = bus == nullptr || bus->writable_until_ms() > now,
          .is_replica = home_->gate().guard.replica,
          .awaits_outsiders = !ModeOf(loop_->config()).unattended};
}

LogWaits::Reached CommitQueue::ReachedOf(uint32_t shard) {
  if (shard == probe_queue()) return {.committed = fence_.AnsweredProbe(), .durable = 0};
  const storage::Log& log = *this->log(shard);
  // Nothing stays queued for a sync that cannot come. Whoever is woken looks at the log itself.
  const bool never_syncs = points_.uses_memory_logs() && !loop_->config().appendonly;
  return {.committed = Committed(shard, log),
          .durable = never_syncs ? UINT64_MAX : log.durable(),
          .written = log.written()};
}

// ---- Holding and releasing

void CommitQueue::HoldSeveral(ClientSession& s, size_t begin, std::span<const LogPoint> points) {
  // The reply is that of a write even if the storage shard that fails it was only read.
  const bool write = std::ranges::any_of(points, &LogPoint::write);
  LeaseCheck lease;
  for (LogPoint point : points) {
    point.write = write;
    if (point.wrote != 0) NoteWrite(s, point);
    if (point.need != 0) AddBarrier(s, begin, s.out.size(), point, &lease, /*may_merge=*/false);
  }
}

bool CommitQueue::NeedsProbe(const ClientSession& s, const LogPoint& point, LeaseCheck* lease) {
  // A record that every copy has taken proves as much as a probe.
  if (!point.fenced || !point.probes || point.wrote != 0) return false;
  // A write that changed nothing, such as SADD of a member, would be lost if this node had been replaced.
  if (!point.read_only) return true;
  const QuorumReads reads = s.st.quorum_reads.value_or(QuorumReadsOf(loop_->config()));
  if (reads != QuorumReads::kLease) return reads == QuorumReads::kLinearizable;
  // The loop's cached clocks may have been read before a pause of this process, and the request sent after it.
  if (!lease->has_value()) *lease = fence_.CheckLease(ReadBootNanos());
  return !**lease;
}

void CommitQueue::AddBarrier(ClientSession& s, size_t begin, size_t end, const LogPoint& point, LeaseCheck* lease,
                             bool may_merge) {
  if (s.exec != nullptr) [[unlikely]]
    return s.exec->points.push_back({.shard = point.shard,
                                     .write = point.write,
                                     .fenced = point.fenced,
                                     .need = point.need,
                                     .wrote = point.wrote,
                                     .read_only = point.read_only});
  if (begin >= end) return;
  const uint32_t shard = point.shard;
  // The writes that a failed log holds have been answered with INDOUBT. Only write-commit memory lets reads see them.
  if (!failures_[shard].empty() && !(point.write && point.wrote != 0) && !points_.on_disk() && !awaits_replicas())
      [[unlikely]]
    return;
  const bool write = point.write;
  const uint64_t probe = NeedsProbe(s, point, lease) ? fence_.RequestProbe() : 0;
  const bool syncs = point.synced && AwaitsSync(shard, point.need);
  if (probe == 0 && !write && point.need <= known_committed_[shard] && point.wrote == 0 && !syncs) return;
  const uint64_t from = s.out_base + begin, to = s.out_base + end;
  const bool listed = point.fenced && Resolves(s);
  const auto list = [&] {
    if (!listed) return;
    s.held_replies.Push(HeldReply{from, to, point.need, point.wrote_after, probe, static_cast<uint16_t>(shard),
                                  point.slot, write, point.wrote != 0, point.only_logs});
  };
  if (may_merge && !syncs && !s.barriers.empty()) {
    Barrier& last = s.barriers.back();
    // (Not where several shards' barriers stand over the same bytes.)
    const bool alone = s.barriers.size() < 2 || s.barriers[s.barriers.size() - 2].begin != last.begin;
    // The barrier that the session waits for must not move, or a client that keeps writing would get no reply.
    const bool awaited = s.gate == Gate::kQueue && s.barriers.size() == 1;
    if (last.shard == shard && last.end == from && last.write == write && last.fenced == point.fenced && alone &&
        !awaited && !last.refusal && !last.synced) {
      // The same batch, the same write or sync.
      last.end = to;
      last.lsn = std::max(last.lsn, point.need);
      last.probe = std::max(last.probe, probe);
      last.listed &= listed;
      ++last.replies;
      return list();
    }
  }
  storage::Log* const log = this->log(shard);
  if (log == nullptr) return;
  if (point.wrote == 0 && probe == 0 && !syncs && !(point.fenced && fence_.deposed())) {
    const storage::Lsn committed = Committed(shard, *log);
    if (point.fenced && fence_.active()) known_committed_[shard] = committed;
    if (committed >= point.need && !(write && points_.CheckWrite(shard, point.need))) return;
  }
  Barrier barrier{from, to, point.need, shard, 1, loop_->latest_cycles(), write, point.fenced};
  barrier.probe = probe;
  barrier.listed = listed;
  barrier.synced = syncs;
  PushBarrier(s, barrier);
  list();
  // The loop that has appended it may be busy.
  locks_->NoteUnwritten(shard);
}

void CommitQueue::PopBarrier(ClientSession& s) {
  s.barriers.Pop();
  if (s.barriers.empty()) return s.held_replies.Clear();
  while (!s.held_replies.empty() && s.held_replies.front().end <= s.barriers.front().begin) s.held_replies.Pop();
}

bool CommitQueue::AwaitsSync(uint32_t shard, storage::Lsn lsn) const {
  return logged_ && log(shard) != nullptr && log(shard)->durable() < lsn;
}

void CommitQueue::PushBarrier(ClientSession& s, Barrier barrier) {
  barrier.follows_write = !s.barriers.empty() && (s.barriers.back().write || s.barriers.back().follows_write);
  s.barriers.Push(barrier);
  if (s.gate != Gate::kNone) return;
  s.gate = Gate::kTurn;
  held_.push_back(s.st.id);
}

void CommitQueue::HoldRefusal(ClientSession& s, size_t begin, RefusalKind refusal) {
  if (s.exec != nullptr || begin >= s.out.size()) return;
  if (refusal != (home_->routing().unsharded() ? RefusalKind::kNotPrimary : RefusalKind::kReroute)) return;
  const HeldReply reply{.begin = s.out_base + begin, .end = s.out_base + s.out.size(), .refusal = true};
  if (s.gate == Gate::kOutcome) s.held_replies.Push(reply);
  if (!fence_.active() || fence_.deposed() || log(0) == nullptr || s.refusal_awaits.has_value()) return;
  Barrier barrier{reply.begin, reply.end, 0, 0, 1, loop_->latest_cycles(), /*write=*/false};
  barrier.refusal = true;
  barrier.listed = Resolves(s);
  PushBarrier(s, barrier);
  if (barrier.listed) s.held_replies.Push(reply);
  s.refusal_awaits = UINT32_MAX;
}

void CommitQueue::UpdateRefusal(ClientSession& s) {
  const auto pending = [this](const Barrier& b) {
    return b.write && b.fenced && (fence_.deposed() || Committed(b.shard, *log(b.shard)) < b.lsn);
  };
  uint32_t& last = *s.refusal_awaits;
  last = std::min(last, static_cast<uint32_t>(s.barriers.size() - 1));
  while (last != 0 && !pending(s.barriers[last])) --last;
  Barrier& refusal = s.barriers.front();
  refusal.shard = s.barriers[last].shard;
  refusal.lsn = last != 0 ? s.barriers[last].lsn : 0;
  refusal.fenced = last != 0;
}

void CommitQueue::ReleaseHeld() {
  SessionIo& io = connections_->io();
  suspended_ = 0;
  std::erase_if(held_, [&](uint64_t id) {
    ClientSession* const s = connections_->Find(id);
    if (s == nullptr || s->gate != Gate::kTurn) return true;
    if (s->executing) return false;  // its output must stay in place
    if (RefusalAwaitsPipeline(*s)) [[unlikely]] {
      ++suspended_;
      return false;
    }
    s->gate = Gate::kNone;
    PassBarriers(*s);
    io.FlushSoon(*s);
    return true;
  });
  io.FlushAnswered();
}

void CommitQueue::PassBarriers(ClientSession& s, bool waited) {
  if (s.executing) {
    if (std::exchange(s.gate, Gate::kTurn) != Gate::kTurn) held_.push_back(s.st.id);
    return;
  }
  const uint64_t now = waited ? ReadCycles() : 0;
  while (!s.barriers.empty()) {
    const Barrier& b = s.barriers.front();
    if (b.refusal) [[unlikely]]
      UpdateRefusal(s);
    const storage::Lsn committed = Committed(b.shard, *log(b.shard));
    const bool probed = b.probe == 0 || fence_.AnsweredProbe() >= b.probe;
    const CommitFailure rejected = b.write && committed >= b.lsn ? points_.CheckWrite(b.shard, b.lsn) : CommitFailure();
    if (b.fenced && fence_.deposed()) {
      FailBarriers(s, fence_.deposed(), [](const Barrier& other) { return other.fenced; });
    } else if (rejected) {
      // No replica is left to wait for. Later writes fail together with this one, unless they may still be confirmed.
      FailBarriers(s, rejected, [shard = b.shard, committed](const Barrier& other) {
        return other.shard == shard && other.write && other.lsn <= committed;
      });
    } else if (b.synced && committed >= b.lsn && AwaitsSync(b.shard, b.lsn)) {
      if (FailureOf(b.shard)) {
        FailBarriers(s, b.shard);
        continue;
      }
      log(b.shard)->AskSync(b.lsn);
      waits_.AddDisk(b.shard, b.lsn, s.st.id, /*wait=*/false);
      s.gate = Gate::kQueue;
      return;
    } else if (committed >= b.lsn && probed) {
      if (waited) {
        const double nanos = loop_->rate().Nanos(now - b.since);
        loop_->stats().commit_waits.Add(static_cast<uint64_t>(nanos), b.replies);
        meter_->CountCommitWait(now - b.since, b.replies);
        loop_->latency_monitor().Note(awaits_replicas() ? LatencyEvent::kReplicaWait : LatencyEvent::kSyncWait,
                                      static_cast<int64_t>(nanos / 1'000'000));
      }
      if (b.refusal) s.refusal_awaits.reset();
      PopBarrier(s);
    } else if (committed < b.lsn && FailureOf(b.shard)) {
      FailBarriers(s, b.shard);
    } else {
      committed >= b.lsn ? waits_.AddReply(probe_queue(), b.probe, s.st.id) : waits_.AddReply(b.shard, b.lsn, s.st.id);
      if (awaits_replicas()) ExpectAcks(/*now=*/false);  // before the log is looked at once more (log_waits.h)
      s.gate = Gate::kQueue;
      return;
    }
  }
}

bool CommitQueue::ReleaseDurable() {
  const bool released = waits_.Release([this](uint32_t shard) { return ReachedOf(shard); },
                                       [this](uint32_t shard, const LogWaits::Waiter& first) {
                                         if (first.session_id == 0) return followers_->OnDurable(shard);
                                         ClientSession* const s = connections_->Find(first.session_id);
                                         if (s == nullptr) return;
                                         if (first.wait) return on_wait_(*s, {});
                                         s->gate = Gate::kNone;
                                         PassBarriers(*s, /*waited=*/true);
                                         connections_->io().Touch(*s);
                                       });
  UpdateRepliesWait();
  return released;
}

bool CommitQueue::Announce() {
  UpdateRepliesWait();
  return !waits_.Announce(points_.on_disk()) || !waits_.AnyReached([this](uint32_t shard) { return ReachedOf(shard); });
}

// ---- Replicas

void CommitQueue::NotifyAcks(bool wake) {
  if (!awaits_acks_.load()) return;
  acks_.store(true);
  if (wake) loop_->Wake();
}

void CommitQueue::ExpectAcks(bool now) {
  awaits_acks_.store(true);
  if (now) NotifyAcks(/*wake=*/true);
}

void CommitQueue::TakeAcks(absl::FunctionRef<bool()> others_wait) {
  acks_.store(false);
  if (awaits_replicas()) {
    // Remembered, as who has acknowledged may be gone in a moment.
    for (uint32_t shard = 0; shard < failures_.size(); ++shard) {
      if (const storage::Log* const log = this->log(shard)) Committed(shard, *log);
    }
    waits_.LookAgain();
  }
  if (!others_wait() && (!awaits_replicas() || waits_.empty())) awaits_acks_.store(false);
}

void CommitQueue::OnLeadership(bool primary) {
  if (!primary) return FailUnconfirmed(points_.OnDemotion());
  // No reply waits for replicas to confirm what the node already has.
  for (ShardHost* host : shards_.hosts()) points_.OnPromotion(host->index, host->end());
}

bool CommitQueue::AnyHasWaited(int64_t ms) const {
  const double limit_nanos = static_cast<double>(ms) * 1e6;
  const uint64_t now = ReadCycles();
  return std::ranges::any_of(connections_->sessions(), [&](const ClientSession* s) {
    if (s->gate != Gate::kQueue || s->barriers.empty()) return false;
    const uint64_t since = s->barriers.front().since;
    return now > since && loop_->rate().Nanos(now - since) > limit_nanos;
  });
}

void CommitQueue::ReportWaits() {
  const int64_t now = loop_->now_mono_ms();
  for (uint32_t queue = 0; queue < heads_.size(); ++queue) {
    const LogWaits::Waiter* const first = waits_.FirstReply(queue);
    QueueHead& head = heads_[queue];
    if (first == nullptr) {
      head = {};
      continue;
    }
    // The queue's lack of progress also shows a stall after the clients have timed out and disconnected.
    if (head.lsn == 0 || first->lsn > head.lsn) head = {first->lsn, now};
    int64_t wait_ms = now - head.since_ms;
    if (const ClientSession* const s = connections_->Find(first->session_id); s != nullptr && !s->barriers.empty()) {
      const uint64_t since = s->barriers.front().since, cycles = std::max(ReadCycles(), since) - since;
      wait_ms = std::max(wait_ms, static_cast<int64_t>(loop_->rate().Nanos(cycles) / 1e6));
    }
    const bool unsynced = queue != probe_queue() && points_.on_disk() && log(queue)->durable() < first->lsn;
    meter_->health().NoteCommitWait(wait_ms, /*own_disk=*/unsynced || !awaits_replicas(), now);
  }
}

void CommitQueue::Tick() {
  outcomes_.Review();
  ReportWaits();
  UpdateRepliesWait();
  FailUnconfirmed(points_.OnTick([this](int64_t ms) { return !waits_.empty() && AnyHasWaited(ms); }));
}

// ---- Failures

void CommitQueue::CheckLogs() {
  for (ShardHost* host : shards_.hosts()) {
    const storage::Log* const log = host->current_log();
    if (log == nullptr) continue;
    const absl::Status status = log->MayWrite();
    const bool failed = absl::IsFailedPrecondition(status) && !storage::StillStores(status);
    // Nobody waits for what may never come.
    if (failed == failures_[host->index].empty()) FailShard(host->index, failed ? std::string(status.message()) : "");
  }
}

void CommitQueue::FailUnconfirmed(CommitFailure why) {
  if (!why) return;
  failing_ = why;
  // What was executed in this turn stands in no queue yet.
  for (const uint64_t id : held_) {
    if (ClientSession* const s = connections_->Find(id); s != nullptr && s->gate == Gate::kTurn) PassBarriers(*s);
  }
  for (uint32_t shard = 0; shard < failures_.size(); ++shard) FailReplies(shard, waits_.TakeReplies(shard));
  for (LogWaits::Queue probes = waits_.TakeReplies(probe_queue()); !probes.empty(); probes.pop()) {
    ClientSession* const s = connections_->Find(probes.top().session_id);
    if (s == nullptr || s->gate == Gate::kOutcome) continue;
    s->gate = Gate::kNone;
    const auto unanswered = [this](const Barrier& b) { return b.probe > fence_.AnsweredProbe(); };
    if (!s->barriers.empty() && !s->executing) FailBarriers(*s, why, unanswered);
    PassBarriers(*s);
    connections_->io().Touch(*s);
  }
  failing_ = {};
}

void CommitQueue::FailShard(uint32_t shard, const std::string& why) {
  failures_[shard] = why;
  if (why.empty()) return;
  LogWaits::Queues waits = waits_.Take(shard);
  for (; !waits.disk.empty(); waits.disk.pop()) {
    const LogWaits::Waiter& waiter = waits.disk.top();
    ClientSession* const s = connections_->Find(waiter.session_id);
    if (s != nullptr) waiter.wait ? on_wait_(*s, why) : waits.replies.push(waiter);
  }
  FailReplies(shard, std::move(waits.replies));
}

void CommitQueue::FailAllShards(const std::string& why) {
  outcomes_.GiveUp();
  if (waits_.empty()) return;
  for (uint32_t shard = 0; shard < failures_.size(); ++shard) FailShard(shard, why);
}

void CommitQueue::FailFenced(ClientSession& s) {
  s.gate = Gate::kNone;
  if (!s.barriers.empty() && !s.executing)
    FailBarriers(s, {kDeposed, /*retryable=*/true}, [](const Barrier& b) { return b.fenced; });
  PassBarriers(s);
  connections_->io().Touch(s);
}

void CommitQueue::FailReplies(uint32_t shard, LogWaits::Queue replies) {
  for (; !replies.empty(); replies.pop()) {
    ClientSession* const s = connections_->Find(replies.top().session_id);
    if (s == nullptr || s->gate == Gate::kOutcome) continue;
    s->gate = Gate::kNone;
    if (!s->barriers.empty() && !s->executing) FailBarriers(*s, shard);
    PassBarriers(*s);
    connections_->io().Touch(*s);
  }
}

void CommitQueue::FailBarriers(ClientSession& s, uint32_t shard) {
  FailBarriers(s, FailureOf(shard), [shard](const Barrier& b) { return b.shard == shard; });
}

void CommitQueue::FailBarriers(ClientSession& s, CommitFailure why, absl::FunctionRef<bool(const Barrier&)> fails) {
  s.references.CopyInto(&s.out);
  s.held_replies.Clear();  // their positions change
  // Input that has not been executed yet may also hold writes.
  bool beside_writes = s.query_buffer_used() != 0 || s.deferred_ticket != 0;
  size_t last_failed_write = 0;
  for (size_t i = 0; i < s.barriers.size(); ++i) {
    const Barrier& b = s.barriers[i];
    beside_writes |= b.write || b.follows_write;
    if (b.write && fails(b)) last_failed_write = i;
  }
  const std::string no_effect =
      why.retryable && home_->routing().unsharded() ? WithCode("MASTERDOWN", why.error) : std::string(why.error);
  Buffer error, in_doubt;
  if (why.retryable && s.st.forwarded) error.Append(s.relay->unconfirmed_mark());
  ReplyWriter(&error, s.st.resp)
      .Error(why.retryable && beside_writes ? InDoubt(why.error, kPipelineInDoubt) : no_effect);
  ReplyWriter(&in_doubt, s.st.resp).Error(InDoubt(why.error));
  constexpr size_t kErrorRoom = 512;  // more than any of these errors adds to `why.error`
  size_t errors = 0;
  for (size_t i = 0; i < s.barriers.size(); ++i) errors += s.barriers[i].replies + 1;
  Buffer out;
  if (!s.Reserve(&out, s.unsent_bytes() + errors * (why.error.size() + kErrorRoom))) {
    // The client has been dropped, so none of its replies will be sent.
    s.barriers.Clear();
    return s.refusal_awaits.reset();
  }
  out.Append({s.out.data() + s.sent, static_cast<size_t>(s.barriers.front().begin - s.out_base) - s.sent});
  const uint64_t base = s.out_base + s.sent;
  uint64_t at = s.barriers.front().begin;  // of the old stream
  const auto copy_to = [&](uint64_t position) {
    out.Append({s.out.data() + (at - s.out_base), static_cast<size_t>(position - at)});
    at = position;
  };
  Fifo<Barrier> kept;
  for (size_t i = 0; i < s.barriers.size(); ++i) {
    const Barrier& b = s.barriers[i];
    if (b.end <= at) continue;  // the same replies, already answered with the error
    copy_to(b.begin);
    const uint64_t begin = base + out.size();
    if (b.refusal && i < last_failed_write) {
      if (s.st.forwarded) out.Append(s.relay->unconfirmed_mark());
      ReplyWriter(&out, s.st.resp).Error(InDoubt(why.error, kPipelineInDoubt));
      s.refusal_awaits.reset();
      at = b.end;
      continue;
    }
    if (!b.refusal && fails(b)) {
      for (uint32_t n = 0; n < b.replies; ++n) out.Append((b.write ? in_doubt : error).view());
      loop_->stats().commit_failures += b.replies;
      meter_->CountUndelivered(b.write ? in_doubt.view().substr(1) : std::string_view(no_effect), b.replies);
      at = b.end;
      // A reply of several shards stands here once for each.
      while (!kept.empty() && kept.back().begin == begin) kept.PopBack();
      continue;
    }
    Barrier moved = b;
    moved.listed = false;
    moved.begin = begin;
    moved.end = begin + (b.end - b.begin);
    kept.Push(moved);
    // Another barrier of the same bytes may follow; the bytes are copied when the last of them has been seen.
    if (i + 1 == s.barriers.size() || s.barriers[i + 1].begin != b.begin) copy_to(b.end);
  }
  copy_to(s.out_base + s.out.size());
  s.out = std::move(out);
  s.out_base = base;
  s.sent = 0;
  s.barriers = std::move(kept);
}

}  // namespace skein::node
