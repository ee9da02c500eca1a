#include "bus/quorum/in_sync_set.h"

#include <algorithm>
#include <numeric>

#include "glog/logging.h"

namespace skein::bus::quorum {
namespace {

// Reports come every 100 ms.
constexpr int64_t kReportGapMs = 500;
// A suspected node that is silent for this long is not merely cut off from the bus.
constexpr int64_t kSuspectSilenceMs = 100;
// A copy is admitted once it lags by no more than this, because writes then wait for it.
constexpr int64_t kAdmitLagMs = 500;
// The node timeouts that stopping a whole cluster may take. A stopped member does not stay for good, because the voters
// that can remove it now may be gone when it is needed.
constexpr int64_t kStoppedTimeouts = 4;

int64_t SilenceLimitMs(const ClusterView& cluster, const NodeId& node) {
  return cluster.Suspected(node) ? kSuspectSilenceMs : cluster.timeout_ms();
}

bool Reaches(const std::vector<uint64_t>& durable, const std::vector<uint64_t>& goal) {
  return !goal.empty() && std::ranges::equal(durable, goal, std::greater_equal<>());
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
    return copy.stage >= Stage::kProposed && !configuration.HasMember(copy.member);
  });
  for (const Member& member : configuration.members) {
    if (member == self_) continue;
    if (Find(member) == nullptr) copies_.push_back({.member = member, .since_ms = now, .connected_ms = now});
    Find(member)->stage = Stage::kMember;
  }
  ++version_;
  NoteFailures();
}

void InSyncSet::OnReport(const std::vector<ReplicaReport>& replicas, const std::vector<uint64_t>& ends, bool needed) {
  const int64_t now = cluster_->now_ms();
  if (reported_ms_ == 0 || now - reported_ms_ > kReportGapMs) awake_ms_ = now;
  reported_ms_ = now;
  idle_ = !needed && ends == ends_;
  ends_ = ends;
  for (Copy& copy : copies_) copy.report.connected = false;
  for (const ReplicaReport& report : replicas) {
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
    Advance(&copy, ends);
  }
  NoteFailures();
  std::erase_if(copies_, [&](const Copy& copy) {
    if (copy.stage >= Stage::kProposed || (copy.report.connected && copy.failed_ms < 0)) return false;
    version_ += copy.stage != Stage::kBehind;
    return true;
  });
}

void InSyncSet::Advance(Copy* copy, const std::vector<uint64_t>& ends) {
  const int64_t now = cluster_->now_ms();
  if (copy->stage == Stage::kBehind && Reaches(copy->report.durable, copy->goal)) {
    // Without writes, a copy that has stopped answering probes still has every record.
    if (now - copy->since_ms <= kAdmitLagMs && copy->report.silent_ms < SilenceLimitMs(*cluster_, copy->member.node)) {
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

bool InSyncSet::HasFailed(const Copy& copy) const {
  if (copy.left || !cluster_->InGroup(copy.member.node, group_)) return true;
  if (copy.stage == Stage::kBehind) return false;
  const bool suspected = cluster_->Suspected(copy.member.node);
  const int64_t observed_ms = reported_ms_ - std::max(awake_ms_, copy.since_ms);
  if (!copy.report.connected) {
    const int64_t absent_ms = std::min(observed_ms, reported_ms_ - copy.connected_ms);
    if (copy.stopped) return absent_ms >= kStoppedTimeouts * cluster_->timeout_ms();
    return suspected || absent_ms >= cluster_->timeout_ms() / 2;
  }
  return std::min(observed_ms, copy.report.silent_ms) >= SilenceLimitMs(*cluster_, copy.member.node);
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

void InSyncSet::Propose(uint32_t min_replicas, Configuration* next) {
  NoteFailures();
  // Only a faulty peer can name another primary in this term.
  if (next->primary != self_.node || !next->HasMember(self_)) return;
  const size_t before = next->members.size();
  for (const Copy& copy : copies_) {
    if (copy.failed_ms >= 0 && next->members.size() > size_t{min_replicas} + 1) std::erase(next->members, copy.member);
  }
  if (next->members.size() != before) return;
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
