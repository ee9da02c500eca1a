// Replies that wait for their commit point: a queue a shard, ordered by LSN, served when the log's writer has got on.
#include <time.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "node/config/check.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replica_control.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"
#include "node/shards/snapshot_slicer.h"
#include "storage/base/runbook.h"

namespace skein::node {
storage::Log* LoopImpl::log(uint32_t shard) const { return node_->log(shard); }

void LoopImpl::ApplyGating() {
  logged_ = config_->appendonly && node_->data().logged();
  const bool gating = logged_;
  const bool for_disk = EffectiveCommit(*config_) != WriteCommit::kMemory;
  // What waits may have to wait for something else now.
  if (for_disk != for_disk_) waits_.LookAgain();
  for_disk_ = for_disk;
  const bool for_replica = config_->write_commit == WriteCommit::kReplica;
  if (for_replica != for_replica_) waits_.LookAgain();
  for_replica_ = for_replica;
  if (gating && !gating_) {
    // Until now nobody has kept the slots' own: whoever looks at what was written before waits for all of it.
    for (ShardHost* host : own_hosts_) {
      if (host->log() != nullptr) host->whole = host->log()->end();
    }
  }
  gating_ = gating;
  if (!config_->appendonly) {
    // In Redis's words.
    for (ClientSession* s : std::vector<ClientSession*>(sessions_)) {
      if (s->wait != nullptr && s->wait->what.local) FinishWait(*s, kNoAppendOnly);
    }
    // The log has ended: what is not durable now will not be.
    ReleaseHeld();
    if (!waits_.empty()) OnLogProgress();
    for (uint32_t shard = 0; shard < failures_.size(); ++shard) {
      if (waits_.empty(shard)) continue;
      FailShard(shard, "MISCONF the log was switched off, and what was written last is not known to be on disk" +
                           storage::SeeRunbook("switched-off"));
    }
  }
  if (!logged_) return;
  std::vector<uint64_t> ids;
  ids.swap(log_waiters_);
  for (const uint64_t id : ids) {
    if (ClientSession* const s = Find(id)) PassWait(*s);
  }
}

absl::Status LoopImpl::MayWrite(const ShardHost& host) const {
  if (guard_.reshaping) [[unlikely]]
    return absl::OkStatus();  // nothing waits for room that will not be: the guard refuses it
  if (frozen_until_ms_ != 0) [[unlikely]] {
    // A node that stops waits for nobody to take over; its clients ask again elsewhere.
    if (draining_) return absl::FailedPreconditionError("CLUSTERDOWN this node is stopping");
    return absl::UnavailableError("frozen");
  }
  if (saver_ != nullptr && saver_->refuses_writes()) [[unlikely]]
    return absl::FailedPreconditionError(saver_->refusal());
  return host.shard->MayWrite();
}

void LoopImpl::HoldBack(ClientSession& s) {
  if (s.gate != Gate::kNone) return;
  s.gate = Gate::kTurn;
  held_.push_back(s.st.id);
}

void LoopImpl::RegisterGate(ClientSession& s) {
  const Barrier& b = s.barriers.front();
  waits_.AddReply(b.shard, b.lsn, s.st.id);
  if (for_replica_) awaits_acks_.store(true);  // before the log is looked at once more (log_waits.h)
  s.gate = Gate::kQueue;
}

LogWaits::Reached LoopImpl::ReachedOf(uint32_t shard) const {
  const storage::Log& log = *this->log(shard);
  return {.committed = Committed(shard, log), .durable = log.durable()};
}

ReplicaCommit::Rules LoopImpl::CommitRules() const {
  const bus::Bus* const bus = node_->bus();
  return {.now_ms = mono_ms_,
          .patience_ms = ReplicaPatienceMs(config_->cluster_node_timeout),
          .min_replicas = config_->min_replicas_to_write,
          .has_lease = bus == nullptr || bus->writable_until_ms() > mono_ms_};
}

storage::Lsn LoopImpl::Confirmed(uint32_t shard, storage::Lsn here) const {
  if (guard_.replica) return here;
  return replica_commit_.Confirmed(node_->control().board(), CommitRules(), shard, here);
}

bool LoopImpl::EnoughReplicasHave(uint32_t shard, storage::Lsn lsn) const {
  return !counts_replicas() ||
         replica_commit_.Received(node_->control().board(), config_->min_replicas_to_write, shard) >= lsn;
}

void LoopImpl::ConfirmExistingData() {
  for (uint32_t shard = 0; shard < failures_.size(); ++shard) replica_commit_.Begin(shard, node_->ShardEnd(shard));
}

void LoopImpl::FailUnconfirmed(std::string_view why) {
  if (!for_replica_) return;
  const std::vector<std::string> before = failures_;
  for (std::string& failure : failures_) {
    if (failure.empty()) failure = why;
  }
  // What was executed in this turn stands in no queue yet.
  for (const uint64_t id : held_) {
    if (ClientSession* const s = Find(id); s != nullptr && s->gate == Gate::kTurn) PassBarriers(*s);
  }
  for (uint32_t shard = 0; shard < failures_.size(); ++shard) FailReplies(shard, waits_.TakeReplies(shard));
  failures_ = before;
}

void LoopImpl::ReleaseHeld() {
  for (size_t i = 0; i < held_.size(); ++i) {
    ClientSession* const s = Find(held_[i]);
    if (s == nullptr || s->gate != Gate::kTurn) continue;
    s->gate = Gate::kNone;
    PassBarriers(*s);
    FlushSoon(*s);
  }
  held_.clear();
  FlushAnswered();
}

// The last thing before the loop waits for events.
void LoopImpl::OnPrepare() {
  latency_monitor_.Note(LatencyEvent::kLoopTurn, static_cast<int64_t>(uv_now(&uv_) - turn_began_ms_));
  if (waits_.worth_a_look()) {
    // What is let go may execute commands, which may wait in their turn.
    constexpr int kPasses = 2;
    for (int pass = 0; pass < kPasses && ReleaseDurable(); ++pass) EndOfBatch();
    if (waits_.Announce(for_disk_) && waits_.AnyReached([this](uint32_t shard) { return ReachedOf(shard); })) {
      mailbox_.Wake();
    }
  }
  // What these commands have appended, or timers, the end of this turn writes: it comes at once.
  const bool dirty = std::any_of(own_hosts_.begin(), own_hosts_.end(), [](const ShardHost* h) { return h->dirty; });
  if (dirty || !held_.empty() || !answers_.empty() || !resume_later_.empty()) return mailbox_.Wake();
  Gather();
}

void LoopImpl::Gather() {
  const bool busy = waits_.worth_a_look() || slicer_->busy();
  const int64_t nanos = gathering_.PauseNanos(mono_ms_);
  if (nanos == 0 || busy) return;
  const timespec pause{0, nanos};
  clock_nanosleep(CLOCK_MONOTONIC, 0, &pause, nullptr);
}

void LoopImpl::PassBarriers(ClientSession& s, bool waited) {
  const uint64_t now = waited ? ReadCycles() : 0;
  while (!s.barriers.empty()) {
    const Barrier& b = s.barriers.front();
    const storage::Lsn committed = Committed(b.shard, *log(b.shard));
    if (committed >= b.lsn && b.write && !EnoughReplicasHave(b.shard, b.lsn)) {
      // No replica is left to wait for. Later writes fail together with this one, unless they may still be confirmed.
      FailBarriers(s, kTooFewConfirmed, [shard = b.shard, committed](const Barrier& other) {
        return other.shard == shard && other.write && other.lsn <= committed;
      });
    } else if (committed >= b.lsn) {
      if (waited) {
        const double nanos = rate_.Nanos(now - b.since);
        stats_.commit_waits.Add(static_cast<uint64_t>(nanos), b.replies);
        latency_monitor_.Note(for_replica_ ? LatencyEvent::kReplicaWait : LatencyEvent::kSyncWait,
                              static_cast<int64_t>(nanos / 1'000'000));
      }
      s.barriers.Pop();
    } else if (!failures_[b.shard].empty()) {
      FailBarriers(s, b.shard);
    } else {
      RegisterGate(s);
      return;
    }
  }
}

void LoopImpl::OnLogProgress() {
  for (ShardHost* host : own_hosts_) {
    if (host->log() == nullptr) continue;
    const absl::Status status = host->log()->MayWrite();
    const bool failed = status.code() == absl::StatusCode::kFailedPrecondition;
    if (failed == !failures_[host->index].empty()) continue;
    // Nobody waits for what may never come: told to all loops, this one included.
    const std::string why = failed ? std::string(status.message()) : std::string();
    for (uint32_t i = 0; i < node_->loop_count(); ++i) {
      if (i == index_) continue;
      node_->Post(i, [shard = host->index, why](LoopImpl& loop) { loop.FailShard(shard, why); });
    }
    FailShard(host->index, why);
  }
  ReleaseDurable();
  replication_->OnProgress();
  if (!stalled_.empty()) RunStalled();
  blocking_.Retry();
  if (!waiting_for_room_.empty()) {
    for (uint64_t id : waiting_for_room_) resume_later_.Push(id);
    waiting_for_room_.clear();
  }
}

bool LoopImpl::ReleaseDurable() {
  return waits_.Release([this](uint32_t shard) { return ReachedOf(shard); },
                        [this](uint32_t shard, const LogWaits::Waiter& first) {
                          if (first.session_id == 0) return replication_->OnDurable(shard);
                          ClientSession* const s = Find(first.session_id);
                          if (s == nullptr) return;
                          if (first.wait) return PassWait(*s);
                          s->gate = Gate::kNone;
                          PassBarriers(*s, /*waited=*/true);
                          Touch(*s);
                        });
}

void LoopImpl::FailShard(uint32_t shard, const std::string& why) {
  if (shard >= failures_.size()) return;  // of a data set that has given way to another
  failures_[shard] = why;
  if (why.empty()) return;
  LogWaits::Queues waits = waits_.Take(shard);
  for (; !waits.disk.empty(); waits.disk.pop()) {
    ClientSession* const s = Find(waits.disk.top().session_id);
    if (s == nullptr) continue;
    s->wait_registered = false;
    if (s->wait != nullptr) FinishWait(*s, why);
  }
  FailReplies(shard, std::move(waits.replies));
}

void LoopImpl::FailReplies(uint32_t shard, LogWaits::Queue replies) {
  for (; !replies.empty(); replies.pop()) {
    ClientSession* const s = Find(replies.top().session_id);
    if (s == nullptr) continue;
    s->gate = Gate::kNone;
    if (!s->barriers.empty()) FailBarriers(*s, shard);
    PassBarriers(*s);
    Touch(*s);
  }
}

void LoopImpl::FailBarriers(ClientSession& s, uint32_t shard) {
  FailBarriers(s, failures_[shard], [shard](const Barrier& b) { return b.shard == shard; });
}

// Puts the error in the place of each reply whose barrier `fails`.
void LoopImpl::FailBarriers(ClientSession& s, std::string_view why, absl::FunctionRef<bool(const Barrier&)> fails) {
  Buffer error;
  ReplyWriter(&error, s.st.resp).Error(why);
  Buffer out;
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
    if (fails(b)) {
      for (uint32_t n = 0; n < b.replies; ++n) out.Append(error.view());
      stats_.commit_failures += b.replies;
      at = b.end;
      // A reply of several shards stands here once for each.
      while (!kept.empty() && kept.back().begin == begin) kept.PopBack();
      continue;
    }
    // Another barrier of the same bytes may follow; the bytes are copied when the last of them has been seen.
    if (i + 1 < s.barriers.size() && s.barriers[i + 1].begin == b.begin) {
      kept.Push(Barrier{begin, begin + (b.end - b.begin), b.lsn, b.shard, b.replies, b.since, b.write});
      continue;
    }
    copy_to(b.end);
    kept.Push(Barrier{begin, base + out.size(), b.lsn, b.shard, b.replies, b.since, b.write});
  }
  copy_to(s.out_base + s.out.size());
  s.out = std::move(out);
  s.out_base = base;
  s.sent = 0;
  s.barriers = std::move(kept);
}

void LoopImpl::AddBarriers(ClientSession& s, size_t begin, const std::vector<ShardPart>& parts) {
  for (const ShardPart& part : parts) {
    if (part.wrote != 0) s.NoteWrite(part.shard, part.wrote);
    if (part.lsn != 0) s.AddBarrier(begin, part.shard, part.lsn, part.write);
  }
}

}  // namespace skein::node
