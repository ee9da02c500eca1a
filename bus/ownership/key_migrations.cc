#include "bus/ownership/key_migrations.h"

#include <cstdint>
#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/state/void_claims.h"

namespace skein::bus {

void KeyMigrations::FollowFailovers() {
  Retarget(&own_.migrating);
  Retarget(&own_.importing);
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

void KeyMigrations::Retarget(PeersBySlot* peers) {
  std::map<NodeId, NodeId> primaries;
  for (auto& [slot, peer] : *peers) {
    const auto [known, is_new] = primaries.try_emplace(peer, peer);
    if (const Node* node = is_new ? table_.Find(peer) : nullptr) {
      const Node& primary = PrimaryFor(*node);
      if (&primary == node) continue;
      known->second = primary.id();
      Note(EventKind::kSlots,
           absl::StrCat("key-by-key migration continues with ", Name(primary), ", which has replaced ", Name(*node)));
      own_.Changed();
      dirty_.urgent = true;
    }
    peer = known->second;
  }
}

// The predecessor ran SETSLOT NODE, but this node was elected without that record. Left alone, the predecessor would
// remain the primary of that slot, and lack what clients have written here since.
void KeyMigrations::FinishImportsOfPredecessor() {
  if (!self()->record().primary() || own_.closing.any()) return;
  std::vector<uint16_t> finished;
  for (const auto& [slot, peer] : own_.importing) {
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
