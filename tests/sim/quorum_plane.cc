#include "tests/sim/quorum_plane.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/plane_receiver.h"

namespace skein::sim {

QuorumPlane::QuorumPlane(World* world, int nodes, QuorumPlant plant) : world_(*world), plant_(plant), nodes_(nodes) {
  for (Node& node : nodes_) node.folder = world_.random().Next() | 1;
}

QuorumPlane::~QuorumPlane() = default;

// ---- Logs

Value QuorumPlane::ValueAt(int n, int part, size_t lsn) const {
  return lsn == 0 ? 0 : nodes_[n].logs[ShardOf(part)].records[lsn - 1].values[part / kStorageShards];
}

QuorumPlane::Record& QuorumPlane::Append(Log* log) {
  log->records.push_back(log->records.empty() ? Record{} : log->records.back());
  log->records.back().id = next_record_++;
  log->records.back().in_transaction = false;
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
  // More of them would keep the logs of a replica from drifting apart.
  world_.random().Below(64) == 0 ? WriteTransaction(n, part, value) : AppendWrite(n, part, value);
}

void QuorumPlane::WriteTransaction(int n, int part, Value value) {
  static_assert(kStorageShards == 2);
  AppendWrite(n, part, value);
  std::array<Log, kStorageShards>& logs = nodes_[n].logs;
  Log& other = logs[1 - ShardOf(part)];
  if (!other.reigns) BeginReign(&other, 0);
  Append(&other);
  for (int shard = 0; shard < kStorageShards; ++shard) {
    Record& record = logs[shard].records.back();
    record.in_transaction = true;
    record.partner_end = logs[1 - shard].end();
    record.partner_id = logs[1 - shard].records.back().id;
  }
}

bool QuorumPlane::Complete(const Node& node) {
  const auto& [a, b] = node.logs;
  return (a.end() == 0 || b.HasPartnerOf(a.records.back())) && (b.end() == 0 || a.HasPartnerOf(b.records.back()));
}

void QuorumPlane::DropPartialTransactions(Node* node) {
  for (int shard = 0; shard < kStorageShards; ++shard) {
    Log& log = node->logs[shard];
    while (log.end() != 0 && !node->logs[1 - shard].HasPartnerOf(log.records.back())) log.records.pop_back();
    log.durable = log.syncing = log.inherited = log.end();
  }
}

void QuorumPlane::AppendWrite(int n, int part, Value value) {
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
  // The real logs count a part of a transaction as durable only when the other one is.
  for (int shard = 0; shard < kStorageShards; ++shard) {
    const Log& log = node.logs[shard];
    Log& other = node.logs[1 - shard];
    if (log.durable == 0 || !other.HasPartnerOf(log.records[log.durable - 1])) continue;
    other.durable = std::max(other.durable, log.records[log.durable - 1].partner_end);
  }
  for (Log& log : node.logs) {
    // Recovery syncs what it keeps of the unsynced tail.
    log.records.resize(log.durable + world_.random().Below(2) * world_.random().Below(log.end() - log.durable + 1));
    log.reigns = log.confirmed = false;
  }
  DropPartialTransactions(&node);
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
  const Lsns synced = Ends(n);
  for (Log& log : nodes_[n].logs) {
    if (log.end() == 0 || world_.random().Below(3) == 0) continue;
    const size_t most = world_.random().Below(2) == 0 ? std::min<size_t>(log.end(), 4) : log.end();
    log.records.resize(log.end() - world_.random().Below(most));
  }
  DropPartialTransactions(&nodes_[n]);
  for (int shard = 0; shard < kStorageShards; ++shard) {
    Log& log = nodes_[n].logs[shard];
    if (log.end() < synced[shard] && !rolled_back && plant_ != QuorumPlant::kForgetsSynced) log.missing = synced[shard];
  }
}

void QuorumPlane::LoseUnsynced(int n) {
  Shorten(n, /*rolled_back=*/true);
  nodes_[n].folder = world_.random().Next() | 1;
  nodes_[n].copy = 0;
}

void QuorumPlane::PlaceSnapshot(int n, const Lsns& saved) {
  Node& node = nodes_[n];
  for (int shard = 0; shard < kStorageShards; ++shard) {
    Log& log = node.logs[shard];
    node.replaced.push_back({.epoch = log.records.back().epoch, .end = log.end()});
    log.records.resize(saved[shard]);
  }
  DropPartialTransactions(&node);
  node.folder = world_.random().Next() | 1;
  node.copy = 0;
}

bus::LoadedCopy QuorumPlane::DescribeLoaded(const Node& node) {
  bus::LoadedCopy loaded{.placed = !node.replaced.empty(), .replaced = node.replaced};
  for (const Log& log : node.logs) {
    size_t end = log.end();
    loaded.offset += end;
    while (end != 0 && log.records[end - 1].reign_start == end - 1) --end;
    loaded.last_writes.push_back({.epoch = end == 0 ? 0 : log.records[end - 1].epoch, .end = end});
  }
  return loaded;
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

bool QuorumPlane::IsSilent(const Progress& progress) const {
  return progress.owes_since_ms[0] >= 0 && world_.now() - progress.owes_since_ms[0] >= world_.node_timeout_ms() / 2;
}

// True, except for plants.
bool QuorumPlane::Awaits(int n, const Progress& progress) const {
  if (plant_ == QuorumPlant::kDropsSilent) return !IsSilent(progress);
  if (plant_ == QuorumPlant::kAwaitsMembersOnly) return IsKnownMember(n, progress);
  return plant_ != QuorumPlant::kCommitsAlone;
}

bool QuorumPlane::IsKnownMember(int n, const Progress& progress) const {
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
  OnAnswer(n, answer.probe, answer.promise, FindProgress(n, answer.term, answer.copy).get());
}

void QuorumPlane::OnAnswer(int n, uint64_t probe, bool promise, Progress* progress) const {
  progress->probe = std::max(progress->probe, probe);
  if (!promise && lease_plant_ != LeasePlant::kAnyAnswer) return;
  progress->promised = std::max(progress->promised, lease_plant_ == LeasePlant::kFromAnswer ? ClockNanos(n) : probe);
}

bool QuorumPlane::CheckLease(int n) {
  Node& node = nodes_[n];
  if (!leases_ || node.awaited.empty()) return false;
  if (node.lease->Renew(ClockNanos(n))) NextProbe(n);
  constexpr uint64_t kMarginNanos = 10'000'000;
  const uint64_t before = std::exchange(node.lease_checked, ClockNanos(n));
  const uint64_t now = lease_plant_ == LeasePlant::kStaleClock ? before
                       : lease_plant_ == LeasePlant::kNoMargin ? ClockNanos(n) - kMarginNanos
                                                               : ClockNanos(n);
  const auto grants = [&](const auto& p) {
    return bus::ReadLease::Holds(p->promised, now) || (lease_plant_ == LeasePlant::kSkipsSilent && IsSilent(*p)) ||
           (lease_plant_ == LeasePlant::kSkipsJoining && !IsKnownMember(n, *p));
  };
  const size_t granted = std::ranges::count_if(node.awaited, grants);
  if (granted < (lease_plant_ == LeasePlant::kAnyCopy ? 1 : node.awaited.size())) return false;
  // Clients would notice this only if the successor had also removed this node by then.
  for (const auto& progress : node.awaited) {
    if (const int other = world_.Find(progress->node_id); other >= 0 && !following(other))
      world_.Broken(absl::StrCat(kUnsafe, "node ", n, " has a read lease although node ", other, " is a primary"));
  }
  return true;
}

void QuorumPlane::GiveLeasePromise(int n) {
  if (lease_plant_ != LeasePlant::kNoBusPromise) KeepPromise(n);
}

void QuorumPlane::KeepPromise(int n) {
  constexpr int64_t kPromiseMs = 100;
  if (leases_ && plant_ != QuorumPlant::kNoPromise)
    nodes_[n].promise->Give(world_.clock(n) + (lease_stretch_ - 1) * kPromiseMs);
}

void QuorumPlane::Report(int n, bus::DataPlaneEvent* event) const {
  const Node& node = nodes_[n];
  const Lsns ends = Ends(n);
  event->positions.assign(ends.begin(), ends.end());
  event->copies.folder = node.folder;
  event->copies.loaded = node.loaded;
  const role::Role& role = node.machine->role();
  event->healthy &= !role.restarted || !role.fetching;
  event->copies.whole = !role.restarted && Complete(node) &&
                        std::ranges::all_of(node.flows, [](const Flow& flow) { return flow.loaded_ms == 0; });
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
  event->copies.asks_for_promise = AsksForPromise(n);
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

}  // namespace skein::sim
