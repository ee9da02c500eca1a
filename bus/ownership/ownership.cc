#include "bus/ownership/ownership.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/ownership/roles.h"

namespace skein::bus {

// The owner of a slot is the primary that claims it with the highest epoch; between equal epochs the smaller id, which
// is also the one that takes a new epoch then (ResolveCollision), so its claim stands in the end too. The same records
// give the same owners everywhere. Void claims do not count.
void SlotOwnership::RebuildOwners() {
  dirty_.owners = false;
  ++slots_.rebuilds;
  std::vector<uint16_t> before = slots_.owner;
  std::fill(slots_.owner.begin(), slots_.owner.end(), kNobody);
  std::vector<std::pair<uint64_t, const Node*>> claimants;  // with their epochs; the one that wins comes last
  for (const auto& node : table_.all()) {
    const Record& r = node->record();
    if (!node->self && r.primary() && !r.claims.empty()) claimants.emplace_back(r.config_epoch, node.get());
  }
  auto before_in_rank = [](const Record& a, const Record& b) {
    return a.config_epoch != b.config_epoch ? a.config_epoch < b.config_epoch : b.id < a.id;
  };
  std::ranges::sort(claimants, [&](const auto& a, const auto& b) {
    return a.first != b.first ? a.first < b.first : before_in_rank(a.second->record(), b.second->record());
  });
  Record own;
  own.id = self()->id();
  own.configuration = groups_.Newest(*NodeId::FromBytes(own_.record().shard_id()));
  own.shard_id = *NodeId::FromBytes(own_.record().shard_id());
  own.config_epoch = own_.record().config_epoch();
  own.elected_epoch = own_.record().elected_epoch();
  own.lease_ms = own_.record().lease_ms();
  own.claims = ToRanges(own_.slots().kept());
  const VoidClaims voided(table_, own);
  slots_.intrusion = voided.intrusion();
  contested_ = own_.slots().claimed() | own_.slots().durable();
  for (const auto& claimant : claimants) {
    const Node* const node = claimant.second;
    const auto assign = [&](const std::vector<SlotRange>& slots) {
      for (SlotRange r : slots) {
        bool taken = false;
        for (uint32_t s = r.first; s <= r.last; ++s) taken |= std::exchange(slots_.owner[s], node->index) != kNobody;
        if (taken) SetRange(&contested_, r.first, r.last);
      }
    };
    const SlotSet* const skipped = voided.Of(*node);
    if (skipped != nullptr) contested_ |= *skipped;
    skipped == nullptr ? assign(node->record().claims) : assign(ToRanges(ToSet(node->record().claims) & ~*skipped));
  }
  // Calls with each run of slots of `mine` that one other node has, and that node.
  auto contested = [&](const SlotSet& mine, auto&& call) {
    for (SlotRange r : ToRanges(mine)) {
      for (uint32_t s = r.first, end; s <= r.last; s = end) {
        end = std::min<uint32_t>(RunEnd(slots_.owner.data(), s), r.last + 1u);
        call(s, end, slots_.owner[s] == kNobody ? nullptr : table_.At(slots_.owner[s]));
      }
    }
  };
  const SlotSet own_void = voided.Of(*self()) != nullptr ? *voided.Of(*self()) : SlotSet();
  SlotSet lost;
  // A claim of ours counts against others with the epoch that we are about to have.
  const uint64_t own_epoch = own_.record().config_epoch();
  contested(own_.slots().kept(), [&](uint32_t first, uint32_t end, const Node* other) {
    if (other == nullptr) return;
    const Record& r = other->record();
    if (r.config_epoch > own_epoch || (r.config_epoch == own_epoch && r.id < self()->id())) {
      SetRange(&lost, first, end - 1);
    }
  });
  if (self()->record().primary()) {
    contested(own_.slots().open() & ~own_void, [&](uint32_t first, uint32_t end, const Node* other) {
      if (other != nullptr && before_in_rank(self()->record(), other->record())) return;
      std::fill(slots_.owner.begin() + first, slots_.owner.begin() + end, self()->index);
    });
  }
  RankGivenSlots(voided, &lost);
  lost |= own_.slots().kept() & own_void;
  ApplyOverrides();
  for (const auto& [slot, o] : slots_.overrides) {
    if (o.target == self()->id()) lost.reset(slot);
  }
  for (const auto& node : table_.all()) node->owned = 0;
  slots_.unassigned = 0;
  for (uint32_t s = 0, end; s < kSlots; s = end) {
    end = RunEnd(slots_.owner.data(), s);
    (slots_.owner[s] == kNobody ? slots_.unassigned : table_.At(slots_.owner[s])->owned) += end - s;
  }
  UpdateTransit();
  events_.OnOwnersChanged();
  identity_.FindCluster();
  if (slots_.owner != before) dirty_.Mark(Dirty::kPublish);
  dirty_.lease = dirty_.check_state = dirty_.groups = true;
  if (lost.any()) {
    Note(EventKind::kSlots, absl::StrCat(lost.count(), " slots go to nodes that claim them with a higher epoch"));
    if ((own_.slots().kept() & ~lost).none() && roles_.GroupOwner() != nullptr) own_.set_standing_down(true);
    GiveUp(lost, {});
  }
}

// A slot that has been given away is claimed with the epoch of that moment, whatever epoch the giver or its successor
// has since. So nobody takes it back from the target by accident.
void SlotOwnership::RankGivenSlots(const VoidClaims& voided, SlotSet* lost) {
  SlotSet given;
  for (const auto& node : table_.all()) {
    for (const Transfer& t : node->self ? own_.transfers() : node->record().transfers) {
      if (t.stage == TransferStage::kGiven) given |= ToSet(t.slots);
    }
  }
  if (given.none()) return;
  struct Claim {
    uint64_t epoch, config_epoch;
    const Node* node;
    SlotSet slots;
    bool wanted;  // by this node, with the epoch that it is about to have: it can be lost, but wins nothing yet
  };
  std::vector<Claim> claims;
  const auto add = [&](const Node& node, SlotSet slots, uint64_t epoch, bool wanted) {
    slots &= given;
    if (const SlotSet* skipped = voided.Of(node)) slots &= ~*skipped;
    for (const Transfer& t : node.self ? own_.transfers() : node.record().transfers) {
      if (t.stage != TransferStage::kGiven) continue;
      claims.push_back({std::min(t.epoch, epoch), epoch, &node, slots & ToSet(t.slots), wanted});
      slots &= ~claims.back().slots;
    }
    if (slots.any()) claims.push_back({epoch, epoch, &node, slots, wanted});
  };
  for (const auto& node : table_.all()) {
    const Record& r = node->record();
    if (!r.claims.empty()) add(*node, node->self ? own_.slots().open() : ToSet(r.claims), r.config_epoch, false);
  }
  add(*self(), own_.slots().kept(), own_.record().config_epoch(), true);
  std::ranges::sort(claims, [](const Claim& a, const Claim& b) {  // the one that wins comes last
    return std::tie(a.epoch, a.config_epoch, b.node->id()) < std::tie(b.epoch, b.config_epoch, a.node->id());
  });
  *lost &= ~given;
  SlotSet wanted;
  for (const Claim& claim : claims) {
    if (claim.wanted) {
      wanted |= claim.slots;
      continue;
    }
    if (!claim.node->self) *lost |= wanted & claim.slots;
    for (SlotRange r : ToRanges(claim.slots))
      std::fill(&slots_.owner[r.first], &slots_.owner[r.last] + 1, claim.node->index);
  }
}

void SlotOwnership::ApplyOverrides() {
  if (slots_.overrides.empty()) return;
  const SlotSet open = own_.slots().open();
  bool outdone = false;
  for (auto it = slots_.overrides.begin(); it != slots_.overrides.end();) {
    const auto& [slot, o] = *it;
    Node* winner = slots_.owner[slot] == kNobody ? nullptr : table_.At(slots_.owner[slot]);
    Node* target = o.target.empty() ? nullptr : table_.Find(o.target);
    const uint64_t epoch = winner == nullptr ? 0 : winner->record().config_epoch;
    bool newer = winner != nullptr && winner != target && epoch > o.epoch;
    bool gone = !o.target.empty() && target == nullptr;
    if (newer && target != nullptr && target->self && own_.slots().Keeps(slot) && now() < o.until_ms) {
      // The giver's epoch rose, but its claim is the one that the operator's word ended (a new claim would have ended
      // that word). Giving way would leave the slot to nobody once the giver hears of the move.
      outdone |= own_.record().config_epoch() <= epoch;
      ++it;
      continue;
    }
    if (now() >= o.until_ms || newer || gone) {
      it = slots_.overrides.erase(it);
      continue;
    }
    if (target == nullptr) {
      slots_.owner[slot] = kNobody;
    } else if (!target->self || open[slot]) {
      slots_.owner[slot] = target->index;
    }  // else ours but not yet durable: until then whoever has it
    ++it;
  }
  if (outdone && own_.slots().closing().none())
    epochs_.Raise(1, "the previous owner of a migrated slot has raised its epoch");
}

void SlotOwnership::UpdateTransit() {
  if (slots_.in_transit.empty()) return;
  SlotSet unassigned = slots_.Unassigned();
  for (const auto& [slot, o] : slots_.overrides) {
    if (o.target.empty()) unassigned.reset(slot);  // CLUSTER DELSLOTS
  }
  slots_.in_transit.Update(table_, unassigned, now());
  dirty_.Mark(Dirty::kPublish);
}

void SlotOwnership::SetOverride(uint16_t slot, const NodeId& target, int64_t ms) {
  slots_.overrides[slot] = {target, epochs_.Max(), now() + ms, now()};
  dirty_.Mark(Dirty::kPublish | Dirty::kOwners);
}

void SlotOwnership::ExpireOverrides() {
  for (const auto& [slot, o] : slots_.overrides) dirty_.owners |= now() >= o.until_ms;
  dirty_.owners |= slots_.in_transit.HasExpired(now());
}

// After a restart of all nodes, every primary announces a new epoch, and a rebuild for each would take quadratic time.
// Epochs and leases only rank claims, so a large cluster ignores them for slots that no other node claims.
bool SlotOwnership::AffectsOwners(const Record& before, const Record& after) const {
  if (after.primary_id != before.primary_id || after.claims != before.claims) return true;
  if (after.config_epoch == before.config_epoch && after.elected_epoch == before.elected_epoch) return false;
  if (!pace_.Many() || !slots_.overrides.empty() || own_.cluster().empty()) return true;
  // These epochs may end this node's lease, which is checked after each rebuild (VotingRules::Withheld).
  if (after.shard_id == self()->record().shard_id || after.imports() || self()->record().imports()) return true;
  if (after.claims.empty()) return true;  // see Electorate::CountUnsettled
  const bool collides = after.config_epoch == own_.record().config_epoch();
  return collides || (ToSet(after.claims) & contested_).any();
}

void SlotOwnership::OnRecord(const Node& node, const Record& record) {
  dirty_.owners = dirty_.owners || !slots_.in_transit.empty() || AffectsOwners(node.record(), record);
  slots_.in_transit.OnRecord(table_, node, record, now() + kAssignMs);
  // A claim that comes after the operator's word is newer than it.
  if (slots_.overrides.empty()) return;
  SlotSet fresh = ToSet(record.claims) & ~ToSet(node.record().claims);
  // Claims that precede an import can arrive late. If this node gave way to one, it would drop a slot whose keys it
  // has, and which the claimant drops too.
  for (auto& [slot, o] : slots_.overrides) {
    if (!fresh[slot] || o.source.empty() || record.elected_epoch != node.record().elected_epoch) continue;
    if (o.source == node.id() && !o.source_epoch.has_value()) o.source_epoch = record.config_epoch;
    const bool moves_on = own_.migrating().contains(slot) || SlotsIn(own_.transfers())[slot];
    fresh[slot] = moves_on || record.config_epoch > o.source_epoch.value_or(UINT64_MAX);
  }
  dirty_.owners |= std::erase_if(slots_.overrides,
                                 [&](const auto& o) { return fresh[o.first] && o.second.target != node.id(); }) != 0;
}

// Closes the slots here at once; they leave our record when the data plane has let go of them.
void SlotOwnership::GiveUp(const SlotSet& slots, std::vector<Waiting> waiting) {
  own_.Release(slots, std::move(waiting));
}

void SlotOwnership::Take(uint16_t slot) {
  // The new epoch is what makes the others believe it.
  if (own_.StopImporting(slot) && !epochs_.HasHighest()) epochs_.Raise(1, "bumped by an operator");
  own_.ScheduleWrite();
  if (own_.slots().Keeps(slot)) return;
  const SlotSet taken = SlotSet().set(slot);
  own_.Claim(taken);
  // Only the override that is replaced below may show its owner, and this claim is not durable yet.
  if (const Node* const owner = table_.At(slots_.owner[slot])) {
    slots_.in_transit.Add(owner->id(), taken, now() + kAssignMs);
  }
  SetOverride(slot, self()->id(), kAssignMs);
}

void SlotOwnership::TakeImported(uint16_t slot) {
  const Node* const source = table_.Find(own_.importing().at(slot));
  Take(slot);
  if (source != nullptr && !ToSet(source->record().claims)[slot]) slots_.overrides.at(slot).source = source->id();
}

bool SlotOwnership::OnTopologyApplied(uint64_t version) {
  if (!own_.OnTopologyApplied(version)) return false;
  if (own_.standing_down() && own_.slots().claimed().none()) roles_.StandDown();
  return true;
}

}  // namespace skein::bus
