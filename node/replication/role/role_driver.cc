#include "node/replication/role/role_driver.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "node/replication/receive/redis_link.h"
#include "storage/base/kill_point.h"
#include "storage/follow/flows.h"

namespace skein::node {

RoleDriver::RoleDriver(ReplicationHost* node, RoleStatus* status, LocalCopy* copy, CopyFiles* files,
                       ReplicaSet* replicas, bool following, bool restarted)
    : node_(node),
      status_(status),
      copy_(copy),
      files_(files),
      replicas_(replicas),
      machine_(following, restarted),
      guard_{.catching_up = restarted, .replica = following},
      shape_change_(node, &copy->file_keeper()) {
  status_->Set(machine_.role());
  GiveLeasePromise();  // The previous process may have given one just before it ended.
}

void RoleDriver::Post(role::Event event) {
  node_->Post(0, [this, event = std::move(event)](LoopReplication&) { Handle(event); });
}

void RoleDriver::Promote(uint64_t epoch, Done done) {
  waiting_.emplace(epoch, std::move(done));
  Handle(role::Promote{epoch});
}

void RoleDriver::Handle(const role::Event& event) {
  const ConfigPtr config = node_->config();
  role::Step step{ReadMonoMs(), {config->cluster_node_timeout, config->tls_replication}, copy_};
  if (config->cluster_enabled) step.promised_until_ms = promise_.until_ms();
  machine_.Handle(event, step);
  const std::shared_ptr<const role::Role> before = status_->get();
  const role::Role& role = machine_.role();
  if (before->phase == role::Phase::kRecovering && role.phase == role::Phase::kPromoting) {
    before->fetching ? storage::KillPoint("ask.fetched") : storage::KillPoint("ask.answered");
    storage::KillPoint("ask.ended");
  }
  if (before->following() && !role.following()) replicas_->Expect(before->restarted ? asked_ms_ : std::nullopt);
  if (!config->cluster_enabled && (role.primary.has_value() || !role.following()))
    copy_->origins().SetSource(role.primary.has_value() ? std::optional(role.primary->name()) : std::nullopt);
  status_->Set(role);
  UpdateGuard();
  for (const role::Effect& effect : step.effects) std::visit([this](const auto& one) { this->Do(one); }, effect);
}

void RoleDriver::UpdateGuard() {
  const ConfigPtr config = node_->config();
  const role::Role& role = machine_.role();
  RoleGuard guard{.catching_up = role.restarted, .replica = role.following(), .reshaping = role.reshaping};
  if (role.following()) {
    for (uint32_t i = 0; i < node_->shard_count(); ++i) {
      guard.loading |= !copy_->flow_status(i)->whole.load();
      guard.stale |= !config->replica_serve_stale_data && copy_->flow_status(i)->state.load() != FlowState::kConnected;
    }
  } else if (config->min_replicas_to_write != 0 && config->min_replicas_max_lag != 0) {
    guard.few_replicas = replicas_->CountGood(*config) < config->min_replicas_to_write;
  }
  if (guard == guard_) return;
  const bool loaded = guard_.loading && !guard.loading;
  guard_ = guard;
  // It already applies to the next command of a client of this loop.
  if (const EventLoop* const here = EventLoop::Current()) node_->flows_of(here->index()).home().ApplyPolicy(guard);
  if (guard.few_replicas) lacks_replicas_.store(true);
  node_->PostToAll(
      [guard, pending = node_->shards().BeginGateChange()](LoopReplication& loop) { loop.home().ApplyGuard(guard); },
      [this, guard] { lacks_replicas_.store(guard.few_replicas || guard_.few_replicas); });
  if (loaded) node_->commit_signals().ReviewCommitPoint();  // an inherited data set's log counts from now on
}

// ---- Effects

void RoleDriver::Do(const role::Detach& effect) {
  copy_->full_sync().Cancel();
  for (uint32_t i = 0; i < node_->shard_count() && effect.new_primary; ++i) {
    copy_->flow_status(i)->down_since_ms.store(ReadMonoMs());
    copy_->flow_status(i)->heard_ms.store(-1);
  }
  const auto detach = [drain = effect.drain](LoopReplication& loop) {
    if (drain) loop.TakeRest();
    loop.Follow(std::nullopt);
    loop.home().FollowLogs(true);
  };
  node_->PostToAll(detach, [this, detached = role::Detached{effect.turn}] {
    if (!machine_.role().accepts_snapshots()) return;
    storage::Flows* const flows = node_->data().flows();
    const auto has_log = [](const ShardHost* host) { return host->last_log() != nullptr; };
    if (flows == nullptr || std::ranges::all_of(node_->shards().hosts(), has_log)) return Handle(detached);
    flows->StartMemoryLogs(/*follow=*/true, [this, detached](const absl::Status& status) {
      LOG_IF(ERROR, !status.ok()) << "no log in memory: " << status.message();
      Post(detached);
    });
  });
}

void RoleDriver::Do(const role::Connect& effect) {
  node_->PostToAll([primary = effect.primary](LoopReplication& loop) {
    loop.home().FollowLogs(true);
    loop.home().KeepBacklogs(true);
    loop.Follow(primary);
  });
}

void RoleDriver::Do(const role::Ask& effect) {
  if (!asked_ms_.has_value()) asked_ms_ = ReadMonoMs();
  node_->PostToAll([effect](LoopReplication& loop) { loop.Inquire(effect); });
  storage::KillPoint("ask.begun");
}

void RoleDriver::Do(const role::Fetch& effect) {
  storage::KillPoint("ask.answered");
  node_->PostToAll([sources = effect.sources](LoopReplication& loop) { loop.Fetch(sources); });
  storage::KillPoint("ask.fetching");
}

void RoleDriver::Do(const role::BeginReigns& effect) {
  // At once, so that no full synchronization replaces the data that the machine has just found complete.
  copy_->full_sync().Cancel();
  node_->redis_link().Leave();
  LOG_IF(WARNING, copy_->flow_status(0)->stopped.load())
      << "replication had stopped: the primary's later writes are missing";
  // Each loop writes only its own elements.
  const auto ends = std::make_shared<std::vector<storage::Lsn>>(node_->shard_count());
  const auto errors = std::make_shared<std::vector<std::string>>(node_->loop_count());
  // A standalone replica that has not heard from its primary has only its files, which its own replicas may be ahead
  // of.
  const bool restored =
      node_->config()->cluster_enabled ? effect.unconfirmed && node_->data().report().restored : !copy_->was_linked();
  const auto begin = [=](LoopReplication& loop) {
    loop.TakeRest();
    loop.Follow(std::nullopt);
    std::string* const error = &(*errors)[loop.index()];
    for (const auto& [shard, end] : loop.home().BeginReigns(effect.epoch, effect.first_epoch, restored, error))
      (*ends)[shard] = end;
  };
  // The node may restart with its old replicaof, so the promotion is saved before the first write is accepted.
  const bool saves_promotion = !node_->config()->cluster_enabled && !waiting_.empty();
  const Done report = [this, saves_promotion, turn = effect.turn](const absl::Status& status) {
    if (status.ok()) storage::KillPoint("reign.durable");
    const auto post = [this, turn](const absl::Status& result) { Post(role::ReignsBegun{turn, result}); };
    saves_promotion&& status.ok() ? files_->AfterPromotionSaved(post) : post(status);
  };
  node_->PostToAll(begin, [this, ends, errors, report, saves_promotion, turn = effect.turn] {
    if (turn != machine_.turn()) return;
    if (const std::string error = std::ranges::max(*errors); !error.empty())
      return report(absl::FailedPreconditionError(error));
    storage::KillPoint("reign.begun");
    if (saves_promotion) files_->SavePromotion();
    storage::Flows* const flows = node_->data().flows();
    flows == nullptr ? report(absl::OkStatus()) : flows->ListReigns(*ends, report);
  });
}

void RoleDriver::Do(const role::PromotionEnded& effect) {
  std::vector<Done> waiting;
  while (auto entry = waiting_.extract(effect.promotion.epoch)) waiting.push_back(std::move(entry.mapped()));
  // Queued behind the new guard.
  node_->PostToAll([](LoopReplication&) {},
                   [this, effect, waiting = std::move(waiting)] {
                     absl::Status status = effect.status;
                     if (status.ok() && effect.promotion.cause == role::Promote::Cause::kElection)
                       node_->bus()->Promoted(effect.promotion.epoch);
                     if (machine_.role().following())
                       status.Update(absl::AbortedError("it follows another node instead"));
                     LOG_IF(INFO, status.ok()) << "this node is a primary";
                     for (const Done& done : waiting) done(status);
                   });
}

void RoleDriver::Do(const role::Wake& effect) {
  node_->flows_of(0).WakeRole(static_cast<uint64_t>(std::max<int64_t>(1, effect.at_ms - ReadMonoMs())));
}

void RoleDriver::Do(const role::Note& effect) {
  LOG_IF(INFO, effect.level == role::Note::Level::kInfo) << effect.text;
  LOG_IF(WARNING, effect.level == role::Note::Level::kWarning) << effect.text;
  LOG_IF(ERROR, effect.level == role::Note::Level::kError) << effect.text;
}

// ---- Another storage shard count

void RoleDriver::OnOtherShape(const Upstream& peer, DataShape shape) {
  const DataShape own{node_->shard_count(), node_->config()->databases};
  const DataShape next{shape.shards, std::max(shape.databases, own.databases)};
  if (next == own || machine_.role().reshaping || copy_->full_sync().arrived() || !machine_.AdoptsShapeOf(peer, *copy_))
    return;
  LOG(INFO) << "the data set here has " << own.shards << " shards and " << own.databases << " databases, that of "
            << peer.host << ":" << peer.port << " " << shape.shards << " and " << shape.databases;
  Reshape(next);
}

bool RoleDriver::Reshape(DataShape shape) {
  if (machine_.role().reshaping || ReadMonoMs() < next_reshape_ms_) return false;
  if (shape.shards != 1 && !Sharded(*node_->config())) return false;
  Handle(role::Reshaping{true});
  const auto leave = [this](LoopReplication& loop) {
    loop.Leave("this node is changing its storage shard count");
    for (const ShardHost* host : loop.home().hosts()) copy_->flow_status(host->index)->whole.store(false);
  };
  node_->PostToAll(leave, [this, shape] {
    shape_change_.Begin(shape, [this](const absl::Status& status) {
      node_->Post(0, [this, status](LoopReplication&) { OnReshaped(status); });
    });
  });
  return true;
}

void RoleDriver::OnReshaped(const absl::Status& status) {
  constexpr int64_t kRetryMs = 1000;
  if (!status.ok()) {
    LOG(ERROR) << "this node cannot adopt its primary's storage shard count: " << status.message();
    next_reshape_ms_ = ReadMonoMs() + kRetryMs;
  }
  copy_->full_sync().OnReshaped(status);
  Handle(role::Reshaping{false});
}

}  // namespace skein::node
