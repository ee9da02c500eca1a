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

uint64_t EpochOfGain(const Topology& before, const Topology& after, std::span<const SlotRange> gained) {
  uint64_t epoch = 0;
  for (const SlotRange& range : gained) {
    for (uint32_t slot = range.first; slot <= range.last; ++slot) {
      const NodeIndex from = before.owner[slot], to = after.owner[slot];
      if (from != kNobody) epoch = std::max(epoch, before.nodes[from].config_epoch + 1);
      if (to != kNobody) epoch = std::max(epoch, after.nodes[to].config_epoch);
    }
  }
  return epoch;
}

std::vector<SlotRange> SlotGains::Match(std::span<const SlotRange> gained, Source source, uint64_t epoch) {
  std::vector<SlotRange> unknown;
  for (const SlotRange& range : gained) {
    for (uint32_t i = range.first; i <= range.last; ++i) {
      const auto slot = static_cast<uint16_t>(i);
      const auto found = unmatched_.find(slot);
      if (found != unmatched_.end() && found->second.source != source && epoch <= found->second.epoch) {
        // Moves without a new epoch, as by CLUSTER DELSLOTS and ADDSLOTS, are matched one to one.
        if (epoch == found->second.epoch) unmatched_.erase(found);
        continue;
      }
      unmatched_[slot] = {source, epoch};
      AppendSlot(slot, &unknown);
    }
  }
  if (unmatched_.empty()) unmatched_.rehash(0);
  return unknown;
}

}  // namespace skein::bus
