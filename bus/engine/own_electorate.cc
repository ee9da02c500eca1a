// How this node, as an owner of slots, changes who decides about it: only while those who do so now confirm it, and
// those who are to do so confirm it already.
#include <algorithm>

#include "bus/engine/core.h"

namespace skein::bus {

void EngineCore::TendElectorate() {
  if (electorate_.DropPast(durable_own_ == nullptr ? 0 : durable_own_->version())) {
    lease_dirty_ = state_dirty_ = true;
    SayRecordsKept();
  }
  if (!self_->owner() || promote_epoch_ != 0 || !own_.primary_id().empty()) return;
  // A new owner does not count as a voter yet.
  const auto joins = [](const Node* node) { return node->owner() && Joining(node->record()); };
  if (own_.own_electorate() && std::ranges::any_of(Transferring(), joins)) return;
  Electorate::Choice choice = electorate_.Choose();
  if (choice.own) {
    if (choice.lonely && !lonely_) {
      Note(EventKind::kElection,
           "one replica alone cannot tell a dead primary from a cut: no failover without a third node");
    }
    lonely_ = choice.lonely;
  }
  std::vector<NodeId> said;
  for (const std::string& bytes : own_.witnesses()) said.push_back(*NodeId::FromBytes(bytes));
  if (choice.own == own_.own_electorate() && said == choice.witnesses) return;
  // Who is not confirmed by those of now may have been replaced, and does not know who decides.
  if (electorate_.past().size() >= kMaxPastElectorates || lease_.Count(LeaseTerms()) <= now() || !Confirmed(choice))
    return;
  // Before the first of them, any two primaries may have thought that they decide.
  if (!own_.own_electorate()) {
    for (const auto& node : table_.all()) {
      if (!node->self && node->record().primary() && !node->record().claims.empty()) said.push_back(node->id());
    }
  }
  if (said.size() >= kFewOwners) electorate_.AddPast({std::move(said), own_.version() + 1});
  own_.set_own_electorate(choice.own);
  own_.clear_witnesses();
  for (const NodeId& id : choice.witnesses) own_.add_witnesses(id.Bytes());
  OwnChanged();
}

// Where all owners decide, this node may hear that a voter has no slots any more before it hears who has them. It
// would count too few voters, after a long absence none at all. So it obeys those that it had until they have agreed.
void EngineCore::CountElectorate() {
  const bool gaps = unassigned_ != 0 && self_->voter && self_->owner() && !self_->record().own_electorate;
  const std::vector<uint16_t>& voters = electorate_.own_voters();
  const auto left = [&](uint16_t place) { return !table_.At(place)->owner(); };
  if (gaps && electorate_.past().size() < kMaxPastElectorates && std::ranges::any_of(voters, left)) {
    own_.set_version(own_.version() + 1);  // what they have agreed to before does not count
    PastElectorate past{{}, own_.version()};
    for (uint16_t place : voters) past.others.push_back(table_.At(place)->id());
    electorate_.AddPast(std::move(past));
    OwnChanged();
  }
  electorate_.Count();
}

// Before this node takes slots. That may make it a voter, or their giver none, and after two such changes the old and
// the new owners can each have a majority. So it obeys the old ones until they know of its claim.
// That is unnecessary if no electorate depends on who the owners are.
bool EngineCore::KeepPresentOwners(const SlotSet& taken) {
  const auto counts_owners = [](const auto& node) { return node->owner() && !node->record().own_electorate; };
  if (own_.own_electorate()) {
    if (!Joining(self_->record())) return true;
    const bool few = unassigned_ == 0 && electorate_.OwnersAfterTaking(taken) <= kFewOwners;
    if (few && std::ranges::none_of(table_.all(), counts_owners)) return true;
  }
  PastElectorate past{{}, own_.version() + 1};
  for (const auto& node : table_.all()) {
    if (!node->self && node->owner() && !Joining(node->record())) past.others.push_back(node->id());
  }
  if (past.others.empty()) return true;
  if (Joining(self_->record())) past.others.push_back(self_->id());
  return electorate_.RenewPast(std::move(past));
}

// One or two owners are no majority without each other, so a node that will be one of them names its witnesses in
// advance. It can then be replaced, and outlive the source, at every step of the transfer.
void EngineCore::NameWitnessesFor(const SlotSet& incoming) {
  if (own_.own_electorate() || unassigned_ != 0 || electorate_.OwnersAfterTaking(incoming) > kFewOwners) return;
  for (const NodeId& id : electorate_.WitnessesForTransfer()) own_.add_witnesses(id.Bytes());
  own_.set_own_electorate(own_.witnesses_size() != 0);
}

// Whether another primary than `target` may be becoming an owner. Two that join at once each count the owners without
// the other, and where those are few their majorities need not meet.
bool EngineCore::AnotherJoins(const Node& target) const {
  return std::ranges::any_of(Transferring(), [&](const Node* node) {
    if (node == &target || !Joining(node->record())) return false;
    return std::ranges::any_of(node->record().transfers, [&](const Transfer& theirs) {
      const Transfer* const ours = FindTransfer(transfers_, theirs.id);
      if (ours != nullptr && ours->stage == TransferStage::kGiven) return true;
      return node->owner() && theirs.stage == TransferStage::kTaken;
    });
  });
}

// An operator's word that a node is gone for ever: it votes no more, and must not be waited for. What is left needs as
// many votes as before or one less, and never fewer than a majority of itself.
void EngineCore::LeaveElectorates(const NodeId& gone) {
  state_dirty_ |= electorate_.LeavePast(gone);
  std::vector<std::string> witnesses(own_.witnesses().begin(), own_.witnesses().end());
  if (std::erase(witnesses, gone.Bytes()) == 0) return;
  own_.mutable_witnesses()->Assign(witnesses.begin(), witnesses.end());
  OwnChanged();
}

// Whether those who are to decide confirm this node already, so that it need not stop in between. Asks those who do
// not.
bool EngineCore::Confirmed(const Electorate::Choice& by) {
  std::vector<uint16_t> others;
  for (const auto& node : table_.all()) {
    const bool in = by.own ? std::binary_search(by.witnesses.begin(), by.witnesses.end(), node->id()) : node->owner();
    if (node->self || !in) continue;
    others.push_back(node->index);
    if (node->ping_sent_ms == 0 && now() - table_.confirmed_ms(*node) > timeout() / 3) {
      Ping(node.get(), Tell::kNothing);
    }
  }
  return lease_.MajorityUntil(others, others.size(), table_.confirmed_ms()) > now() + timeout() / 2;
}

// The winner's electorate is that of the primary whose place it takes, and itself.
void EngineCore::InheritElectorate(const Node& primary) {
  own_.set_own_electorate(primary.record().own_electorate);
  own_.clear_witnesses();
  if (!primary.record().own_electorate) return;
  own_.add_witnesses(primary.id().Bytes());
  for (const NodeId& id : primary.record().witnesses) {
    if (id != self_->id()) own_.add_witnesses(id.Bytes());
  }
}

}  // namespace skein::bus
