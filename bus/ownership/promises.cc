#include "bus/ownership/promises.h"

#include <algorithm>
#include <utility>

#include "bus/state/limits.h"
#include "bus/state/slots.h"
#include "glog/logging.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

void Promises::Load(const proto::NodeState& state) {
  last_vote_epoch_ = state.last_vote_epoch();
  vote_floor_ = state.vote_floor();
  for (const proto::SavedPromise& saved : state.promises()) {
    if (const auto to = NodeId::FromBytes(saved.to())) loaded_.push_back({*to, 0, saved.epoch(), {{0, kSlots - 1}}});
  }
  for (const proto::CastVote& vote : state.votes()) {
    auto candidate = NodeId::FromBytes(vote.candidate()), primary = NodeId::FromBytes(vote.primary());
    if (candidate && primary && votes_->size() < kMaxVotes) {
      votes_.Edit().push_back({vote.epoch(), *candidate, *primary, 0, {}});
    }
  }
}

void Promises::Save(proto::NodeState* state) const {
  state->set_last_vote_epoch(*last_vote_epoch_);
  state->set_vote_floor(*vote_floor_);
  for (const auto& node : table_->all()) {
    const Promise* const promise = Binding(*node);
    if (node->self || (promise == nullptr && !node->owner())) continue;
    proto::SavedPromise* const saved = state->add_promises();
    saved->set_to(node->id().Bytes());
    if (promise != nullptr) saved->set_epoch(promise->epoch);
  }
  for (const CastVote& vote : *votes_) {
    proto::CastVote* cast = state->add_votes();
    cast->set_epoch(vote.epoch);
    cast->set_candidate(vote.candidate.Bytes());
    cast->set_primary(vote.primary.Bytes());
  }
}

void Promises::Begin() {
  for (Promise& promise : std::exchange(loaded_, {})) {
    promise.at_ms = clock_.now();
    if (const Node* const to = table_->Find(promise.to)) Add(*to, std::move(promise));
  }
  for (const CastVote& vote : *votes_) {
    const Node* const candidate = table_->Find(vote.candidate);
    vote.until_ms = clock_.now() + 2 * (candidate != nullptr ? clock_.LeaseOf(*candidate) : clock_.timeout());
  }
}

void Promises::BeginStep(bool heartbeat) {
  heartbeat_ = heartbeat;
  if (!heartbeat) ++rivals_version_;
}

void Promises::Purge() {
  if (promises_.size() <= table_->size()) return;
  const auto expired = [&](const Promise& promise) { return Expired(promise); };
  absl::erase_if(promises_, [&](const auto& of) { return std::ranges::all_of(of.second, expired); });
}

bool Promises::Expired(const Promise& promise) const {
  const Node* const node = table_->Find(promise.to);
  return node == nullptr || clock_.now() >= promise.at_ms + clock_.LeaseOf(*node);
}

int64_t Promises::UnknownUntil(const Node& primary) const {
  int64_t longest = 0;
  for (const auto& node : table_->all()) {
    if (node->record().shard_id == primary.record().shard_id) longest = std::max(longest, clock_.LeaseOf(*node));
  }
  return unknown_before_ms_ + longest;
}

int64_t Promises::ReliedOnUntil(const Node& primary) const {
  int64_t until = UnknownUntil(primary);
  const auto group = promises_.find(primary.record().shard_id);
  if (group == promises_.end()) return until;
  for (const Promise& promise : group->second) {
    if (promise.to == primary.id()) until = std::max(until, promise.at_ms + clock_.LeaseOf(primary));
  }
  return until;
}

void Promises::ForgetVotes() {
  last_vote_epoch_ = 0;
  vote_floor_ = 0;
  votes_.Edit().clear();
}

void Promises::AddVote(CastVote vote) {
  last_vote_epoch_ = std::max(*last_vote_epoch_, vote.epoch);
  ++rivals_version_;
  all_votes_decided_ = false;
  votes_.Edit().push_back(std::move(vote));
  while (votes_->size() > kMaxVotes) {
    vote_floor_ = std::max(*vote_floor_, votes_->front().epoch);
    votes_.Edit().pop_front();
  }
}

bool Promises::VotedIn(uint64_t epoch) const {
  return std::any_of(votes_->begin(), votes_->end(), [&](const CastVote& vote) { return vote.epoch == epoch; });
}

bool Promises::VotedForAnother(const NodeId& primary, const NodeId& candidate) const {
  const Node* node = table_->Find(primary);
  // Elections before its own are over: whoever won them has lost to it.
  const uint64_t since = node != nullptr && node->record().primary() ? node->record().elected_epoch : 0;
  return std::any_of(votes_->begin(), votes_->end(), [&](const CastVote& vote) {
    return vote.primary == primary && vote.candidate != candidate && vote.epoch > since &&
           clock_.now() <= vote.until_ms;
  });
}

// Whom a vote was for, if it may have been won, or still be, by another of the group of `primary` with a higher epoch
// than that of its own election.
const Node* Promises::Rival(const CastVote& vote, const Node& primary) const {
  if (vote.epoch <= primary.record().elected_epoch) return nullptr;
  const Node* candidate = table_->Find(vote.candidate);
  if (candidate == nullptr || candidate == &primary || candidate->self) return nullptr;
  if (vote.primary != primary.id() && candidate->record().shard_id != primary.record().shard_id) return nullptr;
  if (Lost(*candidate, vote.epoch)) return nullptr;
  // A primary without slots follows any successor, and would drop what it imports.
  if (primary.record().imports() && primary.record().claims.empty()) return candidate;
  if (!vote.claims.empty() && !Overlap(vote.claims, primary.record().stake())) return nullptr;
  // Once it is decided, what it has says what it has won: not the vote's claims, which a restart forgets, and of which
  // some may have been given to others since.
  const bool decided = candidate->decided_epoch >= vote.epoch;
  return decided && !Overlap(candidate->record().stake(), primary.record().stake()) ? nullptr : candidate;
}

// An old cluster remembers a thousand votes, which are too many to be looked at for each of many heartbeats.
bool Promises::VotedForRival(const Node& primary) const {
  const auto look = [&] {
    return std::any_of(votes_->begin(), votes_->end(),
                       [&](const CastVote& vote) { return Rival(vote, primary) != nullptr; });
  };
  if (!heartbeat_) return look();
  if (primary.no_rival_version == rivals_version_) {
    DCHECK(!look());
    return false;
  }
  const bool found = look();
  if (!found) primary.no_rival_version = rivals_version_;
  return found;
}

bool Promises::RivalMayLive(const Node& primary) const {
  if (!VotedForRival(primary)) return false;
  for (const CastVote& vote : *votes_) {
    const Node* candidate = Rival(vote, primary);
    if (candidate == nullptr) continue;
    uint32_t dead = electorate_->Decides(*table_->self(), &primary) && candidate->pfail && !primary.self ? 1 : 0;
    for (const auto& [voter, at_ms] : candidate->trouble().reports) {
      Node* reporter = table_->At(voter);
      // A restored voter may have forgotten that the candidate won.
      if (reporter == nullptr || reporter->awaits_readmission) continue;
      dead += reporter != &primary && electorate_->Decides(*reporter, &primary) &&
              clock_.now() - at_ms <= 2 * clock_.timeout();
    }
    if (clock_.now() <= vote.until_ms || dead < electorate_->Quorum(&primary)) return true;
  }
  return false;
}

// A candidate that seems to have failed counts too, because it may have won and may return.
bool Promises::HasUndecidedVote() const {
  const auto undecided = [this](const CastVote& vote) {
    const Node* const candidate = table_->Find(vote.candidate);
    if (candidate == nullptr || candidate->self || candidate->decided_epoch >= vote.epoch) return false;
    return std::ranges::none_of(table_->all(), [&](const auto& node) {
      return node->record().elected_epoch >= vote.epoch && node->record().shard_id == candidate->record().shard_id;
    });
  };
  all_votes_decided_ = all_votes_decided_ || std::none_of(votes_->rbegin(), votes_->rend(), undecided);
  return !all_votes_decided_;
}

// Whether the candidate has not won that election and never will, or has won and lost since. It says so itself: how
// long ago it was asked proves nothing, for what it says may come late.
bool Promises::Lost(const Node& candidate, uint64_t epoch) {
  return candidate.decided_epoch >= epoch &&
         !(candidate.record().primary() && candidate.record().elected_epoch >= epoch);
}

// It has not won, or has won and given up all that it had won since.
bool Promises::GaveWay(const Promise& promise) const {
  const Node* node = table_->Find(promise.to);
  if (node == nullptr || node->self) return true;  // what this node itself does is known
  if (promise.epoch > node->record().elected_epoch) return Lost(*node, promise.epoch);
  return !node->record().primary() || node->record().stake().empty();
}

void Promises::Add(const Node& to, Promise promise) {
  OfGroup& group = promises_[to.record().shard_id];
  if (group.size() == 1 && group[0].to == promise.to) {
    group[0] = std::move(promise);
    return;
  }
  const auto over = [&](const Promise& p) { return p.to == promise.to || Expired(p) || GaveWay(p); };
  group.erase(std::remove_if(group.begin(), group.end(), over), group.end());
  group.push_back(std::move(promise));
}

void Promises::Release(const NodeId& group, const NodeId& node) {
  const auto it = promises_.find(group);
  if (it == promises_.end()) return;
  OfGroup& all = it->second;
  all.erase(std::remove_if(all.begin(), all.end(), [&](const Promise& p) { return p.to == node; }), all.end());
  if (all.empty()) promises_.erase(it);
}

const Promise* Promises::Binding(const Node& to) const {
  const auto group = promises_.find(to.record().shard_id);
  if (group == promises_.end()) return nullptr;
  const auto* const found = std::ranges::find(group->second, to.id(), &Promise::to);
  return found == group->second.end() || Expired(*found) || GaveWay(*found) ? nullptr : found;
}

void Promises::InheritFromPredecessor() {
  for (const auto& node : table_->all()) {
    if (!node->owner() || node->record().shard_id == table_->self()->record().shard_id) continue;
    Add(*node, {node->id(), clock_.now(), 0, {}});
  }
}

bool Promises::BoundToAnother(const Node& node, const std::vector<SlotRange>& slots, const Node* but) const {
  const auto it = promises_.find(node.record().shard_id);
  if (it == promises_.end()) return false;
  return std::any_of(it->second.begin(), it->second.end(), [&](const Promise& p) {
    if (p.to == node.id() || Expired(p) || GaveWay(p)) return false;
    if (but != nullptr && p.to == but->id()) return false;
    const Node* other = table_->Find(p.to);
    return Overlap(slots, p.epoch > other->record().elected_epoch ? p.claims : other->record().stake());
  });
}

}  // namespace skein::bus
