#include "bus/ownership/key_migrations.h"

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/state/void_claims.h"

namespace skein::bus {

void KeyMigrations::FollowFailovers() {
  std::map<NodeId, NodeId> successors = FindSuccessors(own_.migrating());
  successors.merge(FindSuccessors(own_.importing()));
  if (!successors.empty()) {
    own_.RetargetMigrations(successors);
    own_.ScheduleWrite();
    dirty_.urgent = true;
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

}  // namespace skein::bus
