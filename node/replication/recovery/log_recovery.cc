#include "node/replication/recovery/log_recovery.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"

namespace skein::node::role {
namespace {

using bus::copies::Relation;

constexpr int64_t kMaxFailoverTimeouts = 10, kMaxInSyncTimeouts = 3;

// Null unless that node is in this node's shard.
const bus::TopologyNode* FindMember(const bus::Topology& topology, const std::string& id) {
  const bus::TopologyNode* const node = topology.Find(id);
  return node != nullptr && node->shard_id() == topology.me().shard_id() ? node : nullptr;
}

bool IsInSyncCopy(const bus::Topology& topology, const bus::TopologyNode& node) {
  const auto& groups = topology.quorum.groups;
  const auto group = std::ranges::find(groups, node.shard_id(), &bus::ShardConfiguration::shard_id);
  return group != groups.end() && std::ranges::count(group->members, &node - topology.nodes.data()) != 0;
}

}  // namespace

LogRecovery::LogRecovery(Occasion occasion, std::string predecessor, uint64_t* turn, const Step& step)
    : failover_(occasion != Occasion::kRestart),
      in_sync_(occasion == Occasion::kQuorumElection),
      predecessor_(std::move(predecessor)),
      turn_(turn),
      began_ms_(step.now_ms) {
  if (!failover_ || in_sync_ || step.copy->holds_last_copy()) return;
  const std::vector<LocalLog> logs = step.copy->Logs();
  for (uint32_t shard = 0; shard < logs.size(); ++shard) {
    if (!logs[shard].confirmed) truncatable_.insert(shard);
  }
}

int64_t LogRecovery::TimeoutMs(const bus::Topology& topology, const Step& step) const {
  const int64_t node_timeout = step.settings.node_timeout_ms;
  if (!in_sync_) return node_timeout;
  // A resigning primary holds its clients for only a few seconds.
  constexpr int64_t kLongestMs = 1500;
  // The other copies replace a winner that has not announced itself within a node timeout.
  return std::min({2 * topology.quorum.timeout_ms, node_timeout / (kMaxInSyncTimeouts + 1), kLongestMs});
}

void LogRecovery::Start(const bus::Topology& topology, Step& step) {
  sources_.assign(step.copy->Logs().size(), std::nullopt);
  asked_ms_ = step.now_ms;
  AskPeers(topology, step);
}

bool LogRecovery::Advance(const bus::Topology& topology, Step& step) {
  const int64_t timeout = TimeoutMs(topology, step);
  const bool complete = step.copy->CheckComplete().ok();
  if (failover_ && complete &&
      step.now_ms >= std::min(received_ms_ + timeout,
                              began_ms_ + (in_sync_ ? kMaxInSyncTimeouts : kMaxFailoverTimeouts) * timeout)) {
    step.Log(Note::Level::kWarning,
             "the other replicas' writes could not be fetched in time: continuing without the rest");
    return true;
  }
  if (PeersIn(topology, step) != peers_) {
    if (fetching_) asked_ms_ = step.now_ms;
    AskPeers(topology, step);
  }
  const std::vector<LocalLog> logs = step.copy->Logs();
  CHECK_EQ(logs.size(), sources_.size());
  const bool overdue = step.now_ms - asked_ms_ >= (failover_ ? timeout / 2 : timeout);
  const bool awaits = !fetching_ && AwaitsReplies(topology, logs);
  if (awaits && !overdue) return false;

  if (FetchMissing(logs, step)) {
    if (!std::exchange(fetching_, true)) progress_ms_ = step.now_ms;
    CheckProgress(topology, logs, step);
    return false;
  }
  if (complete) {
    if (fetching_) step.Log(Note::Level::kInfo, "this primary has caught up with its replicas");
    if (awaits)
      step.Log(Note::Level::kWarning,
               "not all replicas of this primary have answered in time; none that answered is ahead: continuing with "
               "the local log");
    return true;
  }
  if (overdue && !std::exchange(fetching_, false)) {
    // The first time, a snapshot may still be loading.
    if (std::exchange(asked_for_rest_, true)) {
      step.Log(Note::Level::kError,
               "the data was only partly fetched, and no reachable replica has the rest: this node will not serve "
               "until a replica returns, or a restart loads its previous data");
    }
    asked_ms_ = step.now_ms;
    AskPeers(topology, step);
  }
  return false;
}

// ---- Ask

std::vector<Upstream> LogRecovery::PeersIn(const bus::Topology& topology, const Step& step) const {
  const bus::TopologyNode& me = topology.me();
  std::vector<Upstream> peers;
  // The topology may still list the members whose data this node replaces with a snapshot.
  if (in_sync_ && !IsInSyncCopy(topology, me)) return peers;
  for (const bus::TopologyNode& node : topology.nodes) {
    const bool peer = failover_ ? &node != &me && node.shard_id() == me.shard_id() : node.primary_index == 0;
    if (!peer || node.primary || (in_sync_ && !IsInSyncCopy(topology, node))) continue;
    if (std::optional<Upstream> address = UpstreamOf(node, step.settings.tls_replication))
      peers.push_back(*std::move(address));
  }
  return peers;
}

void LogRecovery::AskPeers(const bus::Topology& topology, Step& step) {
  fetching_ = false;
  peers_ = PeersIn(topology, step);
  replies_.assign(sources_.size(), std::vector<Reply>(peers_.size()));
  step.Log(Note::Level::kInfo,
           absl::StrCat("asking the ", peers_.size(), " replicas of this primary for writes that its log lacks"));
  step.effects.emplace_back(Ask{++*turn_, peers_});
}

void LogRecovery::OnAnswer(Answered answer, const bus::Topology& topology, const Step& step) {
  Reply& reply = replies_.at(answer.shard).at(answer.peer);
  reply = {answer.log.has_value() ? Reply::Kind::kUsable : Reply::Kind::kFailed};
  if (!answer.log.has_value() || answer.log->empty()) return;
  // An RDB file without a position can be compared only by its time.
  reply.from_snapshot = answer.snapshot_ms != 0;
  if (reply.from_snapshot && answer.snapshot_ms <= step.copy->snapshot_ms() &&
      step.copy->Logs()[answer.shard].version.empty())
    return;

  // A node that follows nobody may have been reset. Its log is then the longest, and ends in a flush.
  const bool member =
      !answer.follows.empty() && (answer.follows == predecessor_ || FindMember(topology, answer.follows) != nullptr);
  if (failover_ ? member : answer.follows == topology.me().id()) {
    reply.log = *std::move(answer.log);
    reply.end = answer.end;
  } else {
    reply.kind = Reply::Kind::kForeign;
  }
}

bool LogRecovery::AwaitsReplies(const bus::Topology& topology, const std::vector<LocalLog>& logs) const {
  for (size_t peer = 0; peer < peers_.size(); ++peer) {
    const bus::TopologyNode* const node = FindMember(topology, peers_[peer].id);
    const bool running = node != nullptr && !node->pfail && !node->fail;
    for (size_t shard = 0; shard < logs.size(); ++shard) {
      const Reply& reply = replies_[shard][peer];
      // After a restart, a foreign or divergent log means that there has been an election, which the bus will report.
      const Relation relation = Compare(reply.log, logs[shard].version);
      const bool consistent =
          reply.kind == Reply::Kind::kUsable && (relation == Relation::kIncluded || relation == Relation::kExtends);
      if (failover_ ? running && reply.kind == Reply::Kind::kPending : !consistent) return true;
    }
  }
  return false;
}

// ---- Compare

std::optional<Source> LogRecovery::ChooseSource(uint32_t shard, const LocalLog& own) {
  const bool truncatable = truncatable_.contains(shard);
  for (const bool stalled : {false, true}) {
    std::vector<bus::copies::Offer> offers(peers_.size());
    for (size_t peer = 0; peer < peers_.size(); ++peer) {
      // A node that was an in-sync copy may have been reset since, which appends a flush in a reign of its own.
      const bus::copies::LogVersion& log = replies_[shard][peer].log;
      if (in_sync_ && (log.empty() || own.version.empty() || log.reigns[0].id != own.version.reigns[0].id)) continue;
      if (stalled == stalled_.contains({shard, peers_[peer].id})) offers[peer] = {log, truncatable};
    }
    if (const std::optional<size_t> best = bus::copies::ChooseSource(own.version, offers)) {
      had_live_source_ |= !replies_[shard][*best].from_snapshot;
      const bool superseded = Compare(offers[*best].log, own.version) == Relation::kSupersedes;
      return Source{.peer = peers_[*best],
                    .may_truncate = superseded,
                    .abandonable = failover_,
                    .end = replies_[shard][*best].end};
    }
  }
  return std::nullopt;
}

// ---- Fetch

bool LogRecovery::FetchMissing(const std::vector<LocalLog>& logs, Step& step) {
  const Sources before = sources_;
  bool any = false;
  for (uint32_t shard = 0; shard < logs.size(); ++shard) {
    const std::optional<Source>& source = sources_[shard] = ChooseSource(shard, logs[shard]);
    any |= source.has_value();
    if (!source.has_value() || source == before[shard]) continue;
    step.Log(Note::Level::kWarning, absl::StrCat("storage shard ", shard, ": replica ", source->peer.host, ":",
                                                 source->peer.port, " is ahead of this primary: fetching its log"));
  }
  if (sources_ != before) step.effects.emplace_back(Fetch{sources_});
  return any;
}

void LogRecovery::CheckProgress(const bus::Topology& topology, const std::vector<LocalLog>& logs, Step& step) {
  uint64_t progress = 0;
  bool connected = true;
  for (size_t shard = 0; shard < logs.size(); ++shard) {
    progress += logs[shard].progress;
    connected &= !sources_[shard].has_value() || logs[shard].connected;
  }
  if (progress_ != 0 && progress > progress_) received_ms_ = step.now_ms;
  if (std::exchange(progress_, progress) != progress || (connected && !failover_)) progress_ms_ = step.now_ms;
  if (step.now_ms - progress_ms_ < TimeoutMs(topology, step) / (failover_ ? 4 : 1)) return;
  step.Log(Note::Level::kWarning, "the replica that was ahead has stopped responding: querying the replicas again");
  for (uint32_t shard = 0; shard < logs.size(); ++shard) {
    if (const std::optional<Source>& source = sources_[shard]) stalled_.emplace(shard, source->peer.id);
  }
  // In a failover, a silent peer has had its time, and what is left of the limit is needed for fetching.
  asked_ms_ = step.now_ms - (failover_ ? TimeoutMs(topology, step) / 4 : 0);
  had_live_source_ = false;
  AskPeers(topology, step);
}

}  // namespace skein::node::role
