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

int64_t Candidate::DelayMs(const Configuration& newest, const Member& self) const {
  const auto before = [&](const Member& member) {
    return member.node != newest.primary && member.node < self.node && !cluster_->Suspected(member.node) &&
           cluster_->PromotionOrder(member.node) == cluster_->PromotionOrder(self.node);
  };
  const auto preferred = [&](const Member& member) {
    return member.node != newest.primary && !cluster_->Suspected(member.node) &&
           cluster_->PromotionOrder(member.node) < cluster_->PromotionOrder(self.node);
  };
  return kRankStepMs * std::ranges::count_if(newest.members, before) +
         kPriorityStepMs * std::ranges::count_if(newest.members, preferred);
}

void Candidate::Tend(const ConfigurationPtr& newest, const Standing& standing) {
  const int64_t now = cluster_->now_ms();
  if (std::exchange(seen_term_, newest->term) != newest->term) {
    seen_ms_ = now;
    gone_ms_ = -1;
  }
  const bool named = newest->primary == standing.self.node;
  // This node may be the only one that reaches the primary. The voters ignore it unless they suspect the primary too.
  const bool doubted = !cluster_->Announced(*newest) || cluster_->Reported(newest->primary);
  const bool gone = named || cluster_->Suspected(newest->primary) ||
                    !cluster_->InGroup(newest->primary, newest->group) ||
                    (doubted && now - seen_ms_ > cluster_->timeout_ms());
  const bool entitled = named || forced(newest->term);
  if (!gone && !entitled) {
    gone_ms_ = -1;
    return consensus_->Withdraw();
  }
  if (gone_ms_ < 0) gone_ms_ = now;
  const bool stands = newest->HasMember(standing.self) && standing.whole && (entitled || standing.automatic);
  // A node that cannot stand may have become a member by a proposal that the primary did not complete.
  const int64_t delay = !stands ? cluster_->timeout_ms() / 8 : entitled ? 0 : DelayMs(*newest, standing.self);
  if (now - gone_ms_ < delay) return consensus_->Withdraw();

  const bool suspects = !(stands && entitled);
  const Proposer* const running = consensus_->proposer();
  if (running != nullptr && running->base().group == newest->group && (running->wanted() != nullptr) == stands &&
      suspects_ == suspects) {
    return;
  }
  suspects_ = suspects;
  if (!stands) return consensus_->Propose(newest, nullptr, suspects);
  if (term_ == 0 || against_ != newest->version) term_ = random_->Next() | 1;
  against_ = newest->version;
  Configuration next = newest->Successor();
  next.primary = standing.self.node;
  next.term = term_;
  next.epoch = cluster_->DistinctEpoch(next.group, std::max(next.epoch, cluster_->MaxEpoch()) + 1);
  consensus_->Propose(newest, std::make_shared<const Configuration>(std::move(next)), suspects);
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
  first.voters = ChooseVoters(first, cluster_->EligibleVoters(), cluster_->VoterLimit());
  first.admitted = cluster_->TokensOf(first.voters);
  first.ended = false;
  consensus_->Withdraw();
  consensus_->Learn(std::make_shared<const Configuration>(std::move(first)));
}

}  // namespace skein::bus::quorum
