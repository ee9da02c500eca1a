#include "node/replies/ack_waits.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace skein::node {
namespace {

constexpr char kDemoted[] =
    "UNBLOCKED this node stopped being a primary after the client's last write, which may be lost";

}  // namespace

AckWaits::AckWaits(EventLoop* loop, ShardSet* shards, Connections* connections, CommitQueue* commits,
                   DeferredReplies* deferred, LogFollowers* followers)
    : loop_(loop),
      shards_(shards),
      connections_(connections),
      commits_(commits),
      deferred_(deferred),
      followers_(followers),
      deadlines_(loop, [this](uint64_t client) {
        ++loop_->stats().wait_timeouts;
        Finish(*connections_->Find(client), {});
      }) {}

std::optional<uint32_t> AckWaits::ShardNotDurable(const ClientSession& s) const {
  for (uint32_t shard = 0; shard < s.wrote.size(); ++shard) {
    if (s.wrote[shard] != 0 && commits_->log(shard)->durable() < s.wrote[shard]) return shard;
  }
  return std::nullopt;
}

bool AckWaits::Satisfied(const ClientSession& s) const {
  const WaitFor& what = s.wait->what;
  return (!what.local || OwnWritesDurable(s)) && Replicas(s, what.aof) >= what.replicas;
}

void AckWaits::WriteAcknowledged(const ClientSession& s, bool aof, ReplyWriter& reply) const {
  if (!aof) return reply.Integer(Replicas(s, false));
  reply.Array(2);
  reply.Integer(OwnWritesDurable(s) ? 1 : 0);
  reply.Integer(Replicas(s, true));
}

void AckWaits::Wait(Call& call, const WaitFor& what) {
  ClientSession* const session = connections_->Find(call.caller.client_id);
  if (session == nullptr) return call.reply->Error("ERR the client that started the script has disconnected");
  ClientSession& s = *session;
  if (s.wrote_before_demotion) return call.reply->Error(kDemoted);
  const bool logged = commits_->logged();
  // Looked at once: the writers go on meanwhile, and what was not durable now must be answered by the queue.
  const std::optional<uint32_t> not_durable = what.local && logged ? ShardNotDurable(s) : std::nullopt;
  const bool local_missing = what.local && (!logged || not_durable.has_value());
  const bool replicas_missing = what.replicas > Replicas(s, what.aof);
  // As in Redis, a transaction or a script does not wait.
  if (call.caller.queued || call.caller.scripted || (!replicas_missing && !local_missing))
    return WriteAcknowledged(s, what.aof, *call.reply);
  for (uint32_t shard = 0; local_missing && shard < s.wrote.size(); ++shard) {
    if (s.wrote[shard] == 0 || commits_->log(shard)->durable() >= s.wrote[shard]) continue;
    if (!commits_->failure(shard).empty()) return call.reply->Error(commits_->failure(shard));
    commits_->log(shard)->AskSync(s.wrote[shard]);  // at once, whatever the policy is
  }

  s.wait = std::make_unique<PendingWait>();
  s.wait->what = what;
  s.wait->ticket = deferred_->Defer(s);
  s.wait->deadline_ms = what.timeout_ms == 0 ? 0 : loop_->now_mono_ms() + what.timeout_ms;
  deadlines_.Add(s.wait->deadline_ms, s.st.id);
  s.st.blocked = true;
  ++loop_->stats().blocked;
  if (local_missing) Register(s, not_durable);
  if (what.replicas <= 0) return;
  ack_waiters_.push_back(s.st.id);
  commits_->ExpectAcks(/*now=*/true);
  if (!shards_->acks().any()) return;
  for (uint32_t shard = 0; shard < s.wrote.size(); ++shard) {
    if (s.wrote[shard] != 0) followers_->AskReplicas(shard, s.wrote[shard], what.aof ? s.wrote[shard] : 0);
  }
}

void AckWaits::CheckAcks() {
  commits_->TakeAcks([this] {
    // A session that waited before and waits again is listed twice.
    std::ranges::sort(ack_waiters_);
    ack_waiters_.erase(std::unique(ack_waiters_.begin(), ack_waiters_.end()), ack_waiters_.end());
    std::erase_if(ack_waiters_, [this](uint64_t id) {
      ClientSession* const s = connections_->Find(id);
      if (s == nullptr || s->wait == nullptr || s->wait->what.replicas <= 0) return true;
      if (Satisfied(*s)) Finish(*s, {});
      return s->wait == nullptr;
    });
    return !ack_waiters_.empty();
  });
}

void AckWaits::Register(ClientSession& s, std::optional<uint32_t> shard) {
  if (std::exchange(s.wait_registered, true)) return;
  if (!shard.has_value()) return log_waiters_.push_back(s.st.id);
  commits_->waits().AddDisk(*shard, s.wrote[*shard], s.st.id, /*wait=*/true);
}

void AckWaits::OnQueueEntry(ClientSession& s, std::string_view error) {
  s.wait_registered = false;
  if (s.wait == nullptr) return;
  if (!error.empty()) return Finish(s, error);
  if (!s.wait->what.local) return;
  const std::optional<uint32_t> not_durable = commits_->logged() ? ShardNotDurable(s) : std::nullopt;
  if (!commits_->logged() || not_durable.has_value()) return Register(s, not_durable);
  if (Satisfied(s)) Finish(s, {});
}

void AckWaits::FailIfLogIsOff() {
  if (loop_->config().appendonly) return;
  for (ClientSession* s : connections_->sessions()) {
    if (s->wait != nullptr && s->wait->what.local) Finish(*s, kNoAppendOnly);
  }
}

void AckWaits::ResumeIfLogged() {
  if (!commits_->logged()) return;
  for (const uint64_t id : std::exchange(log_waiters_, {})) {
    if (ClientSession* const s = connections_->Find(id)) OnQueueEntry(*s, {});
  }
}

void AckWaits::Forget(ClientSession& s) {
  if (s.wait == nullptr) return;
  deadlines_.Remove(s.wait->deadline_ms, s.st.id);
  --loop_->stats().blocked;
  s.st.blocked = false;
  s.wait.reset();
}

void AckWaits::Finish(ClientSession& s, std::string_view error) {
  const PendingWait wait = *s.wait;
  Forget(s);
  deferred_->Complete(s.st.id, wait.ticket, [&](ReplyWriter& reply) {
    error.empty() ? WriteAcknowledged(s, wait.what.aof, reply) : reply.Error(error);
  });
}

void AckWaits::OnDemotion() {
  for (ClientSession* s : connections_->sessions()) {
    if (s->wait != nullptr) Finish(*s, kDemoted);
    s->wrote_before_demotion = s->wrote_before_demotion || !s->wrote.empty();
    s->wrote.clear();
    s->wait_registered = false;
  }
}

void AckWaits::FinishAll() {
  for (ClientSession* s : connections_->sessions()) {
    if (s->wait != nullptr) Finish(*s, {});
  }
}

}  // namespace skein::node
