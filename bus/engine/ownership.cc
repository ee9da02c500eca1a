#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/engine/core.h"

namespace skein::bus {

// The owner of a slot is the primary that claims it with the highest epoch; between equal epochs the smaller id, which
// is also the one that takes a new epoch then (ResolveCollision), so its claim stands in the end too. The same records
// give the same owners everywhere. Void claims do not count.
void EngineCore::RebuildOwners() {
  owners_dirty_ = false;
  std::vector<uint16_t> before = owner_;
  std::fill(owner_.begin(), owner_.end(), kNobody);
  std::vector<const Node*> claimants;  // the one that wins comes last
  for (const auto& node : table_.all()) {
    if (!node->self && node->record().primary() && !node->record().claims.empty()) claimants.push_back(node.get());
  }
  auto before_in_rank = [](const Record& a, const Record& b) {
    return a.config_epoch != b.config_epoch ? a.config_epoch < b.config_epoch : b.id < a.id;
  };
  std::sort(claimants.begin(), claimants.end(),
            [&](const Node* a, const Node* b) { return before_in_rank(a->record(), b->record()); });
  Record own;
  own.shard_id = *NodeId::FromBytes(own_.shard_id());
  own.config_epoch = own_.config_epoch();
  own.elected_epoch = own_.elected_epoch();
  own.lease_ms = own_.lease_ms();
  own.claims = ToRanges(own_claims_ & ~closing_);
  const VoidClaims voided(table_, own);
  for (const Node* node : claimants) {
    const auto assign = [&](const std::vector<SlotRange>& slots) {
      for (SlotRange r : slots) std::fill(&owner_[r.first], &owner_[r.last] + 1, node->index);
    };
    const SlotSet* const skipped = voided.Of(*node);
    skipped == nullptr ? assign(node->record().claims) : assign(ToRanges(ToSet(node->record().claims) & ~*skipped));
  }
  // Calls with each run of slots of `mine` that one other node has, and that node.
  auto contested = [&](const SlotSet& mine, auto&& call) {
    for (SlotRange r : ToRanges(mine)) {
      for (uint32_t s = r.first, end; s <= r.last; s = end) {
        end = std::min<uint32_t>(RunEnd(owner_.data(), s), r.last + 1u);
        call(s, end, owner_[s] == kNobody ? nullptr : table_.At(owner_[s]));
      }
    }
  };
  const SlotSet own_void = voided.Of(*self_) != nullptr ? *voided.Of(*self_) : SlotSet();
  SlotSet lost;
  // A claim of ours counts against others with the epoch that we are about to have.
  const uint64_t own_epoch = own_.config_epoch();
  contested(own_claims_ & ~closing_, [&](uint32_t first, uint32_t end, const Node* other) {
    if (other == nullptr) return;
    const Record& r = other->record();
    if (r.config_epoch > own_epoch || (r.config_epoch == own_epoch && r.id < self_->id())) {
      SetRange(&lost, first, end - 1);
    }
  });
  if (self_->record().primary()) {
    contested(OpenClaims() & ~own_void, [&](uint32_t first, uint32_t end, const Node* other) {
      if (other != nullptr && before_in_rank(self_->record(), other->record())) return;
      std::fill(owner_.begin() + first, owner_.begin() + end, self_->index);
    });
  }
  RankGivenSlots(voided, &lost);
  lost |= own_claims_ & ~closing_ & own_void;
  ApplyOverrides();
  for (const auto& [slot, o] : overrides_) {
    if (o.target == self_->id()) lost.reset(slot);
  }
  for (const auto& node : table_.all()) node->owned = 0;
  unassigned_ = 0;
  for (uint32_t s = 0, end; s < kSlots; s = end) {
    end = RunEnd(owner_.data(), s);
    (owner_[s] == kNobody ? unassigned_ : table_.At(owner_[s])->owned) += end - s;
  }
  CountElectorate();
  FindCluster();
  if (owner_ != before) publish_ = true;
  lease_dirty_ = check_state_ = groups_changed_ = true;
  if (lost.any()) {
    Note(EventKind::kSlots, absl::StrCat(lost.count(), " slots go to nodes that claim them with a higher epoch"));
    stand_down_ |= (own_claims_ & ~closing_ & ~lost).none() && GroupOwner() != nullptr;
    GiveUp(lost, {});
  }
}

// A slot that has been given away is claimed with the epoch of that moment, whatever epoch the giver or its successor
// has since. So nobody takes it back from the target by accident.
void EngineCore::RankGivenSlots(const VoidClaims& voided, SlotSet* lost) {
  SlotSet given;
  commit_.transferring.clear();
  commit_.next_verdicts_ms = 0;
  for (const auto& node : table_.all()) {
    if (node->record().wants_commit()) commit_.transferring.push_back(node->id());
    for (const Transfer& t : node->self ? transfers_ : node->record().transfers) {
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
    for (const Transfer& t : node.self ? transfers_ : node.record().transfers) {
      if (t.stage != TransferStage::kGiven) continue;
      claims.push_back({std::min(t.epoch, epoch), epoch, &node, slots & ToSet(t.slots), wanted});
      slots &= ~claims.back().slots;
    }
    if (slots.any()) claims.push_back({epoch, epoch, &node, slots, wanted});
  };
  for (const auto& node : table_.all()) {
    const Record& r = node->record();
    if (!r.claims.empty()) add(*node, node->self ? OpenClaims() : ToSet(r.claims), r.config_epoch, false);
  }
  add(*self_, own_claims_ & ~closing_, own_.config_epoch(), true);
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
    for (SlotRange r : ToRanges(claim.slots)) std::fill(&owner_[r.first], &owner_[r.last] + 1, claim.node->index);
  }
}

void EngineCore::ApplyOverrides() {
  if (overrides_.empty()) return;
  const SlotSet open = OpenClaims();
  bool outdone = false;
  for (auto it = overrides_.begin(); it != overrides_.end();) {
    const auto& [slot, o] = *it;
    Node* winner = owner_[slot] == kNobody ? nullptr : table_.At(owner_[slot]);
    Node* target = o.target.empty() ? nullptr : table_.Find(o.target);
    const uint64_t epoch = winner == nullptr ? 0 : winner->record().config_epoch;
    bool newer = winner != nullptr && winner != target && epoch > o.epoch;
    bool gone = !o.target.empty() && target == nullptr;
    if (newer && target != nullptr && target->self && own_claims_[slot] && !closing_[slot] && now() < o.until_ms) {
      // The giver's epoch rose, but its claim is the one that the operator's word ended (a new claim would have ended
      // that word). Giving way would leave the slot to nobody once the giver hears of the move.
      outdone |= own_.config_epoch() <= epoch;
      ++it;
      continue;
    }
    if (now() >= o.until_ms || newer || gone) {
      it = overrides_.erase(it);
      continue;
    }
    if (target == nullptr) {
      owner_[slot] = kNobody;
    } else if (!target->self || open[slot]) {
      owner_[slot] = target->index;
    }  // else ours but not yet durable: until then whoever has it
    ++it;
  }
  if (outdone && closing_.none()) RaiseEpoch(1, "the giver of a slot that moved here has raised its own");
}

void EngineCore::SetOverride(uint16_t slot, const NodeId& target, int64_t ms) {
  overrides_[slot] = {target, MaxEpoch(), now() + ms, now()};
  owners_dirty_ = publish_ = true;
}

// A claim that comes after the operator's word is newer than it.
void EngineCore::DropOverrides(const Node& node, const std::vector<SlotRange>& claims) {
  if (overrides_.empty()) return;
  SlotSet fresh = ToSet(claims) & ~ToSet(node.record().claims);
  owners_dirty_ |=
      std::erase_if(overrides_, [&](const auto& o) { return fresh[o.first] && o.second.target != node.id(); }) != 0;
}

// Closes the slots here at once; they leave our record when the data plane has let go of them.
void EngineCore::GiveUp(const SlotSet& slots, std::vector<Waiting> waiting) {
  closing_ |= slots;
  closings_.push_back({slots, 0, std::move(waiting)});
  owners_dirty_ = publish_ = urgent_ = true;
}

void EngineCore::OnFenced(uint64_t version) {
  bool any = false;
  while (!closings_.empty() && closings_.front().version != 0 && closings_.front().version <= version) {
    own_claims_ &= ~closings_.front().slots;
    for (Waiting& w : closings_.front().waiting) wait_next_persist_.push_back(std::move(w));
    closings_.pop_front();
    any = true;
  }
  if (!any) return;
  closing_.reset();
  for (const Closing& c : closings_) closing_ |= c.slots;
  owners_dirty_ = true;
  OwnChanged();
  if (stand_down_ && own_claims_.none()) StandDown();
  RunHeld();
}

bool EngineCore::HoldForClosing(uint64_t request, OperatorCommand command) {
  if (closing_.none()) return false;
  held_.push_back({{request, std::move(command)}, INT64_MAX});
  return true;
}

// The last step of a key-by-key migration waits until this node's epoch is above that of the slot's owner.
bool EngineCore::HoldForEpoch(uint64_t request, const SetSlotCommand& command) {
  const Node* const owner = owner_[command.slot] == kNobody ? nullptr : table_.At(owner_[command.slot]);
  if (owner == nullptr || owner->self || owner->record().config_epoch < own_.config_epoch() || !MayHaveSuccessor()) {
    return false;
  }
  ReserveEpoch();
  held_.push_back({{request, command}, now() + std::clamp<int64_t>(timeout(), 1000, 5000)});
  return true;
}

void EngineCore::ExpireHeld() {
  std::erase_if(held_, [&](const HeldCommand& held) {
    if (now() < held.until_ms) return false;
    Fail(held.event.request,
         "TRYAGAIN no majority has confirmed that this node is still a primary, so the slot was not assigned: see "
         "CLUSTER DOCTOR, then repeat the command");
    return true;
  });
}

void EngineCore::RunHeld() {
  if (closing_.any() || held_.empty()) return;
  for (const HeldCommand& held : std::exchange(held_, {})) OnOperator(held.event);
}

uint64_t EngineCore::MaxEpoch() const {
  uint64_t max = std::max({current_epoch_, own_.config_epoch(), own_.reserved_epoch()});
  for (const auto& node : table_.all())
    max = std::max({max, node->record().config_epoch, node->record().reserved_epoch});
  return max;
}

void EngineCore::SetConfigEpoch(uint64_t epoch, const std::string& why) {
  own_.set_config_epoch(epoch);
  current_epoch_ = std::max(current_epoch_, epoch);
  OwnChanged();
  owners_dirty_ = publish_ = true;
  Note(EventKind::kEpoch, absl::StrCat("config epoch set to ", epoch, ": ", why));
}

bool EngineCore::MayHaveSuccessor() const {
  const auto in_group = [&](const auto& node) {
    return !node->self && node->record().shard_id.bytes() == own_.shard_id();
  };
  return own_claims_.any() && std::ranges::any_of(table_.all(), in_group);
}

// A new epoch applies to all slots of this node. If it was replaced without knowing, it would win them back with old
// keys, so it takes the epoch only after a majority has committed the reservation (TendTransfers).
void EngineCore::RaiseEpoch(uint64_t by, const std::string& why) {
  MayHaveSuccessor() ? ReserveEpoch(by) : SetConfigEpoch(MaxEpoch() + by, why);
}

// Owners of slots must have epochs of their own. Of those that share one, the greatest id keeps it; the others move up,
// each by its rank, so that all who see the same collision choose different epochs at once.
void EngineCore::ResolveCollision() {
  uint64_t epoch = self_->record().config_epoch;
  if (!self_->record().primary() || own_claims_.none() || closing_.any() || !started() ||
      own_.config_epoch() != epoch) {
    return;
  }
  uint64_t above = 0;
  bool reserved = false;
  for (const auto& node : table_.all()) {
    reserved |= node->record().config_epoch == epoch && node->record().reserved_epoch != 0;
    above += !node->self && node->record().primary() && node->record().config_epoch == epoch &&
             !node->record().claims.empty() && self_->id() < node->id();
  }
  if (above == 0) return;
  if (reserved) return ReserveEpoch();  // migrations at the same time collide often, so this has to be safe
  RaiseEpoch(above, absl::StrCat("collision on epoch ", epoch));
}

}  // namespace skein::bus
