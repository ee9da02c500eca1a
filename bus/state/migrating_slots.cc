#include "bus/state/migrating_slots.h"

#include <algorithm>
#include <utility>

#include "bus/state/limits.h"
#include "proto/bus.pb.h"

namespace skein::bus {

void WriteMigrating(const std::map<uint16_t, NodeId>& targets, proto::NodeRecord* record) {
  std::map<NodeId, SlotSet> by_target;
  for (const auto& [slot, target] : targets) by_target[target].set(slot);
  record->clear_migrating();
  for (const auto& [target, slots] : by_target) {
    // The other half is left for what an earlier release adds after a rollback.
    if (record->ByteSizeLong() > kMaxRecordBytes / 2) break;
    proto::NodeRecord* const entry = record->add_migrating();
    entry->set_id(target.Bytes());
    WriteSlots(slots, entry);
  }
}

bool ReadMigrating(const proto::NodeRecord& record, std::vector<MigratingSlots>* migrating) {
  if (record.migrating_version() != record.version()) return true;
  SlotSet seen;
  for (const proto::NodeRecord& entry : record.migrating()) {
    const auto target = NodeId::FromBytes(entry.id());
    std::vector<SlotRange> ranges;
    if (!target || !ReadSlots(entry, &ranges)) return false;
    const SlotSet slots = ToSet(ranges);
    if ((seen & slots).any()) return false;
    seen |= slots;
    migrating->push_back({*target, std::move(ranges)});
  }
  return true;
}

std::vector<SlotMove> ToSlotMoves(const std::vector<MigratingSlots>& migrating) {
  std::vector<SlotMove> moves;
  for (const auto& [target, ranges] : migrating) {
    for (const SlotRange range : ranges) {
      for (uint32_t slot = range.first; slot <= range.last; ++slot)
        moves.push_back({static_cast<uint16_t>(slot), target.Hex()});
    }
  }
  std::ranges::sort(moves, {}, &SlotMove::slot);
  return moves;
}

}  // namespace skein::bus
