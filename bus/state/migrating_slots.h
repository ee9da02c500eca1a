// The slots that a primary migrates or imports key by key, as its record lists them for its replicas.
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
  NodeId peer;
  std::vector<SlotRange> slots;
};

using PeersBySlot = std::map<uint16_t, NodeId>;

// Omits the peers that would make the record too long.
void WriteMigrations(const PeersBySlot& migrating, const PeersBySlot& importing, proto::NodeRecord* record);
// Marks the lists as valid for the record's present version.
void StampMigrations(proto::NodeRecord* record);
// False: an entry is malformed, or a slot has two peers in one list.
bool ReadMigrations(const proto::NodeRecord& record, std::vector<MigratingSlots>* migrating,
                    std::vector<MigratingSlots>* importing);
// The part of `list` that is in `slots`.
PeersBySlot PeersOf(const std::vector<MigratingSlots>& list, const SlotSet& slots);
// In order of slots.
std::vector<SlotMove> ToSlotMoves(const std::vector<MigratingSlots>& migrating);

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_MIGRATING_SLOTS_H_
