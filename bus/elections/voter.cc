#include "bus/elections/voter.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/copies/log_version.h"
#include "bus/state/limits.h"

namespace skein::bus {

Voter::Voter(const NodeTable* table, const Electorate* electorate, Promises* promises, const OwnState* own,
             const SlotMap* slots, const DataState* data, const DiskState* disk, Dirty* dirty, Epochs* epochs,
             const VotingRules* rules, const Candidacy* candidacy, const ManualFailover* failover,
             const RecordCommit* commit, SlotOwnership* ownership, Gossip* gossip, EngineStats* stats, Clock clock,
             Outbox* out)
    : table_(table),
      electorate_(electorate),
      promises_(promises),
      own_(own),
      slots_(slots),
      data_(data),
      disk_(disk),
      dirty_(dirty),
      epochs_(epochs),
      rules_(rules),
      candidacy_(candidacy),
      failover_(failover),
      commit_(commit),
      ownership_(ownership),
      gossip_(gossip),
      stats_(stats),
      clock_(clock),
      out_(out) {}

void Voter::OnVoteRequest(Node* from, const proto::VoteRequest& request) {
  absl::StatusOr<Record> primary = ReadRecord(request.primary());
  AskedVote asked;
  if (!primary.ok() || request.epoch() == 0 || request.positions_size() > static_cast<int>(kMaxPositions) ||
      !ReadSlots(request.claim(), &asked.claims) || asked.claims.empty()) {
    ++stats_->messages_refused;
    return RefuseVote(from->id(), request.epoch(), proto::VOTE_REFUSAL_MALFORMED);
  }
  if (!epochs_->Plausible(request.epoch())) {
    return RefuseVote(from->id(), request.epoch(), proto::VOTE_REFUSAL_MALFORMED);
  }
  asked.candidate = from->id();
  asked.primary = primary->id;
  asked.primary_version = primary->version;
  asked.epoch = request.epoch();
  asked.offset = copies::OffsetOf(request.positions());
  from->offset = asked.offset;
  asked.agreed = request.agreed();
  asked.forced = request.forced();
  asked.valid_ms = static_cast<uint32_t>(std::clamp<int64_t>(request.valid_ms(), 0, 2 * clock_.LeaseOf(*from)));
  asked.until_ms = clock_.now() + asked.valid_ms;
  gossip_->LearnRecord(request.primary(), from);
  if (dirty_->owners) ownership_->RebuildOwners();
  epochs_->Observe(asked.epoch);
  bool wait = false;
  proto::VoteRefusal why = Judge(asked, &wait);
  std::erase_if(asked_, [&](const AskedVote& a) { return a.candidate == asked.candidate; });
  if (why == proto::VOTE_REFUSAL_NONE) return GrantVote(asked);
  if (!wait || asked_.size() >= kMaxAskedVotes) return RefuseVote(asked.candidate, asked.epoch, why);
  asked_.push_back(std::move(asked));
}

// `wait`: it may yet be granted, when this node sees what the candidate sees.
proto::VoteRefusal Voter::Judge(const AskedVote& asked, bool* wait) {
  Node* primary = table_->Find(asked.primary);
  Node* candidate = table_->Find(asked.candidate);
  if (primary == nullptr || !rules_->Replaceable(*primary)) return proto::VOTE_REFUSAL_UNKNOWN_PRIMARY;
  if (!primary->self && !electorate_->Decides(*table_->self(), primary)) return proto::VOTE_REFUSAL_NOT_A_VOTER;
  if (candidate == nullptr || (candidate != primary && candidate->record().primary_id != asked.primary))
    return proto::VOTE_REFUSAL_NOT_ITS_REPLICA;
  if (primary->record().version > asked.primary_version) {
    gossip_->SendRecords(*candidate, {primary});
    return proto::VOTE_REFUSAL_STALE;
  }
  for (SlotRange range : asked.claims) {
    if (!primary->owner()) break;  // the slots are on their way to it
    for (uint32_t s = range.first; s <= range.last; ++s) {
      Node* owner = slots_->owner[s] == kNobody ? nullptr : table_->At(slots_->owner[s]);
      if (owner == nullptr || owner == primary) continue;
      if (owner->record().config_epoch <= primary->record().config_epoch &&
          !Succeeds(owner->record(), primary->record())) {
        continue;
      }
      gossip_->SendRecords(*candidate, {owner});
      return proto::VOTE_REFUSAL_STALE;
    }
  }
  if (asked.epoch <= primary->record().config_epoch || promises_->TooOld(asked.epoch))
    return proto::VOTE_REFUSAL_OLD_EPOCH;
  if (promises_->VotedIn(asked.epoch)) return proto::VOTE_REFUSAL_ALREADY_VOTED;
  if (promises_->VotedForAnother(asked.primary, asked.candidate)) return proto::VOTE_REFUSAL_RECENTLY_VOTED;
  // A primary is re-elected by the voters that would confirm it.
  if (candidate == primary) {
    const bool unknown_voter = electorate_->Joins() && !primary->record().own_electorate;
    if (unknown_voter || !rules_->MayVoteAbout(*primary)) return proto::VOTE_REFUSAL_NOT_A_VOTER;
    return rules_->Withheld(*primary) ? proto::VOTE_REFUSAL_RECENTLY_VOTED : proto::VOTE_REFUSAL_NONE;
  }
  if (primary->self && !(asked.agreed && failover_->FrozenFor(asked.candidate))) {
    return proto::VOTE_REFUSAL_PRIMARY_ALIVE;
  }
  // A successor would not obey the voters that this node is dismissing.
  if (primary->self && electorate_->Dismisses()) return proto::VOTE_REFUSAL_PRIMARY_ALIVE;
  if (asked.agreed || asked.forced) {
    if (!rules_->MayVoteAbout(*primary)) return proto::VOTE_REFUSAL_NOT_A_VOTER;
    const bool bound = rules_->BoundToAnother(*candidate, primary->record().stake(), primary);
    return bound ? proto::VOTE_REFUSAL_RECENTLY_VOTED : proto::VOTE_REFUSAL_NONE;
  }
  if (rules_->TooEarly(*primary, *candidate)) {
    *wait = true;
    return proto::VOTE_REFUSAL_PRIMARY_ALIVE;
  }
  const uint64_t offset = copies::OffsetOf(data_->positions);
  if (own_->PrimaryIn(*table_) == primary && offset > asked.offset && candidacy_->WhyNotStand(*primary).empty())
    return proto::VOTE_REFUSAL_BEHIND;
  return proto::VOTE_REFUSAL_NONE;
}

// One vote an epoch, also after a restart: it is sent when it is on disk.
void Voter::GrantVote(const AskedVote& asked) {
  const std::vector<SlotRange> stake =
      ToRanges(ToSet(asked.claims) | IncomingSlots(table_->Find(asked.primary)->record().transfers));
  promises_->AddVote({asked.epoch, asked.candidate, asked.primary, clock_.now() + asked.valid_ms, stake});
  unsent_votes_.emplace_back(asked.candidate, asked.epoch);
  dirty_->lease = true;
  Node* candidate = table_->Find(asked.candidate);
  // This promise ends when the candidate loses, so it must not replace the one on which a primary's lease rests.
  if (asked.candidate != asked.primary) promises_->Add(*candidate, {asked.candidate, clock_.now(), asked.epoch, stake});
  out_->Note(EventKind::kElection, absl::StrCat("vote for ", Name(*candidate), " in epoch ", asked.epoch));
}

void Voter::SendVote(const NodeId& id, uint64_t epoch) {
  Node* candidate = table_->Find(id);
  if (candidate == nullptr) return;
  ++stats_->votes_given;
  // A longer duration that came after the vote is not on disk with it.
  const auto lease_ms = disk_->durable_ownership >= candidate->lease_raised_at ? candidate->record().lease_ms : 1;
  // The winner will vote in the place of one whose knowledge of these may have been counted on.
  std::vector<const Node*> known = commit_->Transferring();
  for (const auto& node : table_->all()) {
    if (node->owner() && clock_.LeaseOf(*node) > clock_.LeaseOf(*candidate)) known.push_back(node.get());
  }
  gossip_->SendRecords(*candidate, known);
  auto m = std::make_shared<proto::BusMessage>();
  m->mutable_vote_reply()->set_epoch(epoch);
  m->mutable_vote_reply()->set_granted(true);
  m->mutable_vote_reply()->set_lease_ms(lease_ms);
  if (const Node* primary = table_->PrimaryOf(*candidate); primary != nullptr && !electorate_->Joins()) {
    const int64_t left = std::max<int64_t>(0, promises_->ReliedOnUntil(*primary) - clock_.now());
    m->mutable_vote_reply()->set_primary_lease_left_ms(static_cast<uint32_t>(left));
  }
  out_->SendTo(*candidate, std::move(m));
}

void Voter::RefuseVote(const NodeId& id, uint64_t epoch, proto::VoteRefusal why) {
  ++stats_->votes_refused[std::min<size_t>(why, kVoteRefusals - 1)];
  Node* candidate = table_->Find(id);
  if (candidate == nullptr) return;
  auto m = std::make_shared<proto::BusMessage>();
  m->mutable_vote_reply()->set_epoch(epoch);
  m->mutable_vote_reply()->set_refusal(why);
  out_->SendTo(*candidate, std::move(m));
}

// Those who asked before this node saw what they saw.
void Voter::Tend() {
  for (size_t i = 0; i < asked_.size();) {
    const AskedVote& asked = asked_[i];
    Node* primary = table_->Find(asked.primary);
    Node* candidate = table_->Find(asked.candidate);
    bool over = clock_.now() >= asked.until_ms || primary == nullptr || candidate == nullptr;
    if (!over && rules_->TooEarly(*primary, *candidate)) {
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
