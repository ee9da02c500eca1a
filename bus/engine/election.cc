// A replica whose primary has failed stands for election: it waits for its turn, asks, counts, and is promoted.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/engine/core.h"

namespace skein::bus {
namespace {
// Each replica with more data has so much longer to be first.
int64_t RankStep(int64_t timeout) { return std::clamp<int64_t>(timeout / 8, 100, 1000); }
// Time for the siblings to say how much they have.
int64_t FirstDelay(int64_t timeout) { return std::clamp<int64_t>(timeout / 40, 10, 300); }
int64_t RetryDelay(int64_t timeout) { return std::clamp<int64_t>(timeout / 8, 50, 1000); }
// For how long votes are waited for.
int64_t VotingTime(int64_t timeout) { return std::clamp<int64_t>(timeout / 2, 500, 5000); }
// Clients wait so long for the first confirmations, if the old primary has agreed.
constexpr int64_t kFirstLeaseMs = 5000;
bool Contains(const std::vector<NodeId>& ids, const NodeId& id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}
}  // namespace

std::string EngineCore::WhyNotStand(const Node& primary) const {
  if (own_.no_failover()) return "cluster-replica-no-failover is set";
  if (primary.owner() && electorate_.Voters(&primary) - 1 < electorate_.Quorum(&primary)) {
    return absl::StrCat("without its primary ", electorate_.Voters(&primary) - 1, " of ", electorate_.Voters(&primary),
                        " voters are left, which is no majority");
  }
  if (data_age_ms_ < 0) return "its data is not complete";
  const int64_t wait = std::max(timeout(), clock_.LeaseOf(primary));  // before anybody can be elected
  int64_t age = data_age_ms_ + now() - data_age_at_ms_ - wait;
  int64_t limit = wait * options_.replica_validity_factor;
  if (limit > 0 && age > limit) return "its data is older than cluster-replica-validity-factor allows";
  return "";
}

// How many siblings should come before us: those with more data and, with as much, those with smaller ids.
uint32_t EngineCore::Rank(const Node& primary) const {
  uint64_t offset = 0;
  for (uint64_t p : positions_) offset += p;
  uint32_t rank = 0;
  for (const auto& node : table_.all()) {
    if (node->self || node->record().primary_id != primary.id()) continue;
    if (node->fail || node->pfail || node->record().no_failover) continue;
    rank += node->offset > offset || (node->offset == offset && node->id() < self_->id());
  }
  return rank;
}

// Elections of different primaries at the same time must not want the same epoch: each takes the next one by the place
// of its primary among those that have failed.
uint64_t EngineCore::SpreadEpoch(const Node& primary) {
  uint64_t failed = 0, place = 0;
  for (const auto& node : table_.all()) {
    if (!node->fail || !node->owner()) continue;
    ++failed;
    place += node->id() < primary.id();
  }
  if (election_.attempts > 0 && failed > 1) place = random_.Below(2 * failed);
  return MaxEpoch() + 1 + place;
}

void EngineCore::TendElection() {
  if (self_->record().primary() || promote_epoch_ != 0) return;
  Election& e = election_;
  Node* primary = Primary();
  bool wanted = primary != nullptr && Replaceable(*primary) && (primary->fail || e.agreed || e.forced) &&
                (e.phase == Election::kNone || e.primary == primary->id());
  if (!wanted) {
    if (e.phase != Election::kNone) {
      Note(EventKind::kElection, "no longer standing for election: the primary is not failed, or another");
    }
    e = Election();
    why_not_stand_.clear();
    return;
  }
  if (e.phase == Election::kNone) {
    std::string why = WhyNotStand(*primary);
    if (why != why_not_stand_ && !why.empty()) {
      Note(EventKind::kElection, absl::StrCat("not standing for election to replace ", Name(*primary), ": ", why));
    }
    publish_ |= why != why_not_stand_;
    why_not_stand_ = std::move(why);
    if (!why_not_stand_.empty()) return;
    for (const auto& node : table_.all()) {
      if (!node->self && node->record().primary_id == primary->id() && !node->fail) Ping(node.get(), Tell::kAll);
    }
    e.phase = Election::kWaiting;
    e.primary = primary->id();
    e.rank = Rank(*primary);
    int64_t first = FirstDelay(timeout());
    e.at_ms = now() + first + static_cast<int64_t>(random_.Below(static_cast<uint64_t>(first) + 1)) +
              e.rank * RankStep(timeout());
  } else if (e.phase == Election::kWaiting) {
    if (uint32_t rank = Rank(*primary); rank != e.rank && e.attempts == 0) {
      e.at_ms += (static_cast<int64_t>(rank) - e.rank) * RankStep(timeout());
      e.rank = rank;
    }
    // As a voter it is bound by what it has said to others.
    const bool by_hand = e.agreed || e.forced;
    const bool bound =
        electorate_.Decides(*self_, primary) &&
        (promises_.VotedForAnother(primary->id(), self_->id()) ||
         (by_hand ? BoundToAnother(*self_, primary->record().stake(), primary) : TooEarly(*primary, *self_)));
    if (now() < e.at_ms || bound) return;
    if (!by_hand && !WhyNotStand(*primary).empty()) {
      e = Election();
      return;
    }
    Stand(primary);
  } else if (e.phase == Election::kVoting && now() >= e.at_ms) {
    LostElection(absl::StrCat(e.granted.size(), " votes in time, ", electorate_.Quorum(primary), " needed"));
  }
}

void EngineCore::Stand(Node* primary) {
  Election& e = election_;
  e.phase = Election::kSaving;
  e.primary = primary->id();
  e.granted.clear();
  e.refused.clear();
  e.confirming.clear();
  e.primary_lease_ms = 0;
  e.claims.reset();
  for (uint32_t s = 0; s < kSlots; ++s) e.claims[s] = owner_[s] == primary->index;
  e.epoch = SpreadEpoch(*primary);
  e.quorum = electorate_.Quorum(primary);
  e.primary_version = primary->record().version;
  current_epoch_ = e.epoch;
  ++stats_.elections_started;
  Note(EventKind::kElection,
       absl::StrCat("standing for election to replace ", Name(*primary), ": epoch ", e.epoch, ", rank ", e.rank));
  if (electorate_.Decides(*self_, primary)) {
    promises_.AddVote({e.epoch, self_->id(), primary->id(), now(), {}});
    e.granted.push_back(self_->id());
    e.primary_lease_ms = promises_.ReliedOnUntil(*primary);
  }
  ask_epoch_ = e.epoch;
  own_dirty_ = publish_ = true;
}

// The epoch is on disk.
void EngineCore::AskForVotes(uint64_t epoch) {
  Election& e = election_;
  Node* primary = Primary();
  if (e.phase != Election::kSaving || e.epoch != epoch || primary == nullptr || primary->id() != e.primary) return;
  e.phase = Election::kVoting;
  e.asked_ms = now();
  e.at_ms = now() + VotingTime(timeout());
  auto m = std::make_shared<proto::BusMessage>();
  proto::VoteRequest* request = m->mutable_vote_request();
  request->set_epoch(epoch);
  request->set_primary(primary->record().bytes);
  WriteSlots(e.claims.any() ? e.claims : IncomingSlots(primary->record().transfers), request->mutable_claim());
  for (uint64_t p : positions_) request->add_positions(p);
  request->set_valid_ms(static_cast<uint32_t>(VotingTime(timeout())));
  request->set_agreed(e.agreed);
  request->set_forced(e.forced);
  for (const auto& node : table_.all()) {
    if (!node->self && electorate_.Decides(*node, primary)) SendTo(*node, m);
  }
  CountVotes();
}

void EngineCore::OnVoteReply(Node* from, const proto::VoteReply& reply) {
  Election& e = election_;
  Node* primary = Primary();
  const bool confirms = reply.lease_ms() == 0 || reply.lease_ms() >= self_->record().lease_ms;
  if (reply.granted() && reply.epoch() != 0 && reply.epoch() == victory_.epoch) {
    if (confirms) Confirm(*from);
    return;
  }
  if (e.phase != Election::kVoting || reply.epoch() != e.epoch || now() >= e.at_ms || primary == nullptr ||
      !electorate_.Decides(*from, primary) || Contains(e.granted, from->id()) || Contains(e.refused, from->id())) {
    ++stats_.votes_ignored;
    return;
  }
  if (!reply.granted()) {
    e.refused.push_back(from->id());
    if (electorate_.Voters(primary) - e.refused.size() < electorate_.Quorum(primary)) LostElection("too many refused");
    return;
  }
  e.granted.push_back(from->id());
  if (confirms) e.confirming.push_back(from->id());
  const int64_t left = reply.has_primary_lease_left_ms() ? reply.primary_lease_left_ms() : clock_.LeaseOf(*primary);
  e.primary_lease_ms = std::max(e.primary_lease_ms, now() + left);
  CountVotes();
}

// Who has voted for us promises nothing to another of the group for a timeout from then on, so it has confirmed us as
// well; be its vote one of those that we have won by, or later.
void EngineCore::Confirm(const Node& voter) {
  int64_t& confirmed = table_.confirmed_ms(voter);
  confirmed = std::max(confirmed, victory_.asked_ms);
  lease_dirty_ = true;
}

void EngineCore::CountVotes() {
  Election& e = election_;
  Node* primary = Primary();
  if (primary == nullptr) return;
  // Others may decide by now than those who were asked.
  if (primary->record().version != e.primary_version) return LostElection("its primary's record has changed");
  if (e.granted.size() < std::max(e.quorum, electorate_.Quorum(primary))) return;
  // Only by its own vote is the primary bound not to write again when its freeze has run out.
  if (e.agreed && !Contains(e.granted, primary->id())) return;
  if (e.agreed) promises_.Release(self_->record().shard_id, primary->id());
  if (e.forced) lease_.HoldAfter(*primary, e.primary_lease_ms);
  Win(e.epoch, e.claims, *primary,
      absl::StrCat("elected by ", e.granted.size(), " of ", electorate_.Voters(primary), " voters"));
}

void EngineCore::LostElection(const std::string& why) {
  Election& e = election_;
  Note(EventKind::kElection, absl::StrCat("not elected with epoch ", e.epoch, ": ", why));
  e.phase = Election::kWaiting;
  ++e.attempts;
  int64_t wait = e.agreed ? 10 : RetryDelay(timeout());
  e.at_ms = now() + wait + static_cast<int64_t>(random_.Below(static_cast<uint64_t>(wait) + 1));
}

void EngineCore::Win(uint64_t epoch, const SlotSet& claims, const Node& primary, const std::string& why) {
  ++stats_.elections_won;
  right_.Won(primary.id());
  own_claims_ = claims;  // may be the election's
  victory_ = {epoch, election_.asked_ms, election_.agreed};
  // Nobody else's: who voted for us in an election that we have lost may have promised to another since.
  for (const auto& node : table_.all()) table_.confirmed_ms(*node) = 0;
  for (const NodeId& id : election_.confirming) {
    if (const Node* voter = table_.Find(id); voter != nullptr && !voter->self) Confirm(*voter);
  }
  election_ = Election();
  why_not_stand_.clear();
  own_.clear_primary_id();
  InheritElectorate(primary);
  own_.set_group_stage(static_cast<uint32_t>(primary.record().stage));
  transfers_ = Inherited(primary.record().transfers);
  own_.set_config_epoch(std::max(own_.config_epoch(), epoch));  // an operator may have raised it
  own_.set_elected_epoch(epoch);
  current_epoch_ = std::max(current_epoch_, epoch);
  promote_epoch_ = epoch;
  promote_asked_ = 0;
  OwnChanged();
  owners_dirty_ = publish_ = true;
  Note(EventKind::kElection, absl::StrCat("takes the place of ", Name(primary), " with epoch ", epoch, ": ", why));
}

void EngineCore::OnPromoted(uint64_t epoch) {
  if (epoch == 0 || epoch != promote_epoch_ || held_own_ == nullptr) {
    ++stats_.late_events;
    return;
  }
  promote_epoch_ = promote_asked_ = 0;
  TakeDurable(std::move(held_own_));
  held_own_ = nullptr;
  state_dirty_ = true;
  push_to_all_ = confirm_now_ = true;
  // What its predecessor has confirmed as a voter may still count.
  right_.Promoted(now());
  if (victory_.agreed) victory_.hold_until_ms = now() + std::min(timeout(), kFirstLeaseMs);
  for (const auto& node : table_.all()) node->lasting = false;
  promises_.UnknownBefore(std::max(now(), lease_.held_until_ms()));
  Note(EventKind::kRole, absl::StrCat("primary since epoch ", epoch, ", ", own_claims_.count(), " slots"));
}

}  // namespace skein::bus
