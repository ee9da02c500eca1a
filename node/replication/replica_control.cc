#include "node/replication/replica_control.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/config/text.h"
#include "node/replication/loop_replication.h"
#include "node/replication/receive/redis_link.h"
#include "node/replication/send/database_check.h"
#include "storage/base/kill_point.h"
#include "storage/follow/flows.h"

namespace skein::node {

ReplicaControl::ReplicaControl(ReplicationHost* node, bool following, bool asks)
    : node_(node),
      board_(std::make_unique<AckBoard>(node->shard_count())),
      statuses_(node->shard_count()),
      status_(std::make_unique<FlowStatus[]>(statuses_)),
      following_(following),
      shape_change_(node) {
  node_->shards().set_acks(board_.get());
  origins_.Reset(statuses_);
  guard_.replica = following;
  guard_.catching_up = asks;
  if (asks) catch_up_ = std::make_unique<CatchUp>(node_, [this] { DoPromote(0, nullptr); });
}

void ReplicaControl::OnLoops(std::function<void(LoopReplication&)> each, std::function<void()> last) {
  auto left = std::make_shared<std::atomic<uint32_t>>(node_->loop_count());
  for (uint32_t i = 0; i < node_->loop_count(); ++i) {
    node_->Post(i, [this, each, last, left](LoopReplication& loop) {
      each(loop);
      if (left->fetch_sub(1, std::memory_order_acq_rel) == 1 && last)
        node_->Post(0, [last](LoopReplication&) { last(); });
    });
  }
}

// ---- Following ------------------------------------------------------------------------------------------------------

void ReplicaControl::Follow(std::optional<Upstream> upstream) {
  node_->Post(0, [this, upstream = std::move(upstream)](LoopReplication&) {
    if (upstream) return DoFollow(*upstream);
    if (!following() || promotion_ != nullptr) return;
    DoPromote(0, nullptr);
  });
}

void ReplicaControl::DoFollow(const Upstream& upstream) {
  if (following() && upstream_ == upstream && !status_[0].stopped.load()) return;
  const bool same_node = following() && upstream_.has_value() && !upstream.id.empty() && upstream_->id == upstream.id;
  LOG(INFO) << "replica of " << upstream.host << ":" << upstream.port
            << (upstream.id.empty() ? "" : " (" + upstream.id + ")");
  if (catching_up()) catch_up_->End();
  full_sync_.Cancel();
  {
    const std::lock_guard lock(mutex_);
    upstream_ = upstream;
  }
  if (!following_.exchange(true, std::memory_order_acq_rel)) newcomer_.store(true);
  const uint64_t turn = ++turn_;
  EndPromotion(absl::AbortedError("it follows another node instead"));
  for (uint32_t i = 0; i < node_->shard_count() && !same_node; ++i) {
    status_[i].down_since_ms.store(ReadMonoMs());
    status_[i].heard_ms.store(-1);  // of this one
  }
  guard_.replica = true;
  guard_.catching_up = false;
  // First nobody writes any more, then the logs follow.
  OnLoops(
      [guard = guard_](LoopReplication& loop) {
        loop.Follow(std::nullopt);
        loop.home().ApplyGuard(guard);
        loop.home().FollowLogs(true);
      },
      [this, turn] { Link(turn); });
  UpdateGuard();
}

void ReplicaControl::Link(uint64_t turn) {
  if (turn != turn_ || reshaping_.load()) return;
  bool logs = true;
  for (uint32_t i = 0; i < node_->shard_count(); ++i) logs = logs && node_->shards().at(i).last_log() != nullptr;
  if (logs || node_->data().flows() == nullptr) return DialAll(turn);
  node_->data().flows()->StartMemoryLogs(/*follow=*/true, [this, turn](const absl::Status& status) {
    node_->Post(0, [this, turn, status](LoopReplication&) {
      if (!status.ok()) LOG(ERROR) << "no log in memory: " << status.message();
      if (turn == turn_ && !reshaping_.load()) DialAll(turn);
    });
  });
}

void ReplicaControl::DialAll(uint64_t turn) {
  backlogs_ = true;
  no_replica_since_ms_ = ReadMonoMs();  // it may be promoted before its first tick
  OnLoops(
      [upstream = *upstream_](LoopReplication& loop) {
        loop.home().FollowLogs(true);
        loop.home().KeepBacklogs(true);
        loop.Follow(upstream);
      },
      nullptr);
  CHECK_EQ(turn, turn_);
}

void ReplicaControl::OnTopology(const bus::TopologyPtr& topology) {
  origins_.OnTopology(*topology);
  if (Repair(*topology)) return;
  const bus::TopologyNode& me = topology->me();
  if (me.primary) {
    left_.clear();
    if (catching_up()) return catch_up_->OnTopology(*topology);
    // It has become one otherwise than by an election that asked for it: CLUSTER RESET.
    const bool unelected = topology->quorum.governed && !topology->quorum.leading;
    if (following() && promotion_ == nullptr && !unelected) DoPromote(topology->current_epoch, nullptr);
    if (topology->quorum.governed) UpdateGuard();
    return;
  }
  if (me.primary_index >= topology->nodes.size()) return;
  const bus::TopologyNode& primary = topology->nodes[me.primary_index];
  std::optional<Upstream> upstream = UpstreamOf(primary);
  if (!upstream || primary.id() == me.id()) return;
  upstream->term = topology->quorum.term;
  upstream->copy = topology->quorum.copy;
  // While it is taking over it follows nobody, whatever the older topologies say.
  if (promotion_ != nullptr) return;
  // Nor after that, as long as these do not know of it.
  if (primary.id() == left_ && primary.config_epoch <= epoch_) return;
  DoFollow(*upstream);
}

std::optional<Upstream> ReplicaControl::UpstreamOf(const bus::TopologyNode& node) const {
  if (node.ip().empty()) return std::nullopt;
  const bool tls = (node_->config()->tls_replication && node.tls_port != 0) || node.port == 0;
  return Upstream{node.ip(), tls ? node.tls_port : node.port, tls, node.id(), node.shard_id()};
}

std::optional<std::string> ReplicaControl::follows_id() const {
  if (!following() || catching_up()) return std::string();
  const bus::TopologyPtr topology = node_->topology();
  const std::lock_guard lock(mutex_);
  if (upstream_) return upstream_->id;
  // It waits for an election, and another copy may need its history in order to be repaired from it.
  if (topology != nullptr && topology->quorum.governed) return std::string();
  return std::nullopt;
}

LogsyncRequest ReplicaControl::Request(uint32_t shard) const {
  const ConfigPtr config = node_->config();
  LogsyncRequest r;
  const bus::TopologyPtr topology = node_->topology();
  r.replica_id = topology != nullptr ? topology->me().id() : node_->replication_id();
  r.ip = config->replica_announce_ip;
  // ROLE and INFO show this port, and a standalone primary connects to it after a FAILOVER.
  const bool tls = node_->port() == 0 || (!Sharded(*config) && config->tls_replication && node_->tls_port() != 0);
  r.port = config->replica_announce_port != 0 ? config->replica_announce_port : tls ? node_->tls_port() : node_->port();
  r.shard = shard;
  r.shards = node_->shard_count();
  r.databases = config->databases;
  return r;
}

// ---- Taking over ----------------------------------------------------------------------------------------------------

void ReplicaControl::Promote(uint64_t epoch, Done done) {
  node_->Post(0, [this, epoch, done = std::move(done)](LoopReplication&) { DoPromote(epoch, done); });
}

absl::Status ReplicaControl::CheckWhole() const {
  const FullSyncPhase phase = full_sync_.phase();
  TakeoverFacts facts{.whole = !reshaping_.load(), .installing = phase == FullSyncPhase::kLoading};
  const std::lock_guard<std::mutex> lock(status_mutex_);
  for (uint32_t i = 0; i < statuses_; ++i) {
    facts.whole = facts.whole && status_[i].whole.load();
    facts.awaits_its_data = facts.awaits_its_data || (phase != FullSyncPhase::kNone && origins_.foreign(i));
  }
  const DiscardVerdict verdict = JudgeTakeover(facts);
  return verdict.allowed() ? absl::OkStatus() : absl::FailedPreconditionError(std::string(verdict.refusal));
}

void ReplicaControl::DoPromote(uint64_t epoch, Done done) {
  if (!following() && epoch_ == epoch && promotion_ == nullptr) {
    if (done) done(absl::OkStatus());
    return;
  }
  if (promotion_ != nullptr) {
    if (promotion_->epoch == epoch) {
      if (done) promotion_->done.push_back(std::move(done));
      return;
    }
    EndPromotion(absl::AbortedError("another epoch was asked for"));
  }
  // Nothing of what it does, following above all, changes for a promotion that cannot be.
  if (absl::Status whole = CheckWhole(); !whole.ok()) {
    LOG(ERROR) << "this node cannot become a primary: " << whole.message();
    begin_again_ms_ = ReadMonoMs() + kBeginAgainMs;
    if (done) done(whole);
    return;
  }
  if (catching_up()) catch_up_->Begin();
  // At once, so that no full synchronization empties the node after that check.
  full_sync_.Cancel();
  node_->redis_link().Leave();
  LOG_IF(WARNING, status_[0].stopped.load()) << "replication had stopped: the primary's later writes are missing";
  LOG(INFO) << "becoming a primary" << (epoch != 0 ? ", with epoch " + std::to_string(epoch) : "");
  promotion_ = std::make_unique<Waiting>();
  promotion_->epoch = epoch;
  if (done) promotion_->done.push_back(std::move(done));
  {
    const std::lock_guard lock(mutex_);
    if (upstream_) left_ = upstream_->id;
    upstream_.reset();
  }
  const uint64_t turn = ++turn_;
  struct Ends {
    std::mutex mutex;
    std::vector<storage::Lsn> lsns;
    std::string error;
  };
  auto ends = std::make_shared<Ends>();
  ends->lsns.resize(node_->shard_count());
  OnLoops(
      [ends, epoch, restored = catching_up() && catch_up_->restored()](LoopReplication& loop) {
        loop.TakeRest();
        loop.Follow(std::nullopt);
        std::string error;
        // A history that begins without the replicas' data must show that: see JudgeByHistory.
        const bus::Topology* const topology = loop.home().topology();
        const uint64_t first =
            loop.home().gate().guard.catching_up && topology != nullptr ? topology->current_epoch + 1 : 0;
        const std::vector<std::pair<uint32_t, storage::Lsn>> begun =
            loop.home().BeginReigns(epoch, first, restored, &error);
        const std::lock_guard lock(ends->mutex);
        for (const auto& [shard, lsn] : begun) ends->lsns[shard] = lsn;
        if (!error.empty()) ends->error = error;
      },
      [this, ends, turn] {
        if (turn != turn_) return;
        if (!ends->error.empty()) return Promoted(turn, absl::FailedPreconditionError(ends->error));
        storage::KillPoint("reign.begun");
        if (node_->data().flows() == nullptr) return Promoted(turn, absl::OkStatus());
        node_->data().flows()->ListReigns(ends->lsns, [this, turn](const absl::Status& status) {
          node_->Post(0, [this, turn, status](LoopReplication&) { Promoted(turn, status); });
        });
      });
}

void ReplicaControl::Promoted(uint64_t turn, const absl::Status& status) {
  if (turn != turn_ || promotion_ == nullptr) return;
  if (!status.ok()) {
    LOG(ERROR) << "this node cannot become a primary: " << status.message();
    left_.clear();
    begin_again_ms_ = ReadMonoMs() + kBeginAgainMs;
    return EndPromotion(status);
  }
  storage::KillPoint("reign.durable");
  epoch_ = promotion_->epoch;
  ExpectReplicas();
  following_.store(false, std::memory_order_release);
  if (catching_up()) catch_up_->End();
  UpdateGuard();
  OnLoops([guard = guard_](LoopReplication& loop) { loop.home().ApplyGuard(guard); },
          [this, turn] {
            if (turn != turn_) return;
            LOG(INFO) << "this node is a primary";
            EndPromotion(absl::OkStatus());
          });
}

void ReplicaControl::EndPromotion(const absl::Status& status) {
  if (promotion_ == nullptr) return;
  const std::unique_ptr<Waiting> ended = std::move(promotion_);
  for (const Done& done : ended->done) done(status);
}

void ReplicaControl::Freeze(int64_t until_mono_ms, std::function<void(std::vector<uint64_t>)> done) {
  auto ends = std::make_shared<std::vector<uint64_t>>(node_->shard_count());
  OnLoops(
      [ends, until_mono_ms](LoopReplication& loop) {
        loop.home().Freeze(until_mono_ms);
        for (const ShardHost* host : loop.home().hosts()) {
          if (host->log() != nullptr && host->index < ends->size()) (*ends)[host->index] = host->log()->end();
        }
      },
      [ends, done = std::move(done)] { done(std::move(*ends)); });
}

void ReplicaControl::Unfreeze() {
  OnLoops([](LoopReplication& loop) { loop.home().Freeze(0); }, nullptr);
}

// ---- What clients may ---------------------------------------------------------------------------------------------

void ReplicaControl::OnFlowChanged() {
  node_->Post(0, [this](LoopReplication&) {
    UpdateGuard();
    TendOrigins();
  });
}

void ReplicaControl::OnConfigChanged() {
  const EventLoop* const here = EventLoop::Current();
  if (here == nullptr || here->index() != 0) return OnFlowChanged();
  UpdateGuard();
}

void ReplicaControl::UpdateGuard() {
  const ConfigPtr config = node_->config();
  RoleGuard guard;
  guard.replica = following();
  guard.catching_up = catching_up();
  guard.reshaping = reshaping_.load();
  if (following()) {
    for (uint32_t i = 0; i < node_->shard_count(); ++i) {
      guard.loading = guard.loading || !status_[i].whole.load();
      guard.stale =
          guard.stale || (!config->replica_serve_stale_data && status_[i].state.load() != FlowState::kConnected);
    }
  } else if (config->min_replicas_to_write != 0 && config->min_replicas_max_lag != 0) {
    guard.few_replicas = GoodReplicas(*config) < config->min_replicas_to_write;
  }
  if (guard == guard_) return;
  const bool whole_now = guard_.loading && !guard.loading;
  guard_ = guard;
  // What a client of this loop asks next is judged by it already.
  if (const EventLoop* const here = EventLoop::Current()) node_->flows_of(here->index()).home().ApplyPolicy(guard);
  if (guard.few_replicas) lacks_replicas_.store(true);
  OnLoops([guard](LoopReplication& loop) { loop.home().ApplyGuard(guard); },
          [this, guard] { lacks_replicas_.store(guard.few_replicas || guard_.few_replicas); });
  if (whole_now) node_->ReviewCommitPoint();  // an inherited data set's log counts from now on
}

void ReplicaControl::Tick() {
  if (catching_up()) {
    catch_up_->Tick();
    // A disk that was full, say.
    if (catch_up_->begins() && promotion_ == nullptr && ReadMonoMs() >= begin_again_ms_) DoPromote(0, nullptr);
  }
  UpdateGuard();
  failover_.Tick();
  TendBacklogs();
  TendOrigins();
  TendFolderId();
  TendSyncedOffsets();
  ReleaseReplicas();
}

// What is kept for replicas goes when none has been there for long.
void ReplicaControl::TendBacklogs() {
  const int64_t now = ReadMonoMs();
  if (board_->any() || status_[0].keeps_backlog.load()) backlogs_ = true;
  if (!backlogs_ || following() || board_->any() || no_replica_since_ms_ == 0) {
    no_replica_since_ms_ = now;
    return;
  }
  const uint32_t ttl = node_->config()->repl_backlog_ttl;
  if (ttl == 0 || now - no_replica_since_ms_ < int64_t{ttl} * 1000) return;
  backlogs_ = false;
  OnLoops(
      [](LoopReplication& loop) {
        if (!loop.has_senders()) loop.home().KeepBacklogs(false);
      },
      nullptr);
}

int64_t ReplicaControl::data_age_ms() const {
  if (!following()) return 0;
  int64_t oldest = 0;
  const int64_t now = ReadMonoMs();
  const std::lock_guard<std::mutex> lock(status_mutex_);
  for (uint32_t i = 0; i < statuses_; ++i) {
    const int64_t heard = status_[i].heard_ms.load(std::memory_order_relaxed);
    const std::optional<int64_t> current = heard >= 0 ? heard : origins_.ElectableAsOf(i);
    if (!status_[i].whole.load() || !current.has_value()) return -1;
    oldest = std::max(oldest, now - *current);
  }
  return oldest;
}

}  // namespace skein::node
