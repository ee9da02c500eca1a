#include "bus/elections/voting_rules.h"

#include <algorithm>

#include "bus/elections/candidacy.h"
#include "bus/elections/readmission.h"

namespace skein::bus {

VotingRules::VotingRules(const NodeTable* table, const Electorate* electorate, const Promises* promises,
                         const Lease* lease, const OwnState* own, const SlotMap* slots, const Promotion* promotion,
                         const Candidacy* candidacy, const Configurations* groups, const Readmission* readmission)
    : table_(table),
      electorate_(electorate),
      promises_(promises),
      lease_(lease),
      own_(own),
      slots_(slots),
      promotion_(promotion),
      candidacy_(candidacy),
      groups_(groups),
      readmission_(readmission) {}

Node* VotingRules::SuccessorOf(const Node& primary) const {
  Node* latest = nullptr;
  for (const auto& node : table_->all()) {
    const Record& r = node->record();
    if (!r.primary() || r.shard_id != primary.record().shard_id) continue;
    if (r.elected_epoch > (latest != nullptr ? *latest : primary).record().elected_epoch) latest = node.get();
  }
  return latest;
}

bool VotingRules::Superseded(const Node& primary) const {
  const Record& r = primary.record();
  if (!r.imports()) return false;
  const bool may_win = candidacy_->open() || promotion_->pending();
  if (!primary.self && may_win && own_->record().shard_id() == r.shard_id.bytes()) return true;
  const Node* const successor = SuccessorOf(primary);
  return successor != nullptr && (r.claims.empty() || Overlap(successor->record().stake(), r.stake()));
}

bool VotingRules::Replaceable(const Node& primary) const {
  const Record& r = primary.record();
  if (r.founding || Governed(*groups_, r.shard_id)) return false;
  if (primary.owner()) return true;
  // Without a known owner of what it imports, the record is old and the owners cannot be counted.
  const auto owned = [&](SlotRange slots) { return slots_->owner[slots.first] != kNobody; };
  return r.imports() && r.claims.empty() && std::ranges::all_of(r.stake(), owned) && SuccessorOf(primary) == nullptr;
}

bool VotingRules::Abstains(const Node& primary) const { return readmission_->Abstains(primary); }

bool VotingRules::MayVoteAbout(const Node& about) const {
  const bool writes = about.owner() || about.record().imports();
  if (writes && Abstains(about)) return false;
  return !table_->self()->owner() || !writes || about.self || about.record().own_electorate || lease_->MayVote();
}

// What any other of the group may still write by our promise must have run out.
bool VotingRules::TooEarly(const Node& primary, const Node& candidate) const {
  // A new owner has not heard yet what the others have committed.
  if (electorate_->Joins() && !primary.record().own_electorate) return true;
  return !primary.fail || !MayVoteAbout(primary) || BoundToAnother(candidate, primary.record().stake()) ||
         !promises_->Known(primary);
}

bool VotingRules::BoundToAnother(const Node& node, const std::vector<SlotRange>& slots, const Node* but) const {
  if (!node.self && !(but != nullptr && but->self) && own_->record().shard_id() == node.record().shard_id.bytes()) {
    SlotSet ours = candidacy_->open() ? own_->slots().claimed() | candidacy_->claims() : own_->slots().claimed();
    if (ours.any() && (ours & ToSet(slots)).any()) return true;
  }
  return promises_->BoundToAnother(node, slots, but);
}

// Having voted for another of its group, this node does not confirm a primary until it knows that the other has not
// won: from the other itself, after the election, or from enough who say that the other is dead. Nor does it while a
// promise to another still counts, or when none of the primary's slots is left.
bool VotingRules::Withheld(const Node& primary) const {
  if (!primary.record().primary()) return false;
  if (primary.owned == 0 && !primary.self) {
    if (!primary.record().claims.empty()) return true;
    if (!primary.record().imports()) return false;
  }
  if (Abstains(primary) || Superseded(primary)) return true;
  return BoundToAnother(primary, primary.record().stake()) || promises_->RivalMayLive(primary);
}

Lease::Terms VotingRules::LeaseTerms() const {
  return {table_->self()->serves_keys() && Withheld(*table_->self()), own_->slots().releasing()};
}

}  // namespace skein::bus
