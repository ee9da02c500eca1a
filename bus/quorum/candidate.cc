#include "bus/quorum/candidate.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "bus/quorum/voters.h"
#include "bus/state/invariants.h"
#include "glog/logging.h"

namespace skein::bus::quorum {
namespace {

// Members stand one after the other, so that they rarely compete.
constexpr int64_t kRankStepMs = 150;
// A member with a better replica-priority must win even if it notices the failure later, or has to verify its copy.
constexpr int64_t kPriorityStepMs = 1000;

}  // namespace

bool Candidate::IsRunning(const NodeId& node) const {
  return !cluster_->Suspected(node) && cluster_->ResponseOf(node) != Response::kNone;
}

bool Candidate::IsLastResort(const Configuration& newest, const NodeId& self) const {
  const Handicaps handicaps = cluster_->HandicapsOf(self);
  if (handicaps == 0 || forced(newest.term)) return false;
  // Clients may reach a port that the voters cannot, so that alone is no reason to leave the shard without a primary.
  if (handicaps != kPortUnreachable && newest.primary != self) return true;
  return std::ranges::any_of(newest.members, [&](const Member& member) {
    return member.node != self && IsRunning(member.node) && cluster_->PromotionOrder(member.node) != kLastInOrder;
  });
}

Candidate::Turn Candidate::TurnOf(const Configuration& newest, const Member& self) const {
  Turn turn;
  const uint32_t own_order = cluster_->PromotionOrder(self.node);
  for (const Member& member : newest.members) {
    const uint32_t order = cluster_->PromotionOrder(member.node);
    if (member.node == newest.primary || std::pair(order, member.node) >= std::pair(own_order, self.node) ||
        !IsRunning(member.node)) {
      continue;
    }
    ++turn.rank;
    turn.delay_ms += order < own_order ? kPriorityStepMs : kRankStepMs;
  }
  return turn;
}

bool Candidate::IsGone(const Configuration& newest) const {
  if (cluster_->Suspected(newest.primary) || !cluster_->InGroup(newest.primary, newest.group)) return true;
  const int64_t known_ms = cluster_->now_ms() - seen_ms_;
  if (!cluster_->Announced(newest)) {
    return known_ms > cluster_->timeout_ms() + kWritesPerPromotion * consensus_->SlowestWriteMs();
  }
  // This node may be the only one that reaches the primary. The voters ignore it unless they suspect the primary too.
  return known_ms > cluster_->timeout_ms() && cluster_->Reported(newest.primary);
}

void Candidate::Tend(const ConfigurationPtr& newest, const Standing& standing) {
  const int64_t now = cluster_->now_ms();
  if (std::exchange(seen_term_, newest->term) != newest->term) {
    seen_ms_ = now;
    gone_ms_ = -1;
  }
  const bool entitled = newest->primary == standing.self.node || forced(newest->term);
  const bool stands = newest->HasMember(standing.self) && standing.whole && (entitled || standing.automatic);
  // It asks early, so that the voters' probes run at the same time as its own. They decide.
  const bool stranded = standing.stranded && standing.automatic && newest->HasMember(standing.self);
  const bool announced = cluster_->Announced(*newest);
  const Handicaps theirs = cluster_->HandicapsOf(newest->primary), own = cluster_->HandicapsOf(standing.self.node);
  const bool fitter = own == 0 || theirs == 0;
  const bool sought = fitter && cluster_->SeeksSuccessor(newest->primary);
  // A primary that only compares its logs after a restart keeps its role against replicas that have restarted too.
  const bool probes = (stands && ((standing.verified && announced) || (sought && theirs != 0))) || stranded;
  const bool doubts =
      probes && (sought || (fitter && standing.cut_off) || cluster_->ResponseOf(newest->primary) != Response::kPrompt);
  if (!entitled && !doubts && !IsGone(*newest)) {
    gone_ms_ = -1;
    // A proposal that voters may have accepted would otherwise cause a late failover.
    const Proposer* const running = consensus_->proposer();
    if (running == nullptr || !running->offered() || !running->stance().suspects_primary || !probes)
      consensus_->Withdraw();
    return;
  }
  if (gone_ms_ < 0) gone_ms_ = now;
  // A node that cannot stand may have become a member by a proposal that the primary did not complete.
  Turn turn{Stance::kLastRank, cluster_->timeout_ms() / 8};
  if (stands) turn = entitled ? Turn() : TurnOf(*newest, standing.self);
  if (stands && IsLastResort(*newest, standing.self.node)) turn.delay_ms += cluster_->timeout_ms();
  if (now - gone_ms_ < turn.delay_ms) return consensus_->Withdraw();

  const bool suspects = !(stands && entitled);
  const Stance stance{.rank = turn.rank,
                      .suspects_primary = suspects,
                      .suspects_port = suspects && probes && standing.cut_off,
                      .recent_winner = suspects && probes && !announced && !IsGone(*newest),
                      .tests_disk = stands};
  const Proposer* const running = consensus_->proposer();
  // The rank may change with every slow sync of a rival, which must not restart the election.
  if (running != nullptr && running->base().group == newest->group && (running->wanted() != nullptr) == stands &&
      running->stance().AccusesLike(stance)) {
    return;
  }
  if (!stands) return consensus_->Propose(newest, nullptr, stance);
  if (term_ == 0 || against_ != newest->version) term_ = random_->Next() | 1;
  against_ = newest->version;
  Configuration next = newest->Successor();
  next.primary = standing.self.node;
  next.term = term_;
  next.epoch = cluster_->DistinctEpoch(next.group, std::max(next.epoch, cluster_->MaxEpoch()) + 1);
  consensus_->Propose(newest, std::make_shared<const Configuration>(std::move(next)), stance);
}

void Candidate::ProposeRestart(const ConfigurationPtr& newest, const Member& self, const std::vector<Member>& kept) {
  if (newest->takeovers == UINT32_MAX) return;  // only a faulty peer can have counted so far
  std::vector<Member> members = kept;
  members.insert(members.begin(), self);
  const uint32_t takeovers = newest->takeovers + (kept.empty() ? 1 : 0);
  const Proposer* const running = consensus_->proposer();
  const Configuration* const wanted = running != nullptr ? running->wanted().get() : nullptr;
  if (wanted != nullptr && wanted->takeovers == takeovers && wanted->members == members) return;
  if (term_ == 0 || against_ != newest->version) term_ = random_->Next() | 1;
  against_ = newest->version;
  Configuration next = newest->Successor();
  next.primary = self.node;
  next.members = std::move(members);
  next.term = term_;
  next.epoch = cluster_->DistinctEpoch(next.group, std::max(next.epoch, cluster_->MaxEpoch()) + 1);
  next.takeovers = takeovers;
  consensus_->Propose(newest, std::make_shared<const Configuration>(std::move(next)), Stance());
}

void Candidate::Found(Configuration first, const Member& self) {
  CHECK_NE(self.copy, 0u) << "the primary has no copy";
  CHECK_LE(first.version.generation, first.epoch);
  // A takeover outranks by its generation, so it can start counting again.
  if (first.version.number > kMaxNumber) first.version.number = 0;
  first.primary = self.node;
  first.term = term_ = random_->Next() | 1;
  against_ = {};
  first.members = {self};
  first.voters.clear();
  first.voters = ChooseVoters(first, cluster_->EligibleVoters());
  first.admitted = cluster_->TokensOf(first.voters);
  first.ended = false;
  consensus_->Withdraw();
  consensus_->Learn(std::make_shared<const Configuration>(std::move(first)));
}

}  // namespace skein::bus::quorum
