// The slots that a primary migrates key by key, as its record lists them, so that its replicas can redirect reads.
#ifndef SKEIN_BUS_STATE_MIGRATING_SLOTS_H_
#define SKEIN_BUS_STATE_MIGRATING_SLOTS_H_

#include <cstdint>
#include <map>
#include <vector>

#include "bus/api/topology.h"
#include "bus/state/ids.h"
#include "bus/state/slots.h"

namespace skein::bus {

struct MigratingSlots {
  NodeId target;
  std::vector<SlotRange> slots;
};

// Omits the targets that would make the record too long.
void WriteMigrating(const std::map<uint16_t, NodeId>& targets, proto::NodeRecord* record);
// False: an entry is malformed, or a slot has two targets.
bool ReadMigrating(const proto::NodeRecord& record, std::vector<MigratingSlots>* migrating);
// In order of slots.
std::vector<SlotMove> ToSlotMoves(const std::vector<MigratingSlots>& migrating);

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_MIGRATING_SLOTS_H_
