#include "bus/state/slots_in_transit.h"

#include <algorithm>
#include <iterator>

namespace skein::bus {

void SlotsInTransit::OnRecord(const NodeTable& table, const Node& known, const Record& record, int64_t until_ms) {
  const Record& before = known.record();
  // It may have claimed a slot in transit and deleted it, in versions that this node has missed.
  if (record.unassigned_version > before.version) return by_node_.clear();
  if (before.claims.empty() || before.claims == record.claims) return;
  SlotSet released = ToSet(before.claims) & ~ToSet(record.claims);
  if (released.none()) return;
  // The source's replicas must not answer reads for keys that have left.
  for (const auto& [target, ranges] : before.migrating) {
    if (target == table.self()->id()) continue;
    Add(target, released & ToSet(ranges), until_ms);
    released &= ~ToSet(ranges);
  }
  Add(known.id(), released, until_ms);
}

void SlotsInTransit::Add(const NodeId& node, const SlotSet& slots, int64_t until_ms) {
  if (slots.none()) return;
  for (auto& [id, transit] : by_node_) transit.slots &= ~slots;
  Transit& transit = by_node_[node];
  transit.slots |= slots;
  transit.until_ms = until_ms;
}

void SlotsInTransit::Update(const NodeTable& table, const SlotSet& unassigned, int64_t now_ms) {
  for (auto it = by_node_.begin(); it != by_node_.end();) {
    Transit& transit = it->second;
    transit.slots &= unassigned;
    // A source that has given its last slot follows the target.
    const Node* node = table.Find(it->first);
    if (node != nullptr && !node->record().primary()) node = table.PrimaryOf(*node);
    const bool shows = node != nullptr && !node->self && node->record().primary();
    transit.shown = shows ? node->index : kNobody;
    it = shows && transit.slots.any() && now_ms < transit.until_ms ? std::next(it) : by_node_.erase(it);
  }
}

bool SlotsInTransit::HasExpired(int64_t now_ms) const {
  return std::ranges::any_of(by_node_, [now_ms](const auto& entry) { return now_ms >= entry.second.until_ms; });
}

uint32_t SlotsInTransit::count() const {
  size_t count = 0;
  for (const auto& [id, transit] : by_node_) count += transit.slots.count();
  return static_cast<uint32_t>(count);
}

void SlotsInTransit::FillOwners(std::vector<uint16_t>* owners) const {
  for (const auto& [id, transit] : by_node_) {
    for (const SlotRange range : ToRanges(transit.slots)) {
      std::fill(owners->begin() + range.first, owners->begin() + range.last + 1, transit.shown);
    }
  }
}

}  // namespace skein::bus
