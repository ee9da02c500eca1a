#include "node/shards/slot_claims.h"

#include "fmt/format.h"

namespace skein::node {
namespace {

std::string ClaimedRangesText(const bus::SlotSet& slots) {
  std::string text;
  for (const bus::SlotRange range : bus::ToRanges(slots)) {
    text += fmt::format("{}{}-{}", text.empty() ? "" : ",", range.first, range.last);
  }
  return text;
}

}  // namespace

SlotClaims::SlotClaims(const bus::Topology* topology) {
  if (topology == nullptr) {
    owned_.set();
    return;
  }
  owned_ = bus::ToSet(topology->me().slots);
  for (const bus::SlotTransfer& transfer : topology->transfers) {
    const bus::SlotSet slots = bus::ToSet(transfer.slots);
    const bool given = transfer.stage == bus::TransferStage::kGiven;
    const bool left_over = transfer.stage == bus::TransferStage::kLeftOver;
    if (given) owned_ &= ~slots;
    if (given || left_over) giving_[transfer.id] |= slots;
    // Given slots return to their source if the target's shard is forgotten.
    if (!left_over) taking_[transfer.id] |= slots;
  }
  for (const bus::SlotMove& move : topology->importing) open_.set(move.slot);
  SlotsByLabel by_peer;
  for (const bus::SlotMove& move : topology->migrating) {
    open_.set(move.slot);
    by_peer[move.peer_id].set(move.slot);
  }
  if (by_peer.empty()) return;
  for (const bus::TopologyNode& node : topology->nodes) {
    if (const auto peer = by_peer.find(node.id()); peer != by_peer.end()) migrating_[node.shard_id()] |= peer->second;
  }
}

SlotClaims::Change SlotClaims::Since(const SlotClaims* before) const {
  Change change{{ClaimedRangesText(owned_), ClaimedRangesText(open_), ""}, {}, {}};
  const auto add = [&change](const std::string& label, bus::SlotSet slots) {
    slots &= ~change.slots;
    if (slots.none()) return;
    change.mark.changes += (change.slots.any() ? ";" : "") + label + "=" + ClaimedRangesText(slots);
    change.slots |= slots;
  };
  const bus::SlotSet moved = before == nullptr ? bus::SlotSet().set() : owned_ ^ before->owned_;
  const bus::SlotSet gained = moved & owned_ & ~open_, lost = moved & ~owned_ & ~open_;
  for (const auto& [id, slots] : giving_) add(id, slots & lost);
  for (const auto& [id, slots] : taking_) add(id, slots & gained);
  if (before != nullptr) {
    // A transfer can end between two topologies that this loop sees.
    for (const auto& [id, slots] : before->taking_) add(id, slots & gained);
    const bus::SlotSet marked = open_ ^ before->open_;
    change.logged = (moved & ~gained) | marked;
    change.logged |= change.slots;
    for (const auto& [target, slots] : migrating_) {
      const auto known = before->migrating_.find(target);
      change.logged |= known == before->migrating_.end() ? slots : slots & ~known->second;
    }
  } else {
    change.logged = change.slots;
  }
  for (const auto& [target, slots] : migrating_) add(target, slots & owned_);
  // Slots that are merely assigned bring no keys. They are not logged, so that the logs of a new cluster stay empty.
  if (before != nullptr) add("", change.logged | gained);
  return change;
}

}  // namespace skein::node
