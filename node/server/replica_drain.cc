#include "node/server/replica_drain.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

constexpr std::chrono::milliseconds kDrainPoll(5);
// How long a possible successor is waited for, whatever shutdown-timeout is.
constexpr int64_t kSuccessorMs = 5000;
// How long a replica that could take over is kept waiting for a better one.
constexpr int64_t kBetterSuccessorMs = 1000;
constexpr std::chrono::milliseconds kIndexPoll(100);
// The engine gives up a failover sooner; this is for a bus that does not answer.
constexpr std::chrono::seconds kBusReplyLimit(10), kSurveyLimit(3);
// Client libraries follow a MOVED at once, but wait for seconds after losing a connection.
constexpr int64_t kRedirectMs = 2000;

// The only replica of a primary inherits an electorate of the two of them. It can leave that only with the old
// primary's confirmation, and until then it has no majority alone.
bool SuccessorNeedsVote(const bus::Topology& cluster) {
  const auto needs = [](const bus::NamedElectorate& electorate) {
    return electorate.voters.size() == 2 && electorate.voters[1] == 0;  // index 0 is this node
  };
  // The topology may not show the failover yet.
  return cluster.me().slot_count != 0 || std::ranges::any_of(cluster.electorates, needs);
}

bool IsOwnReplica(const bus::TopologyNode& node) { return !node.primary && node.primary_index == 0; }

}  // namespace

bool ReplicaDrain::Run() {
  began_ms_ = ReadMonoMs();
  AwaitNewPrimary();
  AwaitIndexedSuccessor();
  const int64_t patient_until_ms = ReadMonoMs() + kBetterSuccessorMs, successor_until_ms = ReadMonoMs() + kSuccessorMs;
  Survey();
  if (!replicas_.empty() || ExpectsSuccessor()) pause_->Begin();
  for (bool announced = false;; std::this_thread::sleep_for(kDrainPoll)) {
    const std::optional<ShutdownOptions> options = requests_->options();
    if (!options.has_value()) return false;
    Survey();
    const bool fails_over = node_->bus() != nullptr && !failed_over_ && (!options->now || options->failover);
    if (fails_over) TryFailover(ReadMonoMs() < patient_until_ms);
    if (CountLagging() != 0 && HasTimeLeft(*options)) {
      LOG_IF(INFO, !announced) << "waiting for replicas before shutting down; writes are paused";
      announced = true;
    } else if (!fails_over || failed_over_ || ReadMonoMs() >= successor_until_ms || !ExpectsSuccessor()) {
      LOG_IF(INFO, fails_over && !failed_over_) << "stopping without a hand-over";
      break;
    }
  }
  Report();
  if (failed_over_) RedirectClients();
  return true;
}

bool ReplicaDrain::HasTimeLeft(const ShutdownOptions& options) const {
  return !options.now && ReadMonoMs() - began_ms_ < int64_t{node_->config()->shutdown_timeout} * 1000;
}

void ReplicaDrain::AwaitNewPrimary() {
  for (bool announced = false; FailoverRuns(); announced = true) {
    const std::optional<ShutdownOptions> options = requests_->options();
    if (!options.has_value()) return;
    if (!HasTimeLeft(*options)) {
      LOG(WARNING) << "shutting down during a failover: the other nodes of the shard may lack writes of this one";
      return;
    }
    LOG_IF(INFO, !announced) << "waiting for the failover of this shard before shutting down";
    std::this_thread::sleep_for(kDrainPoll);
  }
}

void ReplicaDrain::AwaitIndexedSuccessor() {
  // Half of the default leaves time for the failover within the ten seconds after which Docker kills a container.
  const int64_t start_ms = ReadMonoMs(), until_ms = start_ms + int64_t{node_->config()->shutdown_timeout} * 500;
  for (bool announced = false;; announced = true) {
    const std::optional<ShutdownOptions> options = requests_->options();
    const bus::TopologyPtr cluster = node_->topology();
    if (!options.has_value() || cluster == nullptr || cluster->me().slot_count == 0) break;
    if (options->now && !options->failover) break;
    const auto answered = std::make_shared<std::promise<Successors>>();
    std::future<Successors> answer = answered->get_future();
    SurveySuccessors(*node_, *cluster, 0, [answered](const Successors& found) { answered->set_value(found); });
    if (answer.wait_for(kSurveyLimit) != std::future_status::ready) break;
    successors_ = answer.get();
    if (!successors_.AllAreIndexing() || options->now || ReadMonoMs() >= until_ms) break;
    LOG_IF(INFO, !announced) << "waiting for a replica to build its search indexes before shutting down";
    std::this_thread::sleep_for(kIndexPoll);
  }
  began_ms_ += ReadMonoMs() - start_ms;
}

bool ReplicaDrain::FailoverRuns() const {
  const bus::TopologyPtr cluster = node_->topology();
  // Under write-commit quorum, every node that can be elected has all acknowledged writes.
  if (cluster == nullptr || cluster->quorum.governed || node_->starting()) return false;
  const bus::TopologyNode& me = cluster->me();
  std::vector<const bus::TopologyNode*> others;
  for (const bus::TopologyNode& node : cluster->nodes) {
    if (!node.myself && node.shard_id() == me.shard_id() && node.reachable()) others.push_back(&node);
  }
  const std::shared_ptr<const role::Role> role = node_->flows_of(0).role();
  // The replicas of a restarted primary already have what it fetches.
  if (others.empty() || role->restarted || role->reshaping) return false;
  if (!role->following()) return !role->predecessor.empty();  // until the promotion is announced
  const bool failed = me.primary_index < cluster->nodes.size() && cluster->nodes[me.primary_index].fail;
  const bool electable = !me.no_failover || !std::ranges::all_of(others, &bus::TopologyNode::no_failover);
  return role->phase != role::Phase::kReplica || node_->flows_of(0).copy().inquired() || (failed && electable);
}

void ReplicaDrain::Survey() {
  for (auto& [id, replica] : replicas_) replica.connected = false;
  // A node that is replacing its data set has no replicas.
  if (node_->flows_of(0).role()->reshaping) return;
  const storage::MutexLock same_data(&node_->data_control().layout_mutex());
  // The log of a replica keeps growing.
  const bool fixed_goal = node_->replication()->following() && goal_.size() == node_->shard_count();
  goal_.resize(node_->shard_count());
  for (uint32_t i = 0; i < goal_.size() && !fixed_goal; ++i) goal_[i] = node_->ShardEnd(i);
  SurveyRedisReplicas(fixed_goal);
  const std::vector<AckBoard::View> views = node_->shards().acks().Look();
  for (const AckBoard::View& view : views) {
    Replica& replica = replicas_[view.id];
    const auto closed = [](const AckBoard::View::Shard& flow) { return flow.stage == AckBoard::Stage::kNone; };
    // Its flows close one by one when it stops.
    if (replica.online && std::ranges::any_of(view.shards, closed)) {
      replica.connected = replica.lags();
      continue;
    }
    replica.address = view.ip + ":" + std::to_string(view.port);
    replica.connected = replica.online = replica.responded = true;
    replica.missing_bytes = 0;
    for (size_t i = 0; i < goal_.size(); ++i) {
      replica.online &= view.shards[i].stage == AckBoard::Stage::kOnline;
      replica.responded &= view.shards[i].acked_ms > began_ms_;
      replica.missing_bytes += goal_[i] - std::min(goal_[i], view.shards[i].received);
    }
  }
  if (views.empty()) return;
  node_->OnAllLoops([this](LoopReplication& loop) {
    for (const ShardHost* host : loop.home().hosts()) loop.AskReplicas(host->index, goal_[host->index], 0);
  });
}

void ReplicaDrain::SurveyRedisReplicas(bool fixed_goal) {
  ReplicationInfo info;
  node_->sync_clients().Describe(&info);
  for (const ReplicationInfo::SyncReplica& found : info.sync_replicas) {
    const std::string address = found.ip + ":" + std::to_string(found.port);
    Replica& replica = replicas_[address];
    if (!fixed_goal || !replica.online) replica.redis_goal = found.offset + found.pending_bytes;
    replica.address = address;
    replica.redis = replica.connected = true;
    replica.online = found.state == "online";
    replica.missing_bytes = replica.redis_goal - std::min(replica.redis_goal, found.offset);
  }
}

size_t ReplicaDrain::CountLagging() const {
  return std::ranges::count_if(replicas_, [this](const auto& entry) {
    return entry.second.connected && entry.second.lags() && (entry.second.redis || !failed_over_);
  });
}

bool ReplicaDrain::ExpectsSuccessor() const {
  const bus::TopologyPtr cluster = node_->topology();
  if (cluster == nullptr || cluster->me().slot_count == 0) return false;
  return std::ranges::any_of(cluster->nodes, [&](const bus::TopologyNode& node) {
    if (!node.reachable()) return false;
    const auto known = replicas_.find(node.id());
    // It may be about to connect, or not know yet that this node has been elected.
    if (known == replicas_.end()) return !node.primary && node.shard_id() == cluster->me().shard_id();
    return !node.no_failover && known->second.is_untried();
  });
}

ReplicaDrain::Rank ReplicaDrain::RankOf(const bus::Topology& cluster, const std::string& id) const {
  const bus::TopologyNode* const node = cluster.Find(id);
  if (node == nullptr || node->no_failover || !node->reachable()) return {true, UINT32_MAX};
  return {successors_.IsIndexing(id), node->traits.order()};
}

void ReplicaDrain::TryFailover(bool patient) {
  const bus::TopologyPtr cluster = node_->topology();
  if (cluster == nullptr) return;
  const size_t lagging = CountLagging();
  std::multimap<Rank, std::string> ranked;
  for (const auto& [id, replica] : replicas_) ranked.emplace(RankOf(*cluster, id), id);
  std::optional<Rank> awaited;
  for (const auto& [rank, id] : ranked) {
    if (awaited.has_value() && rank != *awaited) return;
    Replica& replica = replicas_.at(id);
    if (!replica.connected || !replica.responded || replica.lags() || lagging >= replica.lagging_when_tried) {
      if (patient && replica.online && replica.is_untried()) awaited = rank;
      continue;
    }
    const Attempt attempt = FailOverTo(id);
    if (attempt != Attempt::kTooEarly) replica.lagging_when_tried = lagging;
    failed_over_ = attempt == Attempt::kDone;
    if (failed_over_) return pause_->End();
  }
}

ReplicaDrain::Attempt ReplicaDrain::FailOverTo(const std::string& id) {
  auto answered = std::make_shared<std::promise<bus::OperatorReply>>();
  std::future<bus::OperatorReply> answer = answered->get_future();
  node_->bus()->Submit(bus::HandOverCommand{id, bus::FailoverCause::kShutdown},
                       [answered](bus::OperatorReply reply) { answered->set_value(std::move(reply)); });
  const std::string& address = replicas_.at(id).address;
  if (answer.wait_for(kBusReplyLimit) != std::future_status::ready) {
    LOG(WARNING) << "cannot fail over to " << address << ": the cluster bus does not answer";
    return Attempt::kFailed;
  }
  if (const bus::OperatorReply reply = answer.get(); reply.kind == bus::OperatorReply::Kind::kError) {
    if (reply.text.starts_with("TRYAGAIN")) return Attempt::kTooEarly;
    LOG(INFO) << "cannot fail over to " << address << ": " << reply.text;
    return Attempt::kFailed;
  }
  LOG(INFO) << "handed over to a replica before stopping: " << address;
  LOG_IF(WARNING, successors_.IsIndexing(id)) << "queries wait until " << address << " has built its search indexes";
  return Attempt::kDone;
}

void ReplicaDrain::RedirectClients() const {
  const int64_t until = ReadMonoMs() + kRedirectMs;
  while ((node_->connected_clients() > requests_->clients() || SuccessorNeedsVote(*node_->topology())) &&
         ReadMonoMs() < until) {
    std::this_thread::sleep_for(kDrainPoll);
  }
}

void ReplicaDrain::Report() const {
  for (const auto& [id, replica] : replicas_) {
    LOG_IF(WARNING, replica.lags()) << "shutting down although replica " << replica.address << " has not acknowledged "
                                    << replica.missing_bytes << " bytes"
                                    << (replica.online ? "" : " and is still synchronizing")
                                    << (failed_over_ && !replica.redis ? "; the new primary has them" : "");
  }
  const bus::TopologyPtr cluster = node_->topology();
  if (cluster == nullptr || failed_over_) return;
  for (const bus::TopologyNode& node : cluster->nodes) {
    LOG_IF(WARNING, IsOwnReplica(node) && !replicas_.contains(node.id()))
        << "shutting down although replica " << node.id() << " is not connected and may lack writes";
  }
}

}  // namespace skein::node
