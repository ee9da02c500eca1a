#include "bus/pubsub/slot_gains.h"

#include <algorithm>
#include <string>

namespace skein::bus {
namespace {

void AppendSlot(uint16_t slot, std::vector<SlotRange>* ranges) {
  if (ranges->empty() || ranges->back().last + 1 != slot) ranges->push_back({slot, slot});
  ranges->back().last = slot;
}

// Those of the primary of this node's shard.
std::span<const SlotRange> SlotsOfOwnShard(const Topology& topology) {
  for (const TopologyNode& node : topology.nodes) {
    if (!node.slots.empty() && node.shard_id() == topology.me().shard_id()) return node.slots;
  }
  return {};
}

}  // namespace

std::vector<SlotRange> GainedSlots(const Topology& before, const Topology& after) {
  const std::string& shard = after.me().shard_id();
  if (after.unsharded || before.me().shard_id() != shard) return {};
  const std::span<const SlotRange> slots = SlotsOfOwnShard(after);
  if (std::ranges::equal(slots, SlotsOfOwnShard(before))) return {};
  std::vector<SlotRange> gained;
  for (const SlotRange& range : slots) {
    for (uint32_t slot = range.first; slot <= range.last; ++slot) {
      const NodeIndex owner = before.owner[slot];
      if (owner == kNobody || before.nodes[owner].shard_id() != shard) AppendSlot(static_cast<uint16_t>(slot), &gained);
    }
  }
  return gained;
}

std::vector<SlotRange> SlotGains::Match(std::span<const SlotRange> gained, Source source, int64_t now_ms) {
  absl::erase_if(unmatched_, [now_ms](const auto& one) { return now_ms - one.second.at_ms > kMatchWithinMs; });
  std::vector<SlotRange> unknown;
  for (const SlotRange& range : gained) {
    for (uint32_t i = range.first; i <= range.last; ++i) {
      const auto slot = static_cast<uint16_t>(i);
      if (const auto found = unmatched_.find(slot); found != unmatched_.end() && found->second.source != source) {
        unmatched_.erase(found);
        continue;
      }
      unmatched_[slot] = {source, now_ms};
      AppendSlot(slot, &unknown);
    }
  }
  if (unmatched_.empty()) unmatched_.rehash(0);
  return unknown;
}

}  // namespace skein::bus
