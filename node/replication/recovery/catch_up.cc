#include "node/replication/recovery/catch_up.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replica_control.h"
#include "storage/base/kill_point.h"
#include "storage/follow/flows.h"

namespace skein::node {

CatchUp::CatchUp(ReplicationHost* node, std::function<void()> begin) : node_(node), begin_(std::move(begin)) {}

void CatchUp::OnTopology(const bus::Topology& topology) {
  id_ = topology.me().id();
  const Step step = step_.load();
  if ((step != Step::kWait && step != Step::kAsk) || node_->control().reshaping()) return;
  std::vector<Upstream> peers;
  for (const bus::TopologyNode& node : topology.nodes) {
    if (!node.primary && node.primary_index == 0) {
      if (std::optional<Upstream> peer = node_->control().UpstreamOf(node)) peers.push_back(*std::move(peer));
    }
  }
  if (step == Step::kAsk && peers == peers_) return;
  if (step == Step::kWait) {
    began_ms_ = ReadMonoMs();
    deadline_ms_ = began_ms_ + node_->config()->cluster_node_timeout;
    // Without an AOF too, the first reign must show that it began without the replicas' data (HomeShards::BeginReigns).
    storage::Flows* const flows = node_->data().flows();
    if (flows != nullptr && !peers.empty()) flows->StartMemoryLogs(/*follow=*/true, [](const absl::Status&) {});
  }
  if (!peers.empty()) {
    LOG(INFO) << "asking the " << peers.size() << " replicas of this primary for writes that its log lacks; waiting "
              << (deadline_ms_ - ReadMonoMs()) << " ms at most";
  }
  Ask(std::move(peers));
}

void CatchUp::Ask(std::vector<Upstream> peers) {
  step_.store(Step::kAsk, std::memory_order_release);
  peers_ = std::move(peers);
  has_live_source_ = false;
  census_.reset();
  struct Round {
    std::vector<LogKnowledge> mine;
    std::atomic<uint32_t> left;
  };
  const uint64_t turn = ++turn_;
  auto round = std::make_shared<Round>();
  round->mine.resize(node_->shard_count());
  round->left = node_->loop_count();
  for (uint32_t i = 0; i < node_->loop_count(); ++i) {
    node_->Post(i, [this, round, turn](LoopReplication& loop) {
      loop.home().FollowLogs(true);
      for (const ShardHost* host : loop.home().hosts()) {
        if (host->log() != nullptr && !host->loading()) {
          round->mine[host->index] = {host->log()->end(), host->log()->history()};
        }
      }
      if (round->left.fetch_sub(1) == 1) {
        node_->Post(0, [this, round, turn](LoopReplication&) { Inquire(turn, std::move(round->mine)); });
      }
    });
  }
}

void CatchUp::Inquire(uint64_t turn, std::vector<LogKnowledge> mine) {
  if (turn != turn_ || step_.load() != Step::kAsk) return;
  has_nothing_ = std::all_of(mine.begin(), mine.end(), [](const LogKnowledge& log) { return log.end == 0; });
  census_.emplace(std::move(mine), peers_.size());
  for (uint32_t i = 0; i < node_->loop_count(); ++i) {
    node_->Post(i, [this, turn, peers = peers_, me = id_](LoopReplication& loop) {
      loop.Inquire(
          peers,
          [this, turn, me](size_t peer, uint32_t shard, LogKnowledge theirs, std::string follows) {
            theirs.elsewhere = follows != me;
            node_->Post(0, [this, turn, peer, shard, theirs = std::move(theirs)](LoopReplication&) mutable {
              Hear(turn, peer, shard, std::move(theirs));
            });
          },
          [this, turn](DataShape shape) {
            node_->Post(0, [this, turn, shape](LoopReplication&) { OnOtherShape(turn, shape); });
          });
    });
  }
  storage::KillPoint("ask.begun");
  if (census_->complete()) Settle();
}

void CatchUp::Hear(uint64_t turn, size_t peer, uint32_t shard, LogKnowledge theirs) {
  if (turn != turn_ || step_.load() != Step::kAsk || !census_) return;
  census_->Hear(peer, shard, std::move(theirs));
  if (!census_->complete()) return;
  storage::KillPoint("ask.answered");
  census_->knows_more() ? Fetch() : Settle();
}

void CatchUp::OnOtherShape(uint64_t turn, DataShape shape) {
  if (turn != turn_ || step_.load() != Step::kAsk || !census_ || !has_nothing_) return;
  shape.databases = std::max(shape.databases, node_->config()->databases);
  if (!node_->control().Reshape(shape)) return;
  LOG(WARNING) << "this primary has lost its log, and its replicas have " << shape.shards << " shards and "
               << shape.databases << " databases: adopting these counts to fetch their data";
  ++turn_;
  census_.reset();
}

void CatchUp::AskAgain() {
  if (step_.load() != Step::kAsk) return;
  deadline_ms_ = ReadMonoMs() + node_->config()->cluster_node_timeout;
  Ask(peers_);
}

void CatchUp::Fetch() {
  ++turn_;
  std::vector<std::optional<Upstream>> from(node_->shard_count());
  goals_.assign(node_->shard_count(), 0);
  for (uint32_t shard = 0; shard < node_->shard_count(); ++shard) {
    const std::optional<LogCensus::Source>& source = census_->sources()[shard];
    if (!source) continue;
    from[shard] = peers_[source->peer];
    goals_[shard] = source->end;
    has_live_source_ |= !source->from_snapshot;
    LOG(WARNING) << "shard " << shard << ": replica " << from[shard]->host << ":" << from[shard]->port
                 << " is ahead of this primary, whose log ends at LSN " << node_->ShardEnd(shard)
                 << ": fetching its log up to LSN " << source->end;
  }
  linked_ms_ = ReadMonoMs();
  for (uint32_t i = 0; i < node_->loop_count(); ++i) {
    node_->Post(i, [from](LoopReplication& loop) { loop.Fetch(from); });
  }
  step_.store(Step::kFetch, std::memory_order_release);
  storage::KillPoint("ask.fetching");
}

bool CatchUp::restored() const { return node_->data().report().restored && !has_live_source_; }

bool CatchUp::Fetched() const {
  for (uint32_t shard = 0; shard < goals_.size(); ++shard) {
    if (goals_[shard] != 0 &&
        (!node_->control().flow_status(shard)->whole.load() || node_->ShardEnd(shard) < goals_[shard]))
      return false;
  }
  return true;
}

void CatchUp::Tick() {
  const Step step = step_.load();
  const int64_t now = ReadMonoMs(), timeout = node_->config()->cluster_node_timeout;
  if (step == Step::kFetch) {
    if (Fetched()) {
      LOG(INFO) << "this primary has caught up with its replicas";
      storage::KillPoint("ask.fetched");
      return Settle();
    }
    bool linked = true;
    for (uint32_t shard = 0; shard < goals_.size(); ++shard) {
      const FlowState state = node_->control().flow_status(shard)->state.load();
      linked = linked && (goals_[shard] == 0 || state == FlowState::kConnected || state == FlowState::kSync);
    }
    if (linked) linked_ms_ = now;
    if (now - linked_ms_ < timeout) return;
    LOG(WARNING) << "the replica that was ahead has stopped responding: querying the replicas again";
    deadline_ms_ = now + timeout;
    return Ask(peers_);
  }
  if (step != Step::kAsk || !census_ || now < deadline_ms_) return;
  if (census_->knows_more()) return Fetch();
  for (uint32_t shard = 0; shard < node_->shard_count(); ++shard) {
    if (node_->control().flow_status(shard)->whole.load()) continue;
    LOG(ERROR) << "shard " << shard << " was only partly fetched, and no reachable replica has the rest: this "
               << "node will not serve until a replica returns, or a restart loads its previous data";
    deadline_ms_ = now + timeout;
    return Ask(peers_);
  }
  LOG(WARNING) << "not all replicas of this primary have answered within cluster-node-timeout; none that answered is "
                  "ahead: continuing with the local log";
  Settle();
}

void CatchUp::Settle() {
  storage::KillPoint("ask.ended");
  Begin();
  begin_();
}

void CatchUp::Begin() {
  if (!active()) return;
  ++turn_;
  census_.reset();
  step_.store(Step::kBegin, std::memory_order_release);
}

void CatchUp::End() {
  ++turn_;
  census_.reset();
  step_.store(Step::kDone, std::memory_order_release);
}

}  // namespace skein::node
