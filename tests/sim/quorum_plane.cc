#include "tests/sim/quorum_plane.h"

#include <algorithm>
#include <utility>

namespace skein::sim {

QuorumPlane::QuorumPlane(World* world, int nodes, QuorumPlant plant) : world_(*world), plant_(plant), nodes_(nodes) {
  for (Node& node : nodes_) node.folder = world_.random().Next() | 1;
}

// ---- Logs

Value QuorumPlane::ValueAt(int n, int part, size_t lsn) const {
  return lsn == 0 ? 0 : nodes_[n].logs[ShardOf(part)].records[lsn - 1].values[part / kStorageShards];
}

QuorumPlane::Record& QuorumPlane::Append(Log* log) {
  log->records.push_back(log->records.empty() ? Record{} : log->records.back());
  log->records.back().id = next_record_++;
  return log->records.back();
}

void QuorumPlane::BeginReign(Log* log, uint64_t epoch) {
  Record& record = Append(log);
  record.epoch = std::max(record.epoch, epoch);
  record.reign = record.id;
  record.reign_start = log->end() - 1;
  record.reign_epoch = epoch;
  log->reigns = true;
}

void QuorumPlane::Write(int n, int part, Value value) {
  Log& log = nodes_[n].logs[ShardOf(part)];
  if (!log.reigns) BeginReign(&log, 0);
  Append(&log).values[part / kStorageShards] = value;
  nodes_[n].last_write[part] = log.end();
}

void QuorumPlane::Sync(int n, Log* log) {
  if (world_.now() < log->synced_ms) return;
  log->durable = std::max(log->durable, log->syncing);
  if (log->durable >= log->missing) log->missing = 0;
  if (log->durable == log->end()) return;
  log->syncing = log->end();
  log->synced_ms = world_.now() + world_.ailments(n).sync_ms +
                   static_cast<int64_t>(world_.random().Below(world_.faults.persist_max));
}

void QuorumPlane::Crash(int n) {
  Follow(n, {});
  Node& node = nodes_[n];
  for (Log& log : node.logs) {
    // Recovery syncs what it keeps of the unsynced tail.
    log.records.resize(log.durable + world_.random().Below(2) * world_.random().Below(log.end() - log.durable + 1));
    log.durable = log.syncing = log.inherited = log.end();
    log.reigns = log.confirmed = false;
  }
  Node restarted;
  restarted.folder = node.folder;
  restarted.damaged = node.damaged;
  restarted.copy = node.copy;
  restarted.group = std::move(node.group);
  restarted.logs = std::move(node.logs);
  node = std::move(restarted);
}

void QuorumPlane::LoseFolder(int n) {
  nodes_[n].logs = {};
  if (plant_ == QuorumPlant::kKeepsCopyId) return;
  nodes_[n].folder = world_.random().Next() | 1;
  nodes_[n].copy = 0;
}

void QuorumPlane::Shorten(int n, bool rolled_back) {
  nodes_[n].damaged = true;
  for (Log& log : nodes_[n].logs) {
    if (log.end() == 0 || world_.random().Below(3) == 0) continue;
    if (!rolled_back && plant_ != QuorumPlant::kForgetsSynced) log.missing = log.end();
    const size_t most = world_.random().Below(2) == 0 ? std::min<size_t>(log.end(), 4) : log.end();
    log.records.resize(log.end() - world_.random().Below(most));
    log.durable = log.syncing = log.inherited = log.end();
  }
}

// ---- Roles

void QuorumPlane::Apply(int n, const bus::TopologyPtr& topology) {
  Node& node = nodes_[n];
  const bus::QuorumStatus& status = topology->quorum;
  const bus::TopologyNode& me = topology->me();
  node.depositions +=
      node.governs && !node.deposed && (!status.leading || (status.governed && status.term != node.term));
  node.deposed = !status.leading && (node.deposed || node.governed || status.governed);
  node.governed = status.governed;
  node.governs = status.governed && me.primary;
  node.term = status.term;
  std::vector<std::shared_ptr<Progress>> awaited;
  awaited.reserve(status.awaited.size());
  for (const uint64_t copy : status.awaited) awaited.push_back(FindProgress(n, node.term, copy));
  node.awaited = std::move(awaited);
  if (node.group != me.shard_id()) node.copy = 0;
  node.group = me.shard_id();
  if (status.copy != 0) node.copy = status.copy;
  if (status.verified || !status.governed) {
    for (Log& log : node.logs) log.missing = 0;
  }
  // It is verified by what it has in memory.
  node.damaged &=
      !status.verified || std::ranges::any_of(node.logs, [](const Log& log) { return log.durable < log.end(); });
  Handle(n, role::TopologyChanged{topology});
}

void QuorumPlane::Follow(int n, Upstream upstream) {
  Node& node = nodes_[n];
  node.upstream = std::move(upstream);
  for (int shard = 0; shard < kStorageShards; ++shard) {
    Disconnect(n, shard);
    for (size_t other = 0; other < nodes_.size() && following(n); ++other) {
      if (nodes_[other].flows[shard].primary == n) Disconnect(static_cast<int>(other), shard);
    }
  }
}

// ---- The commit point

std::shared_ptr<QuorumPlane::Progress> QuorumPlane::FindProgress(int n, uint64_t term, uint64_t copy) {
  std::erase_if(nodes_[n].board, [](const auto& entry) { return entry.expired(); });
  for (const auto& entry : nodes_[n].board) {
    std::shared_ptr<Progress> progress = entry.lock();
    if (progress->term == term && progress->copy == copy) return progress;
  }
  auto progress = std::make_shared<Progress>();
  progress->term = term;
  progress->copy = copy;
  nodes_[n].board.push_back(progress);
  return progress;
}

// True, except for plants.
bool QuorumPlane::Awaits(int n, const Progress& progress) const {
  if (plant_ == QuorumPlant::kDropsSilent) {
    return progress.owes_since_ms[0] < 0 || world_.now() - progress.owes_since_ms[0] < world_.node_timeout_ms() / 2;
  }
  if (plant_ != QuorumPlant::kAwaitsMembersOnly) return plant_ != QuorumPlant::kCommitsAlone;
  const bus::Topology& topology = *world_.applied(n);
  for (const bus::ShardConfiguration& group : topology.quorum.groups) {
    for (const bus::NodeIndex member : group.members) {
      if (member == bus::kNobody || progress.node_id.empty() || topology.nodes[member].id() == progress.node_id)
        return true;
    }
  }
  return false;
}

size_t QuorumPlane::Needed(int n, int part) const {
  const size_t inherited = plant_ == QuorumPlant::kTrustsInherited ? 0 : nodes_[n].logs[ShardOf(part)].inherited;
  return std::max(nodes_[n].last_write[part], inherited);
}

size_t QuorumPlane::Committed(int n, int shard) const {
  const Node& node = nodes_[n];
  size_t lsn = plant_ == QuorumPlant::kCommitsUnsynced ? node.logs[shard].end() : node.logs[shard].durable;
  if (!node.governs) return lsn;
  if (node.deposed && plant_ != QuorumPlant::kServesUnelected) return 0;
  for (const auto& progress : node.awaited) {
    if (Awaits(n, *progress)) lsn = std::min(lsn, progress->durable[shard]);
  }
  return lsn;
}

Lsns QuorumPlane::Ends(int n) const { return {nodes_[n].logs[0].end(), nodes_[n].logs[1].end()}; }

bool QuorumPlane::AllCommitted(int n, const Lsns& ends) const {
  return Committed(n, 0) >= ends[0] && Committed(n, 1) >= ends[1];
}

bool QuorumPlane::Probed(int n, uint64_t probe) const {
  return std::ranges::all_of(nodes_[n].awaited, [&](const auto& p) { return p->probe >= probe || !Awaits(n, *p); });
}

void QuorumPlane::OnProbeAnswered(int n, const bus::ProbeAnsweredEffect& answer) {
  const std::shared_ptr<Progress> progress = FindProgress(n, answer.term, answer.copy);
  progress->probe = std::max(progress->probe, answer.probe);
}

void QuorumPlane::Report(int n, bus::DataPlaneEvent* event) const {
  const Node& node = nodes_[n];
  const Lsns ends = Ends(n);
  event->positions.assign(ends.begin(), ends.end());
  event->copies.folder = node.folder;
  const role::Role& role = node.machine->role();
  event->healthy &= !role.restarted || !role.fetching;
  event->copies.whole =
      !role.restarted && std::ranges::all_of(node.flows, [](const Flow& flow) { return flow.loaded_ms == 0; });
  for (const Log& log : node.logs) {
    event->copies.shortened |= log.missing != 0;
    if (!event->copies.whole) continue;
    const Record last = log.records.empty() ? Record{} : log.records.back();
    // Logs of unrelated reigns cannot be compared.
    const uint64_t reign = plant_ == QuorumPlant::kComparesNothing ? node.folder : last.reign;
    event->copies.logs.push_back({last.epoch, reign, log.end()});
    event->copies.durable.push_back(log.durable);
    event->copies.input.push_back(log.end());
  }
  event->traits.link_down = following(n) && !connected(n);
  event->copies.probe = node.probe;
  event->copies.replies_wait = !Probed(n, node.last_read);
  for (int p = 0; p < kParts; ++p) event->copies.replies_wait |= Committed(n, ShardOf(p)) < node.last_write[p];
  event->data_age_ms = !following(n) || role.restarted             ? 0
                       : node.heard_ms < 0 || !event->copies.whole ? -1
                                                                   : world_.now() - node.heard_ms;
  for (const auto& entry : node.board) {
    const std::shared_ptr<const Progress> progress = entry.lock();
    if (progress == nullptr || progress->node_id.empty()) continue;
    bus::ReplicaReport& report = event->copies.replicas.emplace_back();
    report.node_id = progress->node_id;
    report.copy = progress->copy;
    report.term = progress->term;
    report.left = progress->left;
    report.unheard_ms = world_.now() - progress->heard_ms;
    report.probe = progress->probe;
    report.connected = progress->connected[0] && progress->connected[1];
    report.durable.assign(progress->durable.begin(), progress->durable.end());
    if (plant_ == QuorumPlant::kOneShardBehind) {
      report.connected = progress->connected[0];
      report.durable[1] = ends[1];
    }
    for (const int64_t since : progress->owes_since_ms) {
      if (since >= 0) report.silent_ms = std::max(report.silent_ms, world_.now() - since);
    }
  }
}

// ---- Flows. Each belongs to its replica `n`.

bool QuorumPlane::connected(int n) const {
  return std::ranges::all_of(nodes_[n].flows,
                             [](const Flow& flow) { return flow.primary >= 0 && flow.loaded_ms == 0; });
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
    if (!cut && !flow.up.empty()) progress->durable[shard] = std::max(progress->durable[shard], flow.up.back().lsn);
  }
  flow = Flow();
}

void QuorumPlane::Connect(int n, int shard) {
  constexpr int64_t kDialAgainMs = 20;
  Node& node = nodes_[n];
  Flow& flow = node.flows[shard];
  Upstream& upstream = node.upstream;
  if (upstream.node < 0 || world_.now() < flow.dial_ms) return;
  // A node whose disk was wiped cannot be found; it refuses flows as this node would.
  const int found = world_.Find(upstream.id), p = upstream.node = found >= 0 ? found : n;
  flow.dial_ms = world_.now() + kDialAgainMs + static_cast<int64_t>(world_.random().Below(world_.faults.delay_max));
  const bus::TopologyPtr& theirs = world_.applied(p);
  // Only the term keeps a restarted primary that awaits its election from serving flows.
  const bool refuses = upstream.term == 0 ? following(p) : nodes_[p].upstream.node >= 0;
  if (!world_.Runs(p) || world_.IsCut(n, p) || world_.IsCut(p, n) || theirs == nullptr || refuses ||
      world_.ailments(p).port_closed || !theirs->me().primary || theirs->me().id() != upstream.id) {
    return;
  }
  if (upstream.term != 0) {
    if (plant_ != QuorumPlant::kAnyTerm && (!theirs->quorum.leading || theirs->quorum.term != upstream.term)) return;
    flow.progress = FindProgress(p, upstream.term, upstream.copy);
    flow.progress->node_id = world_.id(n);
    flow.progress->connected[shard] = false;
    flow.progress->owes_since_ms[shard] = -1;
  }
  flow.primary = p;
  flow.primary_life = world_.life(p);
  Log& log = node.logs[shard];
  const std::vector<Record>& source = nodes_[p].logs[shard].records;
  size_t common = std::min(log.end(), source.size());
  while (common > 0 && log.records[common - 1].id != source[common - 1].id) --common;
  // Sometimes the backlog is too short.
  if (common == 0 || world_.random().Below(8) == 0) {
    ++full_syncs_;
    flow.snapshot = source;
    flow.loaded_ms = world_.now() + 1 + static_cast<int64_t>(world_.random().Below(world_.faults.sync_ms));
    return;
  }
  log.records.resize(common);
  log.durable = log.syncing = std::min(log.durable, common);
  flow.sent = flow.received = common;
  log.confirmed = true;
}

// The primary's side.
void QuorumPlane::Send(int n, int shard) {
  Flow& flow = nodes_[n].flows[shard];
  const Node& primary = nodes_[flow.primary];
  const size_t end = primary.logs[shard].end();
  const uint64_t probe = shard == 0 && flow.progress != nullptr ? primary.probe : 0;
  if (end > flow.sent || probe > flow.sent_probe) {
    if (const int64_t at = world_.Arrival(flow.primary, n); at != INT64_MAX) {
      flow.down.push_back({at, flow.sent = end, flow.sent_probe = probe});
    }
  }
  if (flow.progress == nullptr) return;
  Progress& progress = *flow.progress;
  progress.connected[shard] = true;
  progress.left = false;
  if (world_.Runs(n) && Reaches(n, flow.primary, shard)) progress.heard_ms = world_.now();
  int64_t& owes_since = progress.owes_since_ms[shard];
  for (; !flow.up.empty() && flow.up.front().at_ms <= world_.now() && !world_.IsCut(n, flow.primary);
       flow.up.pop_front()) {
    progress.durable[shard] = std::max(progress.durable[shard], flow.up.front().lsn);
    progress.probe = std::max(progress.probe, flow.up.front().probe);
    owes_since = -1;
  }
  if (owes_since < 0 && (progress.durable[shard] < end || progress.probe < probe)) owes_since = world_.now();
}

// The replica's side.
void QuorumPlane::Receive(int n, int shard) {
  Node& node = nodes_[n];
  Flow& flow = node.flows[shard];
  Log& log = node.logs[shard];
  const bool stores = node.upstream.node >= 0;  // false only by kAnswersOldPrimary
  if (!world_.IsCut(flow.primary, n)) {
    if (world_.Runs(flow.primary)) node.heard_ms = world_.now();
    if (flow.loaded_ms != 0) {
      if (world_.now() < flow.loaded_ms || !stores) return;
      flow.loaded_ms = 0;
      log.records = std::move(flow.snapshot);
      log.confirmed = true;
      log.durable = log.syncing = flow.sent = flow.received = log.end();
    }
    const std::vector<Record>& source = nodes_[flow.primary].logs[shard].records;
    for (; !flow.down.empty() && flow.down.front().at_ms <= world_.now(); flow.down.pop_front()) {
      flow.received = flow.down.front().lsn;
      flow.received_probe = flow.down.front().probe;
      while (stores && log.end() < flow.received) log.records.push_back(source[log.end()]);
    }
  }
  const size_t durable = plant_ == QuorumPlant::kConfirmsUnsynced || !stores ? flow.received : log.durable;
  if (flow.progress == nullptr || flow.loaded_ms != 0) return;
  if (durable <= flow.confirmed && flow.received_probe <= flow.answered_probe) return;
  if (const int64_t at = world_.Arrival(n, flow.primary); at != INT64_MAX) {
    flow.up.push_back({at, flow.confirmed = durable, flow.answered_probe = flow.received_probe});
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
      if (runs && !Stalled(n, nodes_[n].upstream.node, shard)) flow.primary < 0 ? Connect(n, shard) : Receive(n, shard);
      if (flow.primary >= 0 && flow.loaded_ms == 0 && world_.Runs(flow.primary)) Send(n, shard);
    }
  }
}

}  // namespace skein::sim
