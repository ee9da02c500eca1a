#include "bus/ownership/key_migrations.h"

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/state/void_claims.h"

namespace skein::bus {

void KeyMigrations::FollowFailovers() {
  std::map<NodeId, NodeId> successors = FindSuccessors(own_.migrating());
  successors.merge(FindSuccessors(own_.importing()));
  if (!successors.empty()) {
    own_.RetargetMigrations(successors);
  }
  FinishImportsOfPredecessor();
}

const Node& KeyMigrations::PrimaryFor(const Node& peer) const {
  if (peer.owner()) return peer;
  const Node* latest = &peer;
  for (const auto& node : table_.all()) {
    if (!node->self && node->record().primary() && Succeeds(node->record(), latest->record())) latest = node.get();
  }
  return *latest;
}

std::map<NodeId, NodeId> KeyMigrations::FindSuccessors(const PeersBySlot& peers) {
  std::map<NodeId, NodeId> successors;
  std::set<NodeId> seen;
  for (const auto& [slot, peer] : peers) {
    const Node* const node = seen.insert(peer).second ? table_.Find(peer) : nullptr;
    if (node == nullptr) continue;
    const Node& primary = PrimaryFor(*node);
    if (&primary == node) continue;
    successors[peer] = primary.id();
    Note(EventKind::kSlots,
         absl::StrCat("key-by-key migration continues with ", Name(primary), ", which has replaced ", Name(*node)));
  }
  return successors;
}

// The predecessor ran SETSLOT NODE, but this node was elected without that record. Left alone, the predecessor would
// remain the primary of that slot, and lack what clients have written here since.
void KeyMigrations::FinishImportsOfPredecessor() {
  if (!self()->record().primary() || own_.slots().closing().any()) return;
  std::vector<uint16_t> finished;
  for (const auto& [slot, peer] : own_.importing()) {
    const Node* const owner = table_.At(slots_.owner[slot]);
    if (owner != nullptr && owner->id() != peer && Succeeds(self()->record(), owner->record()))
      finished.push_back(slot);
  }
  if (finished.empty()) return;
  Note(EventKind::kSlots,
       absl::StrCat("claiming ", finished.size(), " slots whose import the previous primary had finished"));
  for (const uint16_t slot : finished) ownership_.Take(slot);
  ownership_.RebuildOwners();
}

SlotSet KeyMigrations::AssignedTo(const Node& target) const {
  SlotSet assigned;
  for (const auto& [source, ranges] : target.record().importing) {
    if (source != self()->id()) continue;
    const SlotSet released = ToSet(ranges) & ~own_.slots().claimed() & ~own_.slots().durable();
    for (const auto& [slot, assignment] : slots_.overrides) {
      const Node* const named = released[slot] ? table_.Find(assignment.target) : nullptr;
      if (named != nullptr && named->record().shard_id == target.record().shard_id) assigned.set(slot);
    }
  }
  return assigned;
}

void KeyMigrations::ReportAssignedSlots() {
  if (slots_.overrides.empty()) return;
  for (const auto& node : table_.all()) {
    const Record& record = node->record();
    if (node->self || record.importing.empty()) continue;
    const SlotSet assigned = AssignedTo(*node);
    if (assigned.none()) continue;
    auto message = std::make_shared<proto::BusMessage>();
    WriteSlots(assigned, message->mutable_slots_assigned()->mutable_slots());
    message->mutable_slots_assigned()->set_version(self()->record().version);
    SendTo(*node, std::move(message));
  }
}

// The source's record alone would not justify the claim. The source also releases a slot when its successor or a third
// primary has taken it, and that node's record may arrive later.
void KeyMigrations::OnSlotsAssigned(const Node& source, const proto::SlotsAssigned& report) {
  std::vector<SlotRange> ranges;
  if (report.version() != source.record().version || !ReadSlots(report.slots(), &ranges)) return;
  if (!self()->record().primary() || own_.standing_down() || own_.slots().closing().any()) return;
  const SlotSet assigned = ToSet(ranges) & slots_.Unassigned();
  std::vector<uint16_t> finished;
  for (const auto& [slot, peer] : own_.importing()) {
    if (peer == source.id() && assigned[slot]) finished.push_back(slot);
  }
  if (finished.empty()) return;
  Note(EventKind::kSlots,
       absl::StrCat("claiming ", finished.size(), " imported slots that ", Name(source), " has assigned to this node"));
  for (const uint16_t slot : finished) ownership_.Take(slot);
}

}  // namespace skein::bus
