#include "bus/state/electorate.h"

#include <algorithm>
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "bus/api/location.h"
#include "bus/state/limits.h"
#include "bus/state/slots.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

bool Joining(const Record& r) { return r.imports() && (ToSet(r.claims) & ~IncomingSlots(r.transfers)).none(); }

const Node* Electorate::PrimaryFor(const Node& node) const {
  if (node.owner()) return &node;
  Node* primary = table_->PrimaryOf(node);
  return primary != nullptr && primary->owner() ? primary : nullptr;
}

bool Electorate::Decides(const Node& voter, const Node* primary) const {
  if (primary == nullptr) return voter.voter;
  const Record& r = primary->record();
  if (!r.own_electorate) return voter.owner();
  return voter.id() == r.id || std::find(r.witnesses.begin(), r.witnesses.end(), voter.id()) != r.witnesses.end();
}

uint32_t Electorate::Voters(const Node* primary) const {
  if (primary == nullptr) return voters_;
  const Record& r = primary->record();
  return r.own_electorate ? 1 + static_cast<uint32_t>(r.witnesses.size()) : owners_;
}

void Electorate::Count() {
  owners_ = voters_ = 0;
  for (const auto& node : table_->all()) {
    node->voter = node->owner();
    owners_ += node->owner();
  }
  if (owners_ <= kFewOwners) {
    for (const auto& node : table_->all()) {
      if (!node->owner() || !node->record().own_electorate) continue;
      for (const NodeId& id : node->record().witnesses) {
        if (Node* witness = table_->Find(id); witness != nullptr) witness->voter = true;
      }
    }
  }
  own_voters_.clear();
  const Node* primary = PrimaryFor(*table_->self());
  for (const auto& node : table_->all()) {
    voters_ += node->voter;
    if (node->self) continue;
    if (!Decides(*node, primary)) continue;
    own_voters_.push_back(node->index);
  }
  CountUnsettled();
}

void Electorate::CountUnsettled() {
  unsettled_.clear();
  if (table_->self()->record().own_electorate) return;
  std::map<NodeId, const Node*> givers;  // by group: its latest primary
  for (const auto& node : table_->all()) {
    if (!node->owner()) continue;
    if (!node->self && Joining(node->record())) unsettled_.push_back(node->index);
    for (const Transfer& transfer : node->record().transfers) {
      if (transfer.stage == TransferStage::kTaken) givers[transfer.peer_group] = nullptr;
    }
  }
  if (givers.empty()) return;
  const auto rank = [](const Node& n) { return std::tuple(n.owner(), n.record().primary(), n.record().elected_epoch); };
  for (const auto& node : table_->all()) {
    const auto giver = givers.find(node->record().shard_id);
    if (giver == givers.end()) continue;
    if (giver->second == nullptr || rank(*node) > rank(*giver->second)) giver->second = node.get();
  }
  for (const auto& [group, giver] : givers) {
    if (giver != nullptr && !giver->owner() && !giver->self) unsettled_.push_back(giver->index);
  }
}

// A failed witness may only be paused, so it stays if its replacement would give one zone or host the majority.
Electorate::Choice Electorate::Choose() const {
  const Choice running = ChooseAmong(/*failed_witnesses=*/false);
  if (running.witnesses.empty()) return running;
  const Choice kept = ChooseAmong(/*failed_witnesses=*/true);
  const auto failed = [&](const NodeId& id) { return table_->Find(id)->fail; };
  // Whether two of the three voters share a zone, and a host.
  const auto weakness = [&](const Choice& choice) {
    std::vector<Location> voters = {table_->self()->location()};
    std::pair<bool, bool> shared;
    for (const NodeId& id : choice.witnesses) {
      const Location location = table_->Find(id)->location();
      const Neighbors neighbors = Neighbors::Of(location, voters);
      shared = {shared.first || neighbors.zone != 0, shared.second || neighbors.host != 0};
      voters.push_back(location);
    }
    return shared;
  };
  return std::ranges::count_if(kept.witnesses, failed) == 1 && weakness(kept) < weakness(running) ? kept : running;
}

Electorate::Choice Electorate::ChooseAmong(bool failed_witnesses) const {
  const std::vector<NodeId>& witnesses = table_->self()->record().witnesses;
  Choice choice{owners_ <= kFewOwners, {}, false};
  if (!choice.own) return choice;
  std::vector<const Node*> voters = {table_->self()}, free;
  bool any_replica = false;
  for (const auto& node : table_->all()) {
    if (node->self) continue;
    if (node->owner()) {
      voters.push_back(node.get());
    } else if (!node->fail || (failed_witnesses && std::ranges::count(witnesses, node->id()) != 0)) {
      // After a failover, a replica of this shard names the predecessor until it has saved its new record.
      const bool sibling = !node->record().primary() && node->record().shard_id == table_->self()->record().shard_id;
      const bool replica = sibling || PrimaryFor(*node) != nullptr;
      any_replica |= replica;
      if (replica || node->record().witness) free.push_back(node.get());
    }
  }
  if (!any_replica) return choice;
  const bool sole_owner = voters.size() == 1;
  const auto cost = [&](const Node* node) {
    const Record& r = node->record();
    Neighbors neighbors;
    for (const Node* voter : voters) neighbors.Count(node->location(), voter->location());
    const bool is_new = std::ranges::count(witnesses, r.id) == 0;
    return std::tuple(r.leaving, neighbors, node->fail, !r.witness, is_new);
  };
  while (voters.size() <= kFewOwners) {
    if (free.empty()) {
      choice.lonely = sole_owner;
      return choice;
    }
    const Node* const best = voters.emplace_back(std::ranges::min(free, {}, cost));
    // One voter of three can be switched off, but not two.
    std::erase_if(free, [&](const Node* n) { return n == best || (best->record().leaving && n->record().leaving); });
  }
  for (const Node* voter : voters) {
    if (!voter->self) choice.witnesses.push_back(voter->id());
  }
  std::ranges::sort(choice.witnesses);
  return choice;
}

uint32_t Electorate::OwnersAfterTaking(const SlotSet& slots) const {
  const auto remains = [&](const auto& node) {
    return node->self || (node->owner() && (ToSet(node->record().claims) & ~slots).any());
  };
  return static_cast<uint32_t>(std::ranges::count_if(table_->all(), remains));
}

std::vector<NodeId> Electorate::WitnessesForTransfer() const {
  std::vector<NodeId> witnesses;
  const Node* replica = nullptr;
  for (const auto& node : table_->all()) {
    if (node->self) continue;
    if (node->owner()) witnesses.push_back(node->id());
    const Node* const primary = table_->PrimaryOf(*node);
    if (primary == nullptr || node->pfail || (!primary->self && !primary->owner())) continue;
    // This node's own replicas come first: the source may be giving up all its slots.
    if (replica == nullptr || primary->self) replica = node.get();
  }
  if (witnesses.size() < kFewOwners && replica != nullptr) witnesses.push_back(replica->id());
  if (witnesses.size() != kFewOwners) return {};
  std::ranges::sort(witnesses);
  return witnesses;
}

bool Electorate::Joins() const {
  return std::ranges::any_of(
      *past_, [&](const auto& past) { return std::ranges::count(past.others, table_->self()->id()) != 0; });
}

bool Electorate::Dismisses() const {
  const Record& own = table_->self()->record();
  return own.own_electorate && own.witnesses.empty() && !past_->empty();
}

bool Electorate::RenewPast(PastElectorate past) {
  past_.EraseIf([&](const PastElectorate& p) { return p.others == past.others; });
  if (past_->size() >= kMaxPastElectorates) return false;
  AddPast(std::move(past));
  return true;
}

bool Electorate::SuccessorKnows(const Node& primary, uint64_t version) const {
  const Record& old = primary.record();
  return old.primary() && std::ranges::any_of(table_->all(), [&](const auto& node) {
           const Record& r = node->record();
           return r.primary() && r.shard_id == old.shard_id && r.elected_epoch > old.elected_epoch &&
                  node->knows_version >= version;
         });
}

bool Electorate::DropPast(uint64_t durable_version) {
  const bool dismisses = Dismisses();
  return past_.EraseIf([&](const PastElectorate& past) {
    // These may need the word of every owner, so for one that has died its successor speaks.
    const bool by_successors = past.others.size() == 1 || std::ranges::count(past.others, table_->self()->id()) != 0;
    uint32_t unaware = 0;
    for (const NodeId& id : past.others) {
      Node* node = table_->Find(id);
      if (by_successors && node != nullptr && !node->self && SuccessorKnows(*node, past.until_version)) continue;
      unaware += node == nullptr || node->knows_version < past.until_version || (dismisses && node->knows_rival);
    }
    // Without this node: who has not heard of its win believes in the electorate of the one it has replaced.
    return unaware < past.others.size() / 2 + 1 && durable_version != 0 && durable_version >= past.until_version;
  });
}

void Electorate::LeavePast(const NodeId& gone) {
  for (size_t i = 0; i < past_->size(); ++i) {
    if (std::ranges::count(past()[i].others, gone) != 0) std::erase(past_.Edit()[i].others, gone);
  }
  past_.EraseIf([&](const PastElectorate& past) { return past.others == std::vector{table_->self()->id()}; });
}

void Electorate::Load(const proto::NodeState& state) {
  for (const proto::PastElectorate& past : state.past_electorates()) {
    PastElectorate p{{}, past.until_version()};
    for (const std::string& bytes : past.members()) {
      if (auto id = NodeId::FromBytes(bytes)) p.others.push_back(*id);
    }
    if (past_->size() < kMaxPastElectorates) past_.Edit().push_back(std::move(p));
  }
}

void Electorate::Save(proto::NodeState* state) const {
  for (const PastElectorate& past : *past_) {
    proto::PastElectorate* p = state->add_past_electorates();
    for (const NodeId& id : past.others) p->add_members(id.Bytes());
    p->set_until_version(past.until_version);
  }
}

uint32_t Electorate::ReachableVoters(const Node& primary) const {
  uint32_t count = 0;
  for (const auto& node : table_->all())
    count += node.get() != &primary && !node->fail && !node->pfail && Decides(*node, &primary);
  return count;
}

}  // namespace skein::bus
