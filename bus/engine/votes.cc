// What a voter grants, and why it refuses.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/engine/core.h"

namespace skein::bus {

void EngineCore::OnVoteRequest(Node* from, const proto::VoteRequest& request) {
  absl::StatusOr<Record> primary = ReadRecord(request.primary());
  AskedVote asked;
  if (!primary.ok() || request.epoch() == 0 || request.positions_size() > static_cast<int>(kMaxPositions) ||
      !ReadSlots(request.claim(), &asked.claims) || asked.claims.empty()) {
    ++stats_.messages_refused;
    return RefuseVote(from->id(), request.epoch(), proto::VOTE_REFUSAL_MALFORMED);
  }
  if (!EpochPlausible(request.epoch())) {
    return RefuseVote(from->id(), request.epoch(), proto::VOTE_REFUSAL_MALFORMED);
  }
  asked.candidate = from->id();
  asked.primary = primary->id;
  asked.primary_version = primary->version;
  asked.epoch = request.epoch();
  asked.offset = 0;
  for (uint64_t p : request.positions()) asked.offset += p;
  from->offset = asked.offset;
  asked.agreed = request.agreed();
  asked.forced = request.forced();
  asked.valid_ms = static_cast<uint32_t>(std::clamp<int64_t>(request.valid_ms(), 0, 2 * clock_.LeaseOf(*from)));
  asked.until_ms = now() + asked.valid_ms;
  TakeRecord(request.primary(), from);
  if (owners_dirty_) RebuildOwners();
  if (asked.epoch > current_epoch_) {
    current_epoch_ = asked.epoch;
    state_dirty_ = publish_ = true;
  }
  bool wait = false;
  proto::VoteRefusal why = Judge(asked, &wait);
  std::erase_if(asked_, [&](const AskedVote& a) { return a.candidate == asked.candidate; });
  if (why == proto::VOTE_REFUSAL_NONE) return GrantVote(asked);
  if (!wait || asked_.size() >= kMaxAskedVotes) return RefuseVote(asked.candidate, asked.epoch, why);
  asked_.push_back(std::move(asked));
}

// `wait`: it may yet be granted, when this node sees what the candidate sees.
proto::VoteRefusal EngineCore::Judge(const AskedVote& asked, bool* wait) {
  Node* primary = table_.Find(asked.primary);
  Node* candidate = table_.Find(asked.candidate);
  if (primary == nullptr || !Replaceable(*primary)) return proto::VOTE_REFUSAL_UNKNOWN_PRIMARY;
  if (!electorate_.Decides(*self_, primary)) return proto::VOTE_REFUSAL_NOT_A_VOTER;
  if (candidate == nullptr || candidate->record().primary_id != asked.primary)
    return proto::VOTE_REFUSAL_NOT_ITS_REPLICA;
  if (primary->record().version > asked.primary_version) {
    SendRecords(*candidate, {primary});
    return proto::VOTE_REFUSAL_STALE;
  }
  for (SlotRange range : asked.claims) {
    if (!primary->owner()) break;  // the slots are on their way to it
    for (uint32_t s = range.first; s <= range.last; ++s) {
      Node* owner = owner_[s] == kNobody ? nullptr : table_.At(owner_[s]);
      if (owner == nullptr || owner == primary) continue;
      if (owner->record().config_epoch <= primary->record().config_epoch &&
          !Succeeds(owner->record(), primary->record())) {
        continue;
      }
      SendRecords(*candidate, {owner});
      return proto::VOTE_REFUSAL_STALE;
    }
  }
  if (asked.epoch <= primary->record().config_epoch || promises_.TooOld(asked.epoch))
    return proto::VOTE_REFUSAL_OLD_EPOCH;
  if (promises_.VotedIn(asked.epoch)) return proto::VOTE_REFUSAL_ALREADY_VOTED;
  if (promises_.VotedForAnother(asked.primary, asked.candidate)) return proto::VOTE_REFUSAL_RECENTLY_VOTED;
  if (primary->self && !(asked.agreed && freeze_.frozen && freeze_.replica == asked.candidate)) {
    return proto::VOTE_REFUSAL_PRIMARY_ALIVE;
  }
  if (asked.agreed || asked.forced) {
    if (!MayVoteAbout(*primary)) return proto::VOTE_REFUSAL_NOT_A_VOTER;
    const bool bound = BoundToAnother(*candidate, primary->record().stake(), primary);
    return bound ? proto::VOTE_REFUSAL_RECENTLY_VOTED : proto::VOTE_REFUSAL_NONE;
  }
  if (TooEarly(*primary, *candidate)) {
    *wait = true;
    return proto::VOTE_REFUSAL_PRIMARY_ALIVE;
  }
  uint64_t offset = 0;
  for (uint64_t p : positions_) offset += p;
  if (Primary() == primary && offset > asked.offset && WhyNotStand(*primary).empty()) return proto::VOTE_REFUSAL_BEHIND;
  return proto::VOTE_REFUSAL_NONE;
}

// What any other of the group may still write by our promise must have run out.
bool EngineCore::TooEarly(const Node& primary, const Node& candidate) const {
  // A new owner has not heard yet what the others have committed.
  if (electorate_.Joins() && !primary.record().own_electorate) return true;
  return !primary.fail || !MayVoteAbout(primary) || BoundToAnother(candidate, primary.record().stake()) ||
         !promises_.Known(primary);
}

bool EngineCore::BoundToAnother(const Node& node, const std::vector<SlotRange>& slots, const Node* but) const {
  if (!node.self && !(but != nullptr && but->self) && own_.shard_id() == node.record().shard_id.bytes()) {
    SlotSet ours = election_.open() ? own_claims_ | election_.claims : own_claims_;
    if (ours.any() && (ours & ToSet(slots)).any()) return true;
  }
  return promises_.BoundToAnother(node, slots, but);
}

// Having voted for another of its group, this node does not confirm a primary until it knows that the other has not
// won: from the other itself, after the election, or from enough who say that the other is dead. Nor does it while a
// promise to another still counts, or when none of the primary's slots is left.
bool EngineCore::Withheld(const Node& primary) const {
  if (!primary.record().primary()) return false;
  if (primary.owned == 0 && !primary.self) {
    if (!primary.record().claims.empty()) return true;
    if (!primary.record().imports()) return false;
  }
  if (Superseded(primary)) return true;
  return BoundToAnother(primary, primary.record().stake()) || promises_.RivalMayLive(primary);
}

uint64_t EngineCore::DecidedEpoch() const {
  uint64_t open = promote_epoch_ != 0 ? promote_epoch_ : promoting_on_disk_;
  for (const PendingPersist& p : persists_) open = std::max(open, p.promote_epoch);
  if (open == 0 && election_.open()) open = election_.epoch;
  return open == 0 ? durable_epoch_ : std::min(durable_epoch_, open - 1);
}

// One vote an epoch, also after a restart: it is sent when it is on disk.
void EngineCore::GrantVote(const AskedVote& asked) {
  const std::vector<SlotRange> stake =
      ToRanges(ToSet(asked.claims) | IncomingSlots(table_.Find(asked.primary)->record().transfers));
  promises_.AddVote({asked.epoch, asked.candidate, asked.primary, now() + asked.valid_ms, stake, asked.agreed});
  unsent_votes_.emplace_back(asked.candidate, asked.epoch);
  vote_dirty_ = lease_dirty_ = true;
  Node* candidate = table_.Find(asked.candidate);
  promises_.Add(*candidate, {asked.candidate, now(), asked.epoch, stake});
  Note(EventKind::kElection, absl::StrCat("vote for ", Name(*candidate), " in epoch ", asked.epoch));
}

void EngineCore::SendVote(const NodeId& id, uint64_t epoch) {
  Node* candidate = table_.Find(id);
  if (candidate == nullptr) return;
  ++stats_.votes_given;
  // A longer duration that came after the vote is not on disk with it.
  const auto lease_ms = durable_ownership_ >= candidate->lease_raised_at ? candidate->record().lease_ms : 1;
  // The winner will vote in the place of one whose knowledge of these may have been counted on.
  std::vector<const Node*> known = Transferring();
  for (const auto& node : table_.all()) {
    if (node->owner() && clock_.LeaseOf(*node) > clock_.LeaseOf(*candidate)) known.push_back(node.get());
  }
  SendRecords(*candidate, known);
  auto m = std::make_shared<proto::BusMessage>();
  m->mutable_vote_reply()->set_epoch(epoch);
  m->mutable_vote_reply()->set_granted(true);
  m->mutable_vote_reply()->set_lease_ms(lease_ms);
  if (const Node* primary = table_.PrimaryOf(*candidate); primary != nullptr && !electorate_.Joins()) {
    const int64_t left = std::max<int64_t>(0, promises_.ReliedOnUntil(*primary) - now());
    m->mutable_vote_reply()->set_primary_lease_left_ms(static_cast<uint32_t>(left));
  }
  SendTo(*candidate, std::move(m));
}

void EngineCore::RefuseVote(const NodeId& id, uint64_t epoch, proto::VoteRefusal why) {
  ++stats_.votes_refused[std::min<size_t>(why, kVoteRefusals - 1)];
  Node* candidate = table_.Find(id);
  if (candidate == nullptr) return;
  auto m = std::make_shared<proto::BusMessage>();
  m->mutable_vote_reply()->set_epoch(epoch);
  m->mutable_vote_reply()->set_refusal(why);
  SendTo(*candidate, std::move(m));
}

// Those who asked before this node saw what they saw.
void EngineCore::RecheckAsked() {
  for (size_t i = 0; i < asked_.size();) {
    const AskedVote& asked = asked_[i];
    Node* primary = table_.Find(asked.primary);
    Node* candidate = table_.Find(asked.candidate);
    bool over = now() >= asked.until_ms || primary == nullptr || candidate == nullptr;
    if (!over && TooEarly(*primary, *candidate)) {
      ++i;
      continue;
    }
    AskedVote ready = std::move(asked_[i]);
    asked_.erase(asked_.begin() + static_cast<std::ptrdiff_t>(i));
    if (over) {
      RefuseVote(ready.candidate, ready.epoch, proto::VOTE_REFUSAL_PRIMARY_ALIVE);
      continue;
    }
    bool wait = false;
    proto::VoteRefusal why = Judge(ready, &wait);
    if (why == proto::VOTE_REFUSAL_NONE) {
      GrantVote(ready);
    } else {
      RefuseVote(ready.candidate, ready.epoch, why);
    }
  }
}

}  // namespace skein::bus
