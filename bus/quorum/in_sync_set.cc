#include "bus/quorum/in_sync_set.h"

#include <algorithm>
#include <numeric>

#include "glog/logging.h"

namespace skein::bus::quorum {
namespace {

// Reports come at least every 100 ms.
constexpr int64_t kReportGapMs = 500;
// A suspected node that is silent for this long is not merely cut off from the bus.
constexpr int64_t kSuspectSilenceMs = 100;
// A copy is admitted once it lags by no more than this, because writes then wait for it.
constexpr int64_t kAdmitLagMs = 500;
// The node timeouts that stopping a whole cluster may take. A stopped member does not stay for good, because the voters
// that can remove it now may be gone when it is needed.
constexpr int64_t kStoppedTimeouts = 4;
// Replies fail soon after this many node timeouts.
constexpr int64_t kOwedTimeouts = 2;
constexpr int64_t kProbationTimeouts = 4;
// A copy that owes an answer for this long is probed, and for this long is reported as slow.
constexpr int64_t kProbeAfterMs = 40, kReportAfterMs = 500;
// A starved replica reconnects after one quorum timeout, and has another for that.
constexpr int64_t kStarvedTimeouts = 2;
// It repeats its complaint about every 100 ms.
constexpr int64_t kStarvedReportMs = 350;
// The longest that a member which really is loading delays the replies of a new primary.
constexpr int64_t kFirstConnectMs = 400;
// An unattended primary lets a reply wait for a copy for this long, or for 2.5 quorum timeouts if that is longer.
constexpr int64_t kUnattendedWaitMs = 1000;
// This covers the failover that the copy has asked for.
constexpr int64_t kInvitationMs = 5000;

int64_t SilenceLimitMs(const ClusterView& cluster, const NodeId& node) {
  return cluster.Suspected(node) ? kSuspectSilenceMs : cluster.timeout_ms();
}

Progress ProgressOf(std::vector<uint64_t> lsns, uint64_t probe) {
  lsns.push_back(probe);
  return lsns;
}

}  // namespace

InSyncSet::Copy* InSyncSet::Find(const Member& member) {
  const auto found = std::ranges::find(copies_, member, &Copy::member);
  return found == copies_.end() ? nullptr : &*found;
}

void InSyncSet::OnSaved(const Configuration& configuration) {
  const int64_t now = cluster_->now_ms();
  group_ = configuration.group;
  std::erase_if(copies_, [&](const Copy& copy) {
    if (copy.stage < Stage::kProposed || configuration.HasMember(copy.member)) return false;
    OnDropped(copy);
    return true;
  });
  for (const Member& member : configuration.members) {
    if (member == self_) continue;
    if (Find(member) == nullptr) copies_.push_back({.member = member, .since_ms = now, .connected_ms = now});
    Find(member)->stage = Stage::kMember;
  }
  ++version_;
  NoteFailures();
}

void InSyncSet::OnDropped(const Copy& copy) {
  if (!copy.report.connected) return;
  probation_.Add(copy.member.node, cluster_->now_ms(), kProbationTimeouts * cluster_->timeout_ms());
}

void InSyncSet::OnReport(const CopyReport& own, const std::vector<uint64_t>& ends, bool needed, Health health) {
  const int64_t now = cluster_->now_ms();
  if (reported_ms_ == 0 || now - reported_ms_ > kReportGapMs || health_ == Health::kLoopsStalled) awake_ms_ = now;
  reported_ms_ = now;
  seen_ms_ = std::max(seen_ms_, now - own.unread_ms);
  health_ = health;
  needed_ = needed;
  idle_ = !needed && ends == ends_;
  ends_ = ends;
  for (Copy& copy : copies_) copy.report.connected = false;
  for (const ReplicaReport& report : own.replicas) {
    const Member member{NodeId::FromHex(report.node_id).value_or(NodeId()), report.copy};
    if (report.term != term_ || member.copy == 0 || member.copy == self_.copy) continue;
    Copy* copy = Find(member);
    if (copy == nullptr) {
      if (!report.connected || !cluster_->InGroup(member.node, group_) || copies_.size() + 1 >= kMaxMembers) continue;
      copy = &copies_.emplace_back(Copy{.member = member, .since_ms = now, .goal = ends});
    }
    // A node has one copy, so any other that it had is gone.
    if (report.connected) OnLeft(member.node);
    copy->report = report;
    copy->left &= !report.connected;
    copy->stopped = !report.connected && (copy->stopped || report.left);
    if (report.connected) copy->connected_ms = now;
  }
  for (Copy& copy : copies_) {
    copy.left |= copy.stopped && needed;
    if (now - copy.starved.last_ms > kStarvedReportMs) copy.starved = {};
    Advance(&copy, ends);
    if (copy.stage != Stage::kBehind)
      copy.owed.Update(ProgressOf(copy.report.durable, copy.report.probe), ProgressOf(ends, own.probe), now);
  }
  for (Copy& copy : copies_) MeasureLag(&copy, own);
  NoteFailures();
  std::erase_if(copies_, [&](const Copy& copy) {
    if (copy.stage >= Stage::kProposed) return false;
    if (copy.report.connected && copy.failed_ms < 0 && !IsDown(copy) && !IsSlow(copy)) return false;
    if (copy.stage == Stage::kBehind) return true;
    OnDropped(copy);
    ++version_;
    return true;
  });
}

void InSyncSet::MeasureLag(Copy* copy, const CopyReport& own) {
  if (copy->stage == Stage::kBehind) return;
  // No reply waits for a record that the primary has not synced itself.
  const Progress limit = ProgressOf(own.durable, own.probe);
  Progress best(limit.size());
  int64_t took_ms = 0;
  for (const Copy& other : copies_) {
    const Progress theirs = ProgressOf(other.report.durable, other.report.probe);
    if (&other == copy || other.stage != Stage::kMember || theirs.size() != limit.size()) continue;
    for (size_t i = 0; i < best.size(); ++i) best[i] = std::max(best[i], std::min(theirs[i], limit[i]));
    took_ms = std::max(took_ms, other.owed.took_ms());
  }
  Progress progress = ProgressOf(copy->report.durable, copy->report.probe);
  if (progress.size() != best.size()) progress.assign(best.size(), 0);
  if (copy->behind.Update(progress, best, reported_ms_)) copy->allowance_ms = took_ms;
  if (needed_ && AgeMs(copy->owed) >= kReportAfterMs) copy->slow_until_ms = reported_ms_ + cluster_->timeout_ms();
}

int64_t InSyncSet::AgeMs(const Lag& lag) const { return std::min(lag.AgeMs(seen_ms_), seen_ms_ - awake_ms_); }

bool InSyncSet::IsDown(const Copy& copy) const {
  const NodeId& node = copy.member.node;
  if (!needed_ || copy.stage == Stage::kBehind || reported_ms_ - seen_ms_ > cluster_->LagLimitMs(node)) return false;
  const bool unresponsive = cluster_->ResponseOf(node) == Response::kNone;
  if (reach_.since_starvation && copy.starved.ms >= kStarvedTimeouts * cluster_->QuorumTimeoutMs(node)) return true;
  const int64_t patience_ms = std::max(kUnattendedWaitMs, cluster_->QuorumTimeoutMs(node) * 5 / 2);
  if (policy_.unattended && reach_.since_starvation && AgeMs(copy.owed) >= patience_ms) return true;
  const bool cannot_connect = (cluster_->HandicapsOf(node) & (kLoopStuck | kCannotSync)) != 0;
  // A former primary counts as loading until it has connected to its successor, so it gets time for that.
  const int64_t grace_ms = std::min(cluster_->QuorumTimeoutMs(node), kFirstConnectMs);
  const bool loads = cluster_->Loading(node) && seen_ms_ - copy.since_ms >= grace_ms;
  if (!copy.report.connected) return unresponsive || cannot_connect || loads;
  return (unresponsive || cluster_->LogFails(node)) && AgeMs(copy.owed) >= kSuspectSilenceMs;
}

bool InSyncSet::IsSlow(const Copy& copy) const {
  return needed_ && AgeMs(copy.behind) >= std::max(cluster_->LagLimitMs(copy.member.node), copy.allowance_ms);
}

bool InSyncSet::IsPassedOver(const Copy& copy) const {
  if (!policy_.unattended || !cluster_->NeverPromoted(copy.member.node) || cluster_->now_ms() < copy.invited_until_ms) {
    return false;
  }
  const auto counts = [&](const Copy& other) {
    return &other != &copy && other.stage != Stage::kBehind && other.responds();
  };
  return std::ranges::count_if(copies_, counts) >= policy_.min_replicas;
}

void InSyncSet::Invite(const NodeId& node) {
  for (Copy& copy : copies_) {
    if (copy.member.node == node) copy.invited_until_ms = cluster_->now_ms() + kInvitationMs;
  }
}

void InSyncSet::Advance(Copy* copy, const std::vector<uint64_t>& ends) {
  const int64_t now = cluster_->now_ms();
  if (copy->stage == Stage::kBehind && Reaches(copy->report.durable, copy->goal)) {
    const NodeId& node = copy->member.node;
    // Without writes, a copy that has stopped answering probes still has every record.
    const bool responds =
        copy->report.silent_ms < SilenceLimitMs(*cluster_, node) && cluster_->ResponseOf(node) != Response::kNone;
    // A slow copy is better than none.
    const bool barred = probation_.Bars(node, now) && !good_replicas().empty();
    if (now - copy->since_ms <= kAdmitLagMs && responds && !barred && !IsPassedOver(*copy)) {
      copy->stage = Stage::kAdmitted;
      copy->admitted_in = ++version_;
    }
    copy->goal = ends;
    copy->since_ms = now;
  }
  if (copy->stage == Stage::kApplied) {
    copy->stage = Stage::kSyncing;
    copy->goal = ends;
  }
  if (copy->stage == Stage::kSyncing && Reaches(copy->report.durable, copy->goal)) copy->stage = Stage::kReady;
}

void InSyncSet::OnLeft(const NodeId& node) {
  for (Copy& copy : copies_) copy.left |= copy.member.node == node;
}

void InSyncSet::OnStopped(const NodeId& node) {
  for (Copy& copy : copies_) copy.stopped |= copy.member.node == node;
}

std::vector<NodeId> InSyncSet::stopped() const {
  std::vector<NodeId> nodes;
  for (const Copy& copy : copies_) {
    if (copy.stopped) nodes.push_back(copy.member.node);
  }
  return nodes;
}

void InSyncSet::OnStarved(const Member& member, int64_t ms) {
  Copy* const copy = Find(member);
  if (copy == nullptr || copy->stage == Stage::kBehind) return;
  const int64_t now = cluster_->now_ms();
  copy->starved = {ms, copy->starved.ms == 0 ? now : copy->starved.first_ms, now};
}

int64_t InSyncSet::starved_since_ms() const {
  int64_t latest = INT64_MIN;
  for (const Copy& copy : copies_) {
    if (copy.starved.ms != 0) latest = std::max(latest, copy.starved.first_ms);
  }
  return latest;
}

bool InSyncSet::IsSpared(const Copy& copy) const {
  if (reach_.in_term || copy.stage < Stage::kProposed) return false;
  // A member that has restarted needs more than one node timeout to take over.
  return !needed_ ||
         (!cluster_->Suspected(copy.member.node) && AgeMs(copy.owed) < kOwedTimeouts * cluster_->timeout_ms());
}

bool InSyncSet::HasFailed(const Copy& copy) const {
  if (copy.left || !cluster_->InGroup(copy.member.node, group_)) return true;
  if (copy.stage == Stage::kBehind || IsSpared(copy)) return false;
  const bool suspected = cluster_->Suspected(copy.member.node);
  const int64_t observed_ms = seen_ms_ - std::max(awake_ms_, copy.since_ms);
  if (!copy.report.connected) {
    const int64_t absent_ms = std::min(observed_ms, seen_ms_ - copy.connected_ms);
    if (copy.stopped) return absent_ms >= kStoppedTimeouts * cluster_->timeout_ms();
    // If the fault is at this node's port, the replica stands for election after half that time.
    return suspected || absent_ms >= cluster_->timeout_ms();
  }
  const int64_t silent_ms = copy.report.silent_ms - (reported_ms_ - seen_ms_);
  return std::min(observed_ms, silent_ms) >= SilenceLimitMs(*cluster_, copy.member.node) ||
         AgeMs(copy.owed) >= kOwedTimeouts * cluster_->timeout_ms();
}

void InSyncSet::NoteFailures() {
  for (Copy& copy : copies_) {
    if (!HasFailed(copy)) {
      copy.failed_ms = -1;
    } else if (copy.failed_ms < 0) {
      copy.failed_ms = cluster_->now_ms();
    }
  }
}

std::vector<uint64_t> InSyncSet::awaited() const {
  std::vector<uint64_t> awaited;
  for (const Copy& copy : copies_) {
    if (copy.stage != Stage::kBehind) awaited.push_back(copy.member.copy);
  }
  return awaited;
}

void InSyncSet::OnApplied(uint64_t version) {
  for (Copy& copy : copies_) {
    if (copy.stage == Stage::kAdmitted && copy.admitted_in <= version) copy.stage = Stage::kApplied;
  }
}

std::vector<InSyncSet::Removal> InSyncSet::Removals(const Configuration& saved, uint32_t min_replicas) {
  NoteFailures();
  std::vector<Removal> removals;
  // Only a faulty peer can name another primary in this term.
  if (health_ != Health::kWell || saved.primary != self_.node || !saved.HasMember(self_)) return removals;
  const auto replicas_left = [&] { return saved.members.size() - 1 - removals.size(); };
  const Copy* slowest = nullptr;
  for (const Copy& copy : copies_) {
    if (!saved.HasMember(copy.member) || replicas_left() <= min_replicas) continue;
    if (copy.failed_ms >= 0 || IsDown(copy)) {
      removals.push_back({copy.member, copy.report.connected ? "does not confirm writes" : "is not connected"});
    } else if (IsSlow(copy) && (slowest == nullptr || AgeMs(copy.behind) > AgeMs(slowest->behind))) {
      slowest = &copy;
    }
  }
  // One at a time, because each of two copies can trail the other in a different storage shard.
  if (slowest != nullptr && removals.empty() && good_replicas().size() > 1) {
    removals.push_back({slowest->member, "is slower than the other copies"});
  }
  for (const Copy& copy : copies_) {
    if (removals.empty() && saved.HasMember(copy.member) && IsPassedOver(copy)) {
      removals.push_back({copy.member, "is never promoted automatically"});
    }
  }
  return removals;
}

std::vector<NodeId> InSyncSet::overdue() const {
  std::vector<NodeId> nodes;
  for (const Copy& copy : copies_) {
    const bool owes = needed_ && (!copy.report.connected || copy.owed.AgeMs(reported_ms_) >= kProbeAfterMs);
    if (copy.stage != Stage::kBehind && owes) nodes.push_back(copy.member.node);
  }
  return nodes;
}

std::vector<NodeId> InSyncSet::unheard() const {
  std::vector<NodeId> nodes;
  for (const Copy& copy : copies_) {
    const bool silent = !copy.report.connected || copy.report.unheard_ms >= kReplicaUnheardMs;
    if (copy.stage >= Stage::kProposed && silent) nodes.push_back(copy.member.node);
  }
  return nodes;
}

std::vector<NodeId> InSyncSet::Unanswered(uint64_t probe) const {
  std::vector<NodeId> nodes;
  for (const Copy& copy : copies_) {
    const bool owes = copy.report.connected && copy.report.probe < probe;
    if (copy.stage != Stage::kBehind && owes) nodes.push_back(copy.member.node);
  }
  return nodes;
}

std::vector<NodeId> InSyncSet::slow() const {
  std::vector<NodeId> nodes;
  for (const Copy& copy : copies_) {
    const NodeId& node = copy.member.node;
    const bool delays =
        copy.stage == Stage::kBehind ? probation_.Bars(node, reported_ms_) : reported_ms_ < copy.slow_until_ms;
    if (delays && copy.report.connected && !cluster_->Suspected(node)) nodes.push_back(node);
  }
  return nodes;
}

void InSyncSet::ProposeAddition(Configuration* next) {
  if (next->primary != self_.node || !next->HasMember(self_)) return;
  for (Copy& copy : copies_) {
    if (copy.stage != Stage::kReady || copy.failed_ms >= 0) continue;
    CHECK(!next->HasMember(copy.member));
    copy.stage = Stage::kProposed;
    next->members.push_back(copy.member);
    return;
  }
}

std::vector<NodeId> InSyncSet::good_replicas() const {
  std::vector<NodeId> nodes;
  for (const Copy& copy : copies_) {
    if (copy.stage == Stage::kMember && copy.responds()) nodes.push_back(copy.member.node);
  }
  return nodes;
}

uint32_t InSyncSet::responsive() const {
  const auto responds = [](const Copy& copy) { return copy.stage != Stage::kBehind && copy.responds(); };
  return static_cast<uint32_t>(std::ranges::count_if(copies_, responds));
}

int64_t InSyncSet::FailedForMs() const {
  int64_t longest = -1;
  for (const Copy& copy : copies_) {
    if (copy.stage >= Stage::kProposed && copy.failed_ms >= 0) {
      longest = std::max(longest, cluster_->now_ms() - copy.failed_ms);
    }
  }
  return longest;
}

bool InSyncSet::AllHave(const std::vector<uint64_t>& ends) const {
  return !ends.empty() && std::ranges::all_of(copies_, [&](const Copy& copy) {
    return copy.stage == Stage::kBehind || (copy.stopped && idle_) || Reaches(copy.report.durable, ends);
  });
}

uint64_t InSyncSet::Committed(std::vector<uint64_t> durable) const {
  for (const Copy& copy : copies_) {
    if (copy.stage == Stage::kBehind) continue;
    if (copy.report.durable.size() != durable.size()) return 0;
    for (size_t i = 0; i < durable.size(); ++i) durable[i] = std::min(durable[i], copy.report.durable[i]);
  }
  return std::accumulate(durable.begin(), durable.end(), uint64_t{0});
}

}  // namespace skein::bus::quorum
