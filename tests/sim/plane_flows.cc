// The connections of the simulated flows, and the primary's end of them. Each flow belongs to its replica `n`.
#include <algorithm>
#include <memory>

#include "tests/sim/plane_receiver.h"
#include "tests/sim/quorum_plane.h"

namespace skein::sim {

bool QuorumPlane::connected(int n) const {
  return nodes_[n].has_primary && std::ranges::all_of(nodes_[n].flows, [](const Flow& flow) {
           return flow.primary >= 0 && flow.loaded_ms == 0;
         });
}

void QuorumPlane::Follow(int n, const std::optional<node::Upstream>& primary) {
  Node& node = nodes_[n];
  node.has_primary = primary.has_value();
  for (int shard = 0; shard < kStorageShards; ++shard) {
    EndReceiver(n, shard);
    for (int other = 0; other < std::ssize(nodes_) && following(n); ++other) {
      if (nodes_[other].flows[shard].primary == n && !nodes_[other].receivers[shard]->fetches())
        Disconnect(other, shard);
    }
  }
  for (int shard = 0; primary && shard < kStorageShards; ++shard) {
    node.receivers[shard] = std::make_unique<Receiver>(this, n, shard, std::nullopt);
    node.receivers[shard]->Handle(flow::Begin{*primary});
  }
}

void QuorumPlane::SetSources(int n, const role::Sources& sources) {
  for (int shard = 0; shard < std::ssize(sources); ++shard) {
    std::unique_ptr<Receiver>& receiver = nodes_[n].receivers[shard];
    const std::optional<role::Source>& source = sources[shard];
    if (receiver != nullptr && receiver->machine().link().source != source) EndReceiver(n, shard);
    if (receiver != nullptr || !source) continue;
    receiver = std::make_unique<Receiver>(this, n, shard, source);
    receiver->Handle(flow::Begin{source->peer});
  }
}

void QuorumPlane::EndReceiver(int n, int shard) {
  std::unique_ptr<Receiver>& receiver = nodes_[n].receivers[shard];
  if (receiver != nullptr) receiver->Handle(flow::End{});
  receiver.reset();
}

bool QuorumPlane::Stalled(int n, int peer, int shard) const {
  const auto stall = stalled_until_.find({n, peer, shard});
  return (peer >= 0 && peer != n && world_.ailments(peer).port_closed) ||
         (stall != stalled_until_.end() && world_.now() < stall->second);
}

void QuorumPlane::SayGoodbye(int n) {
  for (const Flow& flow : nodes_[n].flows) {
    if (flow.progress != nullptr && !world_.IsCut(n, flow.primary)) flow.progress->left = true;
  }
}

void QuorumPlane::Disconnect(int n, int shard) {
  Flow& flow = nodes_[n].flows[shard];
  if (flow.primary < 0) return;
  if (Progress* const progress = flow.progress.get()) {
    // Behind a cut, the primary notices only silence. Otherwise it still reads what was sent.
    const bool cut = world_.IsCut(n, flow.primary);
    progress->connected[shard] &= cut;
    progress->owes_since_ms[shard] = cut ? world_.now() : -1;
    for (const Frame& ack : flow.up) {
      if (!cut) progress->durable[shard] = std::max(progress->durable[shard], ack.lsn);
    }
  }
  flow = Flow();
}

flow::Event QuorumPlane::Answer(int n, int shard, int p, const flow::Request& request) {
  using Kind = node::LogsyncAnswerKind;
  constexpr flow::Failed kNotReady{"LOADING", /*not_ready=*/true};
  const bool fetches = nodes_[n].receivers[shard]->fetches();
  const bus::TopologyPtr& theirs = world_.applied(p);
  if (theirs == nullptr || !Complete(nodes_[p])) return kNotReady;
  // Only the term keeps a restarted primary that awaits its election from serving flows.
  const bool serves = theirs->me().primary && !(request.term == 0 ? following(p) : nodes_[p].has_primary);
  if (fetches ? nodes_[p].machine->role().restarted : !serves) return kNotReady;
  const bool leads = theirs->quorum.leading && theirs->quorum.term == request.term;
  if (request.term != 0 && !leads && plant_ != QuorumPlant::kAnyTerm) return kNotReady;

  const Log &log = nodes_[n].logs[shard], &source = nodes_[p].logs[shard];
  size_t common = std::min(log.end(), source.end());
  while (common > 0 && log.records[common - 1].id != source.records[common - 1].id) --common;
  if (request.kind == node::LogsyncRequestKind::kAsk) {
    return flow::Answered{.kind = Kind::kKnows,
                          .relation = common != 0 ? node::Replacement::kSameData : node::Replacement::kUnrelated};
  }
  const bool related = common != 0 && request.kind == node::LogsyncRequestKind::kWhole;
  if (common < log.end()) {
    if (fetches && (!related || common == source.end())) return kNotReady;
    if (related) return flow::Answered{.kind = Kind::kParted, .common = common};
  }

  Flow& opened = nodes_[n].flows[shard];
  opened.primary = p;
  opened.primary_life = world_.life(p);
  if (request.term != 0) {
    opened.progress = FindProgress(p, request.term, request.copy);
    opened.progress->node_id = world_.id(n);
    opened.progress->connected[shard] = false;
    opened.progress->owes_since_ms[shard] = -1;
  }
  // Sometimes the backlog is too short.
  const bool full = !fetches && (!related || (world_.random().Below(8) == 0 && !keeps_backlogs_) || n == lost_backlog_);
  opened.sent = full ? source.end() : common;
  if (full) opened.loaded_ms = world_.now() + 1 + static_cast<int64_t>(world_.random().Below(world_.faults.sync_ms));
  return flow::Answered{.kind = full ? Kind::kFull : Kind::kContinue};
}

void QuorumPlane::Send(int n, int shard) {
  Flow& flow = nodes_[n].flows[shard];
  const Node& primary = nodes_[flow.primary];
  const size_t end = primary.logs[shard].end();
  const uint64_t probe = shard == 0 && flow.progress != nullptr ? primary.probe : 0;
  if (end > flow.sent || probe > flow.sent_probe) {
    if (const int64_t at = world_.Arrival(flow.primary, n); at != INT64_MAX) {
      flow.down.push_back({at, flow.sent = end, flow.sent_probe = probe, AsksForPromise(flow.primary)});
    }
  }
  if (flow.progress == nullptr || flow.loaded_ms != 0) return;
  Progress& progress = *flow.progress;
  progress.connected[shard] = true;
  progress.left = false;
  int64_t& owes_since = progress.owes_since_ms[shard];
  for (; !flow.up.empty() && flow.up.front().at_ms <= world_.now() && !world_.IsCut(n, flow.primary);
       flow.up.pop_front()) {
    if (!Stalled(n, flow.primary, shard)) progress.heard_ms = world_.now();
    if (flow.up.front().lsn > progress.durable[shard] || flow.up.front().probe > progress.probe) owes_since = -1;
    progress.durable[shard] = std::max(progress.durable[shard], flow.up.front().lsn);
    OnAnswer(flow.primary, flow.up.front().probe, flow.up.front().promise, &progress);
  }
  if (progress.durable[shard] >= end && progress.probe >= probe) {
    owes_since = -1;
  } else if (owes_since < 0) {
    owes_since = world_.now();
  }
}

void QuorumPlane::Step() {
  for (int n = 0; n < world_.size(); ++n) {
    const bool runs = world_.Runs(n);
    if (runs) StepRole(n);
    for (int shard = 0; shard < kStorageShards; ++shard) {
      Flow& flow = nodes_[n].flows[shard];
      if (flow.primary >= 0 && world_.life(flow.primary) != flow.primary_life) Disconnect(n, shard);
      if (runs) Sync(n, &nodes_[n].logs[shard]);
      if (runs && nodes_[n].receivers[shard] != nullptr) nodes_[n].receivers[shard]->Step();
      if (flow.primary >= 0 && world_.now() >= flow.loaded_ms && world_.Runs(flow.primary)) Send(n, shard);
    }
  }
}

}  // namespace skein::sim
