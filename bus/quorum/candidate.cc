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
// A winner saves its victory, begins its reigns and lists them before it announces itself.
constexpr int64_t kWritesPerPromotion = 8;

}  // namespace

uint8_t Candidate::Rank(const Configuration& newest, const Member& self) const {
  const auto before = [&](const Member& member) {
    return member.node != newest.primary && member.node < self.node && !cluster_->Suspected(member.node) &&
           cluster_->ResponseOf(member.node) != Response::kNone;
  };
  return static_cast<uint8_t>(std::ranges::count_if(newest.members, before));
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
  const bool probes = stands && standing.verified && cluster_->Announced(*newest);
  const bool doubts = probes && (standing.cut_off || cluster_->ResponseOf(newest->primary) != Response::kPrompt);
  if (!entitled && !doubts && !IsGone(*newest)) {
    gone_ms_ = -1;
    // A proposal that voters may have accepted would otherwise cause a late failover.
    const Proposer* const running = consensus_->proposer();
    if (running == nullptr || !running->offered() || !running->stance().suspects_primary || !probes)
      consensus_->Withdraw();
    return;
  }
  if (gone_ms_ < 0) gone_ms_ = now;
  Stance stance{.rank = Stance::kLastRank, .suspects_primary = !(stands && entitled)};
  if (stands) stance.rank = entitled ? 0 : Rank(*newest, standing.self);
  stance.suspects_port = stance.suspects_primary && probes && standing.cut_off;
  // A node that cannot stand may have become a member by a proposal that the primary did not complete.
  if (now - gone_ms_ < (stands ? kRankStepMs * stance.rank : cluster_->timeout_ms() / 8)) return consensus_->Withdraw();

  const Proposer* const running = consensus_->proposer();
  if (running != nullptr && running->base().group == newest->group && (running->wanted() != nullptr) == stands &&
      running->stance() == stance) {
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
