#include "bus/quorum/leader.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "bus/quorum/candidate.h"
#include "bus/quorum/voters.h"
#include "glog/logging.h"

namespace skein::bus::quorum {
namespace {

// The choice of voters looks at every node, so a large cluster repeats it less often.
constexpr int64_t kVotersEveryMs = 250, kVotersEveryMsPerNode = 2;
constexpr size_t kSpareVoters = 2;
constexpr int64_t kSettleMsPerNode = 25;
// A group without slots ends after this, so that its nodes are free to join others.
constexpr int64_t kUnusedMs = 1000;
// A decision takes a few writes to disk. It is overdue after a quarter of the node timeout, but at least this.
constexpr int64_t kLeastOverdueMs = 300;
// The quorum timeouts for which an isolated primary keeps its clients waiting, in case the others have only paused.
constexpr int64_t kIsolatedTimeouts = 2;

}  // namespace

Leader::Leader(const ClusterView* cluster, Consensus* consensus, const Member& self, ConfigurationPtr saved)
    : cluster_(cluster),
      consensus_(consensus),
      in_sync_(cluster, self, saved->term),
      slots_(cluster, &consensus->groups()),
      used_ms_(cluster->now_ms()) {
  OnSaved(std::move(saved));
}

void Leader::OnSaved(ConfigurationPtr saved) {
  if (saved_ != nullptr && saved->version <= saved_->version) return;
  CHECK(saved_ == nullptr || saved->term == saved_->term) << "rule 4: a leader outlives its term";
  saved_ = std::move(saved);
  proposed_ = false;
  isolated_ms_ = -1;
  removals_.clear();
  in_sync_.OnSaved(*saved_);
  slots_.OnSaved(*saved_);
}

size_t Leader::RunningVoters() const {
  const auto runs = [&](const NodeId& voter) { return !cluster_->Suspected(voter); };
  return static_cast<size_t>(std::ranges::count_if(saved_->voters, runs));
}

void Leader::NoteIsolation() {
  const auto answers = [&](const NodeId& node) { return cluster_->ResponseOf(node) != Response::kNone; };
  if (std::ranges::all_of(in_sync_.unheard(), answers) ||
      std::cmp_greater_equal(std::ranges::count_if(saved_->voters, answers), saved_->majority())) {
    isolated_ms_ = -1;
  } else if (isolated_ms_ < 0) {
    isolated_ms_ = cluster_->now_ms();
  }
}

// Every group loses a shared voter at the same moment. While enough others remain, its replacement waits for a node
// timeout, so that it does not delay the elections that the same failure causes.
bool Leader::PostponesVoters() {
  const size_t running = RunningVoters();
  if (running == saved_->voters.size()) {
    voter_lost_ms_ = -1;
    return false;
  }
  if (voter_lost_ms_ < 0) voter_lost_ms_ = cluster_->now_ms();
  return running >= saved_->majority() + kSpareVoters && cluster_->now_ms() - voter_lost_ms_ < cluster_->timeout_ms();
}

// While a large cluster forms or grows, the best voters change with each new link, for all groups at once. Voters that
// are all running therefore stay until the number of connected nodes has stopped rising. Each failover changes the best
// voters too, so they also stay for a while after a failure.
bool Leader::AwaitsSettledCluster(const std::vector<EligibleNode>& nodes) {
  const int64_t connected = std::ranges::count(nodes, true, &EligibleNode::connected);
  most_connected_ = std::min<int64_t>(most_connected_, std::ssize(nodes));
  if (connected > most_connected_) {
    most_connected_ = connected;
    unsettled_ms_ = cluster_->now_ms();
  }
  if (voter_lost_ms_ >= 0) unsettled_ms_ = cluster_->now_ms();
  return nodes.size() > kMaxVoters && voter_lost_ms_ < 0 &&
         cluster_->now_ms() - unsettled_ms_ < std::min(cluster_->timeout_ms(), kSettleMsPerNode * std::ssize(nodes));
}

void Leader::ProposeVoters(Configuration* next) {
  std::vector<EligibleNode> nodes = cluster_->EligibleVoters();
  next_voters_ms_ = cluster_->now_ms() + std::max(kVotersEveryMs, kVotersEveryMsPerNode * std::ssize(nodes));
  const bool postponed = PostponesVoters() || (AwaitsSettledCluster(nodes) && next->members == saved_->members);
  if (!postponed) next->voters = ChooseVoters(*next, std::move(nodes));
  next->admitted = cluster_->TokensOf(next->voters);
}

// A primary that was cut off must not remove its healthy replicas when it reaches the voters again.
void Leader::ReviewRemovals(uint32_t min_replicas) {
  const Proposer* const proposer = consensus_->proposer();
  if (removals_.empty() || proposer == nullptr || proposer->offered()) return;
  const std::vector<InSyncSet::Removal> wanted = in_sync_.Removals(*saved_, min_replicas);
  const auto stays_wanted = [&](const InSyncSet::Removal& removal) {
    return std::ranges::count(wanted, removal.member, &InSyncSet::Removal::member) != 0;
  };
  if (std::ranges::all_of(removals_, stays_wanted)) return;
  consensus_->Withdraw();
  removals_.clear();
  proposed_ = false;
}

std::vector<InSyncSet::Removal> Leader::Tend(const Wishes& wishes) {
  NoteIsolation();
  ReviewRemovals(wishes.min_replicas);
  if (proposed_ || saved_->ended) return {};
  const int64_t now = cluster_->now_ms();
  const Configuration unchanged = saved_->Successor();
  Configuration next = unchanged;
  next.epoch = std::max(next.epoch, wishes.min_epoch);
  removals_ = in_sync_.Removals(*saved_, wishes.min_replicas);
  for (const InSyncSet::Removal& removal : removals_) std::erase(next.members, removal.member);
  // These two cannot be withdrawn.
  if (removals_.empty()) {
    in_sync_.ProposeAddition(&next);
    slots_.Propose(wishes.released, &next);
  }
  if (now >= next_voters_ms_ || next.members != unchanged.members) ProposeVoters(&next);
  const bool settled = next.transfers.empty() && slots_.idle();
  if (!settled || !next.slots.empty()) used_ms_ = now;
  if (next == unchanged) {
    if (!settled || !(wishes.end || now - used_ms_ >= kUnusedMs)) return {};
    next.ended = ending_ = true;
    next.members.clear();
    next.voters.clear();
    next.admitted.clear();
    next.slots.clear();
  }
  proposed_ = true;
  consensus_->Propose(saved_, std::make_shared<const Configuration>(std::move(next)),
                      {.tests_disk = !removals_.empty()});
  return removals_;
}

Leader::Stop Leader::stop(uint32_t min_replicas) const {
  const int64_t limit_ms = kIsolatedTimeouts * cluster_->QuorumTimeoutMs(saved_->primary);
  const Stop early = isolated_ms_ >= 0 && cluster_->now_ms() - isolated_ms_ >= limit_ms ? Stop::kIsolated : Stop::kNone;
  const int64_t failed_ms = in_sync_.FailedForMs();
  if (failed_ms < std::max(cluster_->timeout_ms() / 4, kLeastOverdueMs)) return early;
  if (in_sync_.good_replicas().size() < min_replicas && saved_->members.size() <= size_t{min_replicas} + 1) {
    return Stop::kTooFewReplicas;
  }
  // Running voters may be busy with other groups. A primary that stops is flagged as failing, which adds to their work.
  const int64_t patience_ms = cluster_->timeout_ms() + kWritesPerPromotion * consensus_->SlowestWriteMs();
  return RunningVoters() >= saved_->majority() && failed_ms < patience_ms ? early : Stop::kNoMajority;
}

}  // namespace skein::bus::quorum
