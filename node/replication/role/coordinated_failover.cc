#include "node/replication/role/coordinated_failover.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/config/text.h"
#include "node/replication/loop_replication.h"
#include "node/search/search_service.h"

namespace skein::node {
namespace {

constexpr char kTargetIsIndexing[] = "the failover target is still building its search indexes";

bool IsFailoverTarget(const FailoverRequest& request, const AckBoard::View& replica) {
  return !request.target || (SameName(replica.ip, request.target->host) && replica.port == request.target->port);
}

bool IsOnline(const AckBoard::View& replica) { return replica.shards.front().stage == AckBoard::Stage::kOnline; }

}  // namespace

// ---- The primary's side

void CoordinatedFailover::Command(Call& call, const FailoverRequest& request) {
  const Done done = [owed = std::make_shared<DeferredReply>(call.loop->Defer(call))](const absl::Status& status) {
    owed->Complete([status](ReplyWriter& reply) { status.ok() ? reply.Ok() : reply.Error(TextOf(status)); });
  };
  node_->Post(0, [this, request, done](LoopReplication&) {
    if (!request.abort) return Start(request, done);
    if (attempt_ == nullptr) return done(absl::FailedPreconditionError("ERR No failover in progress."));
    Abort("FAILOVER ABORT");
    done(absl::OkStatus());
  });
}

absl::Status CoordinatedFailover::Check(const FailoverRequest& request) const {
  const auto refuse = [](const char* message) { return absl::FailedPreconditionError(message); };
  if (stopped_) return refuse("ERR FAILOVER is not possible during a shutdown.");
  if (state() != FailoverState::kNone) return refuse("ERR FAILOVER already in progress.");
  if (node_->replication()->following()) return refuse("ERR FAILOVER is not valid when server is a replica.");
  std::vector<AckBoard::View> replicas = node_->shards().acks().Look();
  if (replicas.empty()) return refuse("ERR FAILOVER requires connected replicas.");
  if (request.force && (request.timeout_ms == 0 || !request.target)) {
    return refuse("ERR FAILOVER with force option requires both a timeout and target HOST and IP.");
  }
  std::erase_if(replicas, [&](const AckBoard::View& replica) { return !IsFailoverTarget(request, replica); });
  if (replicas.empty()) return refuse("ERR FAILOVER target HOST and PORT is not a replica.");
  if (request.target && std::ranges::none_of(replicas, IsOnline))
    return refuse("ERR FAILOVER target replica is not online.");
  return absl::OkStatus();
}

void CoordinatedFailover::Start(const FailoverRequest& request, const Done& done) {
  if (const absl::Status possible = Check(request); !possible.ok()) return done(possible);
  LOG(INFO) << "FAILOVER: pausing writes until a replica has caught up";
  attempt_ = std::make_shared<Attempt>(Attempt{.request = request, .began_ms = ReadMonoMs()});
  state_.store(FailoverState::kWaitingForSync, std::memory_order_release);
  node_->replication()->Freeze(INT64_MAX, [this, done, started = std::weak_ptr(attempt_)](std::vector<uint64_t> ends) {
    done(absl::OkStatus());
    if (started.expired()) return;
    attempt_->end = ends.front();
    node_->flows_of(0).AskReplicas(0, ends.front(), 0);
    Advance();
  });
}

bool CoordinatedFailover::MayTakeOver(const AckBoard::View& replica) const {
  return IsFailoverTarget(attempt_->request, replica) && IsOnline(replica) &&
         !attempt_->indexing.contains({replica.ip, replica.port});
}

void CoordinatedFailover::Advance() {
  if (attempt_ == nullptr || !attempt_->end || state() != FailoverState::kWaitingForSync) return;
  const FailoverRequest& request = attempt_->request;
  // CONFIG SET appendonly may have replaced the log since the pause began.
  attempt_->end = std::max(*attempt_->end, node_->ShardEnd(0));
  const std::vector<AckBoard::View> replicas = node_->shards().acks().Look();
  const auto ready = std::ranges::find_if(replicas, [&](const AckBoard::View& replica) {
    return MayTakeOver(replica) && replica.shards.front().received >= *attempt_->end;
  });
  const bool tls = node_->config()->tls_replication;
  if (ready != replicas.end()) {
    attempt_->target = {ready->ip, ready->port, tls, ""};
  } else if (request.timeout_ms == 0 || ReadMonoMs() - attempt_->began_ms < request.timeout_ms) {
    return;
  } else if (request.force) {
    attempt_->target = {request.target->host, static_cast<uint16_t>(request.target->port), tls, ""};
    attempt_->forced = true;
  } else {
    return Abort("no replica caught up before the timeout");
  }
  LOG(INFO) << "FAILOVER: asking " << attempt_->target.host << ":" << attempt_->target.port << " to take over"
            << (attempt_->forced ? ", although it has not caught up" : "");
  state_.store(FailoverState::kInProgress, std::memory_order_release);
  Dial();
}

void CoordinatedFailover::Dial() {
  FlowDial::Callbacks callbacks;
  callbacks.request = [this] {
    LogsyncRequest request = NewRequest(*node_, 0);
    request.kind = LogsyncRequest::Kind::kFailover;
    request.end = attempt_->forced ? 0 : *attempt_->end;
    ++attempt_->unanswered;
    return request;
  };
  callbacks.state = [](FlowState) {};
  callbacks.failed = [this](FlowDial::Reason reason, const std::string& why) { OnDialFailed(reason, why); };
  callbacks.answered = [this](const FlowDial::Answered& reply) { FollowTarget(reply.answer.primary_id); };
  attempt_->dialled_ms = ReadMonoMs();
  attempt_->dial = std::make_unique<FlowDial>(&node_->flows_of(0), attempt_->target, std::move(callbacks));
  attempt_->dial->Start();
}

// Writes resume only if the target certainly has not taken over. Otherwise Tick asks it again.
void CoordinatedFailover::OnDialFailed(FlowDial::Reason reason, const std::string& why) {
  if (reason != FlowDial::Reason::kOther && attempt_->unanswered != 0) --attempt_->unanswered;
  if (attempt_->unanswered == 0) return why.ends_with(kTargetIsIndexing) ? PassOverTarget(why) : Abort(why);
  LOG(WARNING) << "FAILOVER: " << attempt_->target.host << ":" << attempt_->target.port << " may have taken over ("
               << why << "); writes stay paused until it answers, or until FAILOVER ABORT";
  attempt_->dial.reset();
}

void CoordinatedFailover::PassOverTarget(const std::string& why) {
  attempt_->dial.reset();
  // The target checks its indexes last, so it has caught up. Tick asks it again.
  attempt_->forced = attempt_->request.force;
  if (attempt_->forced) return;
  attempt_->indexing.emplace(attempt_->target.host, attempt_->target.port);
  const auto may_take_over = [this](const AckBoard::View& replica) { return MayTakeOver(replica); };
  if (std::ranges::none_of(node_->shards().acks().Look(), may_take_over)) return Abort(why);
  state_.store(FailoverState::kWaitingForSync, std::memory_order_release);
}

void CoordinatedFailover::Tick() {
  constexpr int64_t kRetryMs = 1000;
  if (attempt_ == nullptr) return;
  // By a REPLICAOF that was accepted just before the failover began.
  if (node_->replication()->following()) return Abort("this node has become a replica");
  if (state() == FailoverState::kWaitingForSync) return Advance();
  const int64_t waited_ms = ReadMonoMs() - attempt_->dialled_ms;
  if (attempt_->dial == nullptr) {
    if (waited_ms >= kRetryMs) Dial();
  } else if (waited_ms > int64_t{node_->config()->repl_timeout} * 1000) {
    OnDialFailed(FlowDial::Reason::kOther, "no answer within repl-timeout");
  } else {
    attempt_->dial->Tick();
  }
}

void CoordinatedFailover::FollowTarget(const std::string& run_id) {
  const Upstream target = std::exchange(attempt_, nullptr)->target;
  LOG(INFO) << "FAILOVER: " << target.host << ":" << target.port << " has taken over";
  node_->settings().SetReplicaOf({target.host, std::to_string(target.port)});
  // The target continues this node's data, so reads are served while the link is established.
  copy_->origins().Set(0, {{}, target.name(), run_id, {}, ReadMonoMs()});
  node_->replication()->Follow(target);
  // Queued behind Follow, so that every loop rejects writes before the paused clients continue.
  node_->Post(0, [this](LoopReplication&) { ResumeWrites(); });
}

void CoordinatedFailover::Abort(std::string_view why) {
  LOG(WARNING) << "FAILOVER aborted: " << why;
  attempt_.reset();
  ResumeWrites();
}

void CoordinatedFailover::ResumeWrites() {
  node_->replication()->Unfreeze();
  state_.store(FailoverState::kNone, std::memory_order_release);
}

void CoordinatedFailover::Stop() {
  stopped_ = true;
  attempt_.reset();
}

// ---- The replica's side

void CoordinatedFailover::AnswerPrimary(Call& call, const LogsyncRequest& request, const std::string& proof) {
  if (call.config->cluster_enabled) return call.reply->Error("ERR FAILOVER not allowed in cluster mode.");
  LogsyncAnswer answer;
  answer.kind = LogsyncAnswer::Kind::kKnows;
  answer.version = std::min(request.version, kFlowVersion);
  answer.primary_id = node_->replication_id();
  const Done done = [owed = std::make_shared<DeferredReply>(call.loop->Defer(call)),
                     line = EncodeAnswer(answer) + (proof.empty() ? "" : " " + proof)](const absl::Status& status) {
    owed->Complete([status, line](ReplyWriter& reply) {
      status.ok() ? reply.Status(line) : reply.Error("ERR " + std::string(status.message()));
    });
  };
  node_->Post(0, [this, request, done](LoopReplication&) { TakeOver(request, done); });
}

void CoordinatedFailover::TakeOver(const LogsyncRequest& request, const Done& done) {
  const auto refuse = [&done](const char* why) { done(absl::FailedPreconditionError(why)); };
  if (stopped_ || node_->starting()) return refuse("the failover target is starting or stopping");
  Replication& replication = *node_->replication();
  const ReplicationInfo info = replication.Info();
  const bool has_primary = info.upstream && !info.upstream->host.empty();
  // The answer to an earlier request was lost.
  if (!has_primary && predecessor_ == request.replica_id) return replication.Promote(0, done);
  if (!has_primary || info.primary_id != request.replica_id || info.flows.front().last_io_ms < 0)
    return refuse("the failover target is not a replica of this primary");
  if (const absl::Status whole = replication.CheckWhole(); !whole.ok()) return done(whole);
  if (!copy_->was_linked()) return refuse("the failover target has not finished its full synchronization");
  if (info.flows.front().received < request.end) return refuse("the failover target has not caught up");
  SearchService& search = *node_->search();
  if (request.end != 0 && (search.AwaitsIndexes(/*is_replica=*/true) || search.Figures().backfills_paused != 0))
    return refuse(kTargetIsIndexing);
  LOG(INFO) << "FAILOVER: taking over from " << info.upstream->host << ":" << info.upstream->port;
  predecessor_ = request.replica_id;
  replication.Promote(0, [this, done, primary = *info.upstream](const absl::Status& status) {
    if (status.ok()) {
      node_->settings().SetReplicaOf({});
    } else if (!absl::IsAborted(status)) {
      node_->replication()->Follow(primary);
    }
    done(status);
  });
}

}  // namespace skein::node
