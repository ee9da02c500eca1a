#include "bus/elections/own_electorate.h"

#include <algorithm>
#include <iterator>

#include "bus/state/limits.h"

namespace skein::bus {

OwnElectorate::OwnElectorate(NodeTable* table, Electorate* electorate, const Lease* lease, OwnState* own,
                             const SlotMap* slots, Dirty* dirty, const Promotion* promotion, const VotingRules* rules,
                             RecordCommit* commit, Gossip* gossip, Clock clock, Outbox* out)
    : table_(table),
      electorate_(electorate),
      lease_(lease),
      own_(own),
      slots_(slots),
      dirty_(dirty),
      promotion_(promotion),
      rules_(rules),
      commit_(commit),
      gossip_(gossip),
      clock_(clock),
      out_(out) {}

void OwnElectorate::Tend() {
  if (electorate_->DropPast(own_->durable() == nullptr ? 0 : own_->durable()->version())) {
    dirty_->lease = true;
    commit_->SayRecordsKept();
  }
  if (!table_->self()->owner() || promotion_->pending() || !own_->record().primary_id().empty()) return;
  // A new owner does not count as a voter yet.
  const auto joins = [](const Node* node) { return node->owner() && Joining(node->record()); };
  if (own_->record().own_electorate() && std::ranges::any_of(commit_->Transferring(), joins)) return;
  // A predecessor is about to become a replica, and then remains a voter.
  const auto steps_down = [&](const NodeId& id) {
    const Node* const node = table_->Find(id);
    return node != nullptr && !node->pfail && !node->owner() && !node->record().claims.empty() &&
           node->record().shard_id == table_->self()->record().shard_id;
  };
  if (std::ranges::any_of(table_->self()->record().witnesses, steps_down)) return;
  Electorate::Choice choice = electorate_->Choose();
  if (choice.own) {
    if (choice.lonely && !lonely_ && !own_->record().wants_quorum()) {
      out_->Note(EventKind::kElection,
                 "a single replica cannot distinguish a failed primary from a network partition: no failover without a "
                 "third node");
    }
    lonely_ = choice.lonely;
  }
  std::vector<NodeId> said = own_->Witnesses();
  if (choice.own == own_->record().own_electorate() && said == choice.witnesses) return;
  // Who is not confirmed by those of now may have been replaced, and does not know who decides.
  if (electorate_->past().size() >= kMaxPastElectorates || lease_->Count(rules_->LeaseTerms()) <= clock_.now() ||
      !Confirmed(choice))
    return;
  // Candidates may count the voters of this record or of the one before, and their majorities must intersect.
  if (choice.own && own_->record().own_electorate()) {
    if (table_->self()->record().witnesses != said || electorate_->Dismisses()) return;
    // An electorate of two tolerates no failure, so it is skipped in both directions.
    if (!said.empty() && !choice.witnesses.empty()) choice.witnesses = NextStep(said, choice.witnesses);
    if (!said.empty() && (!Confirmed(choice) || !commit_->CommitRecord())) return;
  }
  // Before the first of them, any two primaries may have thought that they decide.
  if (!own_->record().own_electorate()) {
    for (const auto& node : table_->all()) {
      if (!node->self && node->record().primary() && !node->record().claims.empty()) said.push_back(node->id());
    }
  }
  if (said.size() >= kFewOwners) electorate_->AddPast({std::move(said), own_->record().version() + 1});
  own_->SetElectorate(choice.own, choice.witnesses);
}

// Adds or removes one voter. Adding first keeps a failover possible in between.
std::vector<NodeId> OwnElectorate::NextStep(std::vector<NodeId> voters, const std::vector<NodeId>& wanted) const {
  std::ranges::sort(voters);
  std::vector<NodeId> missing, surplus;
  std::ranges::set_difference(wanted, voters, std::back_inserter(missing));
  std::ranges::set_difference(voters, wanted, std::back_inserter(surplus));
  if (!missing.empty() && voters.size() <= kFewOwners) {
    voters.insert(std::ranges::upper_bound(voters, missing[0]), missing[0]);
  } else if (!surplus.empty()) {
    std::erase(voters, std::ranges::min(surplus, {}, [&](const NodeId& id) {
                 const Node* const node = table_->Find(id);
                 return node == nullptr || node->fail ? -1 : table_->confirmed_ms()[node->index];
               }));
  }
  return voters;
}

// Where all owners decide, this node may hear that a voter has no slots any more before it hears who has them. It
// would count too few voters, after a long absence none at all. So it obeys those that it had until they have agreed.
void OwnElectorate::Count() {
  const bool gaps = slots_->unassigned != 0 && table_->self()->voter && table_->self()->owner() &&
                    !table_->self()->record().own_electorate;
  const std::vector<uint16_t>& voters = electorate_->own_voters();
  const auto left = [&](uint16_t place) { return !table_->At(place)->owner(); };
  if (gaps && electorate_->past().size() < kMaxPastElectorates && std::ranges::any_of(voters, left)) {
    own_->SkipVersions(1);  // what they have agreed to before does not count
    PastElectorate past{{}, own_->record().version()};
    for (uint16_t place : voters) past.others.push_back(table_->At(place)->id());
    electorate_->AddPast(std::move(past));
  }
  electorate_->Count();
}

// Before this node takes slots. That may make it a voter, or their giver none, and after two such changes the old and
// the new owners can each have a majority. So it obeys the old ones until they know of its claim.
// That is unnecessary if no electorate depends on who the owners are.
bool OwnElectorate::KeepPresentOwners(const SlotSet& taken) {
  const auto counts_owners = [](const auto& node) { return node->owner() && !node->record().own_electorate; };
  if (own_->record().own_electorate()) {
    if (!Joining(table_->self()->record())) return true;
    const bool few = slots_->unassigned == 0 && electorate_->OwnersAfterTaking(taken) <= kFewOwners;
    if (few && std::ranges::none_of(table_->all(), counts_owners)) return true;
  }
  PastElectorate past{{}, own_->record().version() + 1};
  for (const auto& node : table_->all()) {
    if (!node->self && node->owner() && !Joining(node->record())) past.others.push_back(node->id());
  }
  if (past.others.empty()) return true;
  if (Joining(table_->self()->record())) past.others.push_back(table_->self()->id());
  return electorate_->RenewPast(std::move(past));
}

// One or two owners are no majority without each other, so a node that will be one of them names its witnesses in
// advance. It can then be replaced, and outlive the source, at every step of the transfer.
void OwnElectorate::NameWitnessesFor(const SlotSet& incoming) {
  if (own_->record().own_electorate() || slots_->unassigned != 0 ||
      electorate_->OwnersAfterTaking(incoming) > kFewOwners)
    return;
  std::vector<NodeId> witnesses = own_->Witnesses();
  std::ranges::copy(electorate_->WitnessesForTransfer(), std::back_inserter(witnesses));
  own_->SetElectorate(!witnesses.empty(), witnesses);
}

bool OwnElectorate::BeginFirstImport(const SlotSet& incoming) {
  // From now on the owners may replace this node. What they have answered so far has promised nothing.
  if (own_->record().witnesses_size() >= static_cast<int>(kFewOwners)) {
    // Its last witnesses may have elected a successor that no owner knows of.
    if (electorate_->past().size() >= kMaxPastElectorates) return false;
    electorate_->AddPast({own_->Witnesses(), own_->record().version() + 1});
  }
  own_->SetElectorate(/*own=*/false, {});
  NameWitnessesFor(incoming);
  own_->RequireConfirmationOf(own_->record().version() + 1);
  for (const auto& node : table_->all()) table_->confirmed_ms(*node) = table_->agreed_ms(*node) = 0;
  return true;
}

// Whether another primary than `target` may be becoming an owner. Two that join at once each count the owners without
// the other, and where those are few their majorities need not meet.
bool OwnElectorate::AnotherJoins(const Node& target) const {
  return std::ranges::any_of(commit_->Transferring(), [&](const Node* node) {
    if (node == &target || !Joining(node->record())) return false;
    return std::ranges::any_of(node->record().transfers, [&](const Transfer& theirs) {
      const Transfer* const ours = FindTransfer(own_->transfers(), theirs.id);
      if (ours != nullptr && ours->stage == TransferStage::kGiven) return true;
      return node->owner() && theirs.stage == TransferStage::kTaken;
    });
  });
}

// An operator's word that a node is gone for ever: it votes no more, and must not be waited for. What is left needs as
// many votes as before or one less, and never fewer than a majority of itself.
void OwnElectorate::Remove(const NodeId& gone) {
  electorate_->LeavePast(gone);
  std::vector<NodeId> witnesses = own_->Witnesses();
  if (std::erase(witnesses, gone) != 0) own_->SetElectorate(own_->record().own_electorate(), witnesses);
}

// Whether those who are to decide confirm this node already, so that it need not stop in between. Asks those who do
// not.
bool OwnElectorate::Confirmed(const Electorate::Choice& by) {
  std::vector<uint16_t> others;
  for (const auto& node : table_->all()) {
    const bool in = by.own ? std::binary_search(by.witnesses.begin(), by.witnesses.end(), node->id()) : node->owner();
    if (node->self || !in) continue;
    others.push_back(node->index);
    if (node->ping_sent_ms == 0 && clock_.now() - table_->confirmed_ms(*node) > clock_.timeout() / 3) {
      gossip_->Ping(node.get(), Tell::kNothing);
    }
  }
  return lease_->MajorityUntil(others, others.size(), table_->confirmed_ms()) > clock_.now() + clock_.timeout() / 2;
}

}  // namespace skein::bus
