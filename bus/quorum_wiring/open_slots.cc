#include "bus/quorum_wiring/open_slots.h"

#include <algorithm>
#include <utility>

#include "bus/quorum/key_moves.h"
#include "bus/quorum_wiring/key_move_commands.h"
#include "bus/state/limits.h"

namespace skein::bus {

// The target goes first. As long as it is not governed, it can claim the slot without its source's voters.
bool OpenSlots::MayAdopt() const {
  const size_t open = own_->migrating().size() + own_->importing().size();
  if (open == 0) return true;
  if (open >= kMaxTransfers || !NodeWithoutKeyMoves(*table_).empty()) return false;
  const auto follows = [&](const auto& import) {
    const Node* const source = table_->Find(import.second);
    return source != nullptr && source->record().wants_quorum && !own_->slots().claimed()[import.first];
  };
  const auto has_gone_first = [&](const auto& move) {
    const Node* const target = table_->Find(move.second);
    return target != nullptr && own_->slots().claimed()[move.first] && !ToSet(target->record().claims)[move.first] &&
           (Governed(*groups_, target->record().shard_id) ||
            PeersOf(target->record().importing, SlotSet().set(move.first)).empty());
  };
  return std::ranges::all_of(own_->importing(), follows) && std::ranges::all_of(own_->migrating(), has_gone_first);
}

void OpenSlots::Adopt(Random* random, quorum::Configuration* first) const {
  using enum quorum::Transfer::Stage;
  for (const auto& [stage, peers] : {std::pair(kImporting, &own_->importing()), {kOffered, &own_->migrating()}}) {
    for (const auto& [slot, id] : *peers) {
      const Record& peer = table_->Find(id)->record();
      quorum::Transfer move = quorum::OpenKeyMove(NodeId::Make(random), stage, slot, peer.shard_id);
      move.epoch = peer.config_epoch;
      if (stage == kOffered) quorum::PairKeyMove(*groups_, *first, &move);
      move.source_term = 0;  // an earlier MIGRATE may have failed
      first->transfers.push_back(std::move(move));
    }
  }
}

const quorum::Configuration* OpenSlots::saved() const {
  const quorum::ConfigurationPtr& saved = table_->self()->record().configuration;
  return saved != nullptr && !saved->ended ? saved.get() : nullptr;
}

OpenSlots::Moves OpenSlots::Compute() const {
  Moves moves;
  const quorum::Configuration* const own = saved();
  if (own == nullptr) return moves;
  for (const quorum::Transfer& transfer : own->transfers) {
    if (!transfer.open()) continue;
    (transfer.incoming() ? moves.importing : moves.migrating).push_back(ShowKeyMove(*groups_, *own, transfer));
  }
  for (auto* const list : {&moves.migrating, &moves.importing}) std::ranges::sort(*list, {}, &SlotMove::slot);
  return moves;
}

void OpenSlots::Tend() {
  shown_ = Compute();
  if (saved() == nullptr) return;
  while (!own_->migrating().empty()) own_->StopMigrating(own_->migrating().begin()->first);
  while (!own_->importing().empty()) own_->StopImporting(own_->importing().begin()->first);
}

void OpenSlots::Publish(Topology* topology) const {
  const quorum::Configuration* const own = saved();
  if (own == nullptr) return;
  Moves moves = Compute();
  const bool primary = topology->me().primary;
  const NodeIndex leader = primary ? 0 : topology->me().primary_index;
  std::erase_if(moves.migrating, [&](const SlotMove& move) { return topology->owner[move.slot] != leader; });
  // A target that is not governed yet has no configuration that names its primary.
  for (auto* const list : {&moves.migrating, &moves.importing}) {
    for (SlotMove& move : *list) {
      const NodeId& group = quorum::FindKeyMove(*own, move.slot)->peer_group;
      if (Governed(*groups_, group)) continue;
      for (const auto& node : table_->all()) {
        if (node->record().shard_id == group && node->record().primary()) move.peer_id = node->id().Hex();
      }
    }
  }
  (primary ? topology->migrating : topology->primary_migrating) = std::move(moves.migrating);
  (primary ? topology->importing : topology->primary_importing) = std::move(moves.importing);
  // The keys of an open slot are served, unlike those of an atomic migration.
  for (const quorum::Transfer& transfer : own->transfers) {
    if (!transfer.open()) continue;
    std::erase_if(topology->transfers, [id = transfer.id.Hex()](const SlotTransfer& shown) { return shown.id == id; });
  }
}

}  // namespace skein::bus
