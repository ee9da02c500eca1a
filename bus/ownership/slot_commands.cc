#include "bus/ownership/slot_commands.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace skein::bus {

bool SlotCommands::SlotBusy(uint16_t slot) const {
  if (own_.slots().Keeps(slot)) return true;
  uint16_t owner = slots_.owner[slot];
  return owner != kNobody && owner != self()->index;
}

// Shared by ADDSLOTS and DELSLOTS. Answers errors itself.
bool SlotCommands::ReadRanges(uint64_t request, const std::vector<SlotRange>& ranges, bool del, SlotSet* slots) {
  for (SlotRange r : ranges) {
    if (r.first >= kSlots || r.last >= kSlots) {
      out_.Fail(request, "ERR Invalid or out of range slot");
      return false;
    }
    if (r.first > r.last) {
      out_.Fail(request, absl::StrCat("ERR start slot number ", r.first, " is greater than end slot number ", r.last));
      return false;
    }
    for (uint32_t s = r.first; s <= r.last; ++s) {
      bool busy = SlotBusy(static_cast<uint16_t>(s));
      if (busy != del) {
        out_.Fail(request, absl::StrCat("ERR Slot ", s, del ? " is already unassigned" : " is already busy"));
        return false;
      }
      if ((*slots)[s]) {
        out_.Fail(request, absl::StrCat("ERR Slot ", s, " specified multiple times"));
        return false;
      }
      slots->set(s);
    }
  }
  return true;
}

// Any node that still knows a forgotten owner can bring its record back. That claim must not win against later writes.
void SlotCommands::OutrankFormerOwner(const SlotSet& slots, bool formed) {
  if (own_.cluster().empty() || !own_.record().primary_id().empty() || epochs_.HasHighest()) return;
  if (own_.record().wants_quorum() || Governed(groups_, self()->record().shard_id)) return;  // see MarkAssigned
  if (table_.size() == 1 && epochs_.Max() == 0) return;  // CLUSTER SET-CONFIG-EPOCH may follow
  // The slots of a running owner also look unassigned: while this node joins, in transit, and after CLUSTER DELSLOTS.
  const auto same_members = [&](const auto& node) { return node->owner() && node->members == table_.members(); };
  if (!formed && std::ranges::none_of(table_.all(), same_members)) return;
  std::vector<uint16_t> owners = slots_.owner;
  slots_.in_transit.FillOwners(&owners);
  for (uint16_t slot = 0; slot < kSlots; ++slot) {
    if (slots[slot] && (owners[slot] != kNobody || slots_.overrides.contains(slot))) return;
  }
  // A reservation waits until the closing slots have left the record.
  own_.slots().closing().any() ? epochs_.Reserve() : epochs_.Raise(1, "it takes slots that had another owner");
}

void SlotCommands::On(uint64_t request, const AddSlotsCommand& c, bool formed) {
  SlotSet slots;
  if (!ReadRanges(request, c.ranges, false, &slots)) return;
  OutrankFormerOwner(slots, formed);
  protocol_.AddSlots(request, slots);
}

void SlotCommands::On(uint64_t request, const DelSlotsCommand& c) {
  SlotSet slots;
  if (!ReadRanges(request, c.ranges, true, &slots)) return;
  SlotSet mine = slots & own_.slots().kept();
  for (uint32_t s = 0; s < kSlots; ++s) {
    if (!slots[s]) continue;
    uint16_t slot = static_cast<uint16_t>(s);
    own_.StopImporting(slot);
    own_.StopMigrating(slot);
    slots_.overrides.erase(slot);
    if (slots_.owner[s] != kNobody && slots_.owner[s] != self()->index)
      ownership_.SetOverride(slot, NodeId(), kUnassignMs);
  }
  if (mine.none()) return out_.Reply(request);
  ownership_.GiveUp(mine, protocol_.DeleteSlots(request, mine));
}

void SlotCommands::On(uint64_t request, const FlushSlotsCommand& c) {
  if (c.has_keys) return out_.Fail(request, "ERR DB must be empty to perform CLUSTER FLUSHSLOTS.");
  SlotSet mine = own_.slots().kept();
  if (mine.none()) return out_.Reply(request);
  own_.StopMigratingAll();
  for (uint32_t s = 0; s < kSlots; ++s) {
    if (mine[s]) slots_.overrides.erase(static_cast<uint16_t>(s));
  }
  ownership_.GiveUp(mine, protocol_.DeleteSlots(request, mine));
}

void SlotCommands::On(uint64_t request, const BumpEpochCommand& c) {
  if (held_.HoldForClosing(request, c)) return;
  // It needs no majority: this is how an operator assigns the slots of a majority that is gone.
  const bool bump = !epochs_.HasHighest();
  if (bump) epochs_.Set(epochs_.Max() + 1, "bumped by an operator");
  own_.WaitDurable(request, absl::StrCat(bump ? "BUMPED " : "STILL ", own_.record().config_epoch()));
}

void SlotCommands::On(uint64_t request, const SetSlotCommand& c, bool freezing, bool formed) {
  if (!self()->record().primary() || !own_.record().primary_id().empty()) {
    return out_.Fail(request, "ERR Please use SETSLOT only with masters.");
  }
  if (c.slot >= kSlots) return out_.Fail(request, "ERR Invalid or out of range slot");
  bool mine = own_.slots().Keeps(c.slot);
  if (c.kind != SetSlotKind::kStable && SlotsIn(own_.transfers())[c.slot]) {
    return out_.Fail(request,
                     absl::StrCat("ERR Slot ", c.slot, " is part of an atomic migration: wait for it to finish"));
  }
  // The successor may already have been elected, without this change.
  const bool bystander = c.kind == SetSlotKind::kNode && !mine && table_.FindHex(c.id) != self();
  if (freezing && !bystander) return out_.Fail(request, "TRYAGAIN A failover is in progress in this shard");
  if (c.kind == SetSlotKind::kNode) return SetSlotToNode(request, c, formed);
  if (c.kind == SetSlotKind::kStable) {
    own_.StopMigrating(c.slot);
    own_.StopImporting(c.slot);
  } else {
    bool out = c.kind == SetSlotKind::kMigrating;
    if (out && !mine) return out_.Fail(request, absl::StrCat("ERR I'm not the owner of hash slot ", c.slot));
    if (!out && mine) return out_.Fail(request, absl::StrCat("ERR I'm already the owner of hash slot ", c.slot));
    Node* node = table_.FindHex(c.id);
    if (node == nullptr) return out_.Fail(request, absl::StrCat("ERR I don't know about node ", c.id));
    if (!node->record().primary()) return out_.Fail(request, "ERR Target node is not a master");
    out ? own_.StartMigrating(c.slot, node->id()) : own_.StartImporting(c.slot, node->id());
    // A former owner that was its own electorate could not be replaced.
    if (own_.slots().claimed().none() && own_.record().witnesses().empty()) own_.SetElectorate(/*own=*/false, {});
  }
  own_.WaitReplicated(request, c);
}

void SlotCommands::SetSlotToNode(uint64_t request, const SetSlotCommand& c, bool formed) {
  Node* node = table_.FindHex(c.id);
  if (node == nullptr) return out_.Fail(request, absl::StrCat("ERR Unknown node ", c.id));
  if (!node->record().primary()) return out_.Fail(request, "ERR Target node is not a master");
  bool mine = own_.slots().Keeps(c.slot);
  if (mine && !node->self && c.keys_in_slot != 0) {
    return out_.Fail(request, absl::StrCat("ERR Can't assign hashslot ", c.slot,
                                           " to a different node while I still hold keys for this hash slot."));
  }
  const bool imported = node->self && own_.importing().contains(c.slot);
  if (imported && (held_.HoldForClosing(request, c) || held_.HoldForEpoch(request, c))) return;
  // redis-cli also tells every other primary, which has nothing to save.
  if (!node->self && !own_.slots().claimed()[c.slot] && !own_.slots().durable()[c.slot] &&
      !own_.migrating().contains(c.slot)) {
    if (slots_.owner[c.slot] != node->index) ownership_.SetOverride(c.slot, node->id(), kAssignMs);
    return out_.Reply(request);
  }
  if (c.keys_in_slot == 0) own_.StopMigrating(c.slot);
  if (node->self) {
    if (!imported && !mine) OutrankFormerOwner(SlotSet().set(c.slot), formed);
    imported && !mine ? ownership_.TakeImported(c.slot) : ownership_.Take(c.slot);
    return own_.WaitReplicated(request, c);
  }
  ownership_.SetOverride(c.slot, node->id(), kAssignMs);
  if (!mine) return own_.WaitReplicated(request, c);
  SlotSet slot;
  slot.set(c.slot);
  ownership_.GiveUp(slot, {{request, "OK", c}});
}

}  // namespace skein::bus
