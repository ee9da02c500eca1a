#include "bus/state/migrating_slots.h"

#include <algorithm>
#include <utility>

#include "bus/state/limits.h"
#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

using MigrationEntries = google::protobuf::RepeatedPtrField<proto::NodeRecord>;

// `entries` is a field of `record`.
void WriteEntries(const PeersBySlot& peers, const proto::NodeRecord& record, MigrationEntries* entries) {
  std::map<NodeId, SlotSet> by_peer;
  for (const auto& [slot, peer] : peers) by_peer[peer].set(slot);
  for (const auto& [peer, slots] : by_peer) {
    // The other half is left for the fields that are written afterwards.
    if (record.ByteSizeLong() > kMaxRecordBytes / 2) break;
    proto::NodeRecord* const entry = entries->Add();
    entry->set_id(peer.Bytes());
    WriteSlots(slots, entry);
  }
}

bool ReadEntries(const MigrationEntries& entries, std::vector<MigratingSlots>* list) {
  SlotSet seen;
  for (const proto::NodeRecord& entry : entries) {
    const auto peer = NodeId::FromBytes(entry.id());
    std::vector<SlotRange> ranges;
    if (!peer || !ReadSlots(entry, &ranges)) return false;
    const SlotSet slots = ToSet(ranges);
    if ((seen & slots).any()) return false;
    seen |= slots;
    list->push_back({*peer, std::move(ranges)});
  }
  return true;
}

}  // namespace

void WriteMigrations(const PeersBySlot& migrating, const PeersBySlot& importing, proto::NodeRecord* record) {
  record->clear_migrating();
  record->clear_importing();
  WriteEntries(migrating, *record, record->mutable_migrating());
  WriteEntries(importing, *record, record->mutable_importing());
  StampMigrations(record);
}

void StampMigrations(proto::NodeRecord* record) {
  record->set_migrating_version(record->migrating().empty() ? 0 : record->version());
  record->set_importing_version(record->importing().empty() ? 0 : record->version());
}

bool ReadMigrations(const proto::NodeRecord& record, std::vector<MigratingSlots>* migrating,
                    std::vector<MigratingSlots>* importing) {
  return (record.migrating_version() != record.version() || ReadEntries(record.migrating(), migrating)) &&
         (record.importing_version() != record.version() || ReadEntries(record.importing(), importing));
}

PeersBySlot PeersOf(const std::vector<MigratingSlots>& list, const SlotSet& slots) {
  PeersBySlot peers;
  for (const auto& [peer, ranges] : list) {
    for (const SlotRange range : ranges) {
      for (uint16_t slot = range.first; slot <= range.last; ++slot) {
        if (slots[slot]) peers[slot] = peer;
      }
    }
  }
  return peers;
}

std::vector<SlotMove> ToSlotMoves(const std::vector<MigratingSlots>& migrating) {
  std::vector<SlotMove> moves;
  for (const auto& [peer, ranges] : migrating) {
    for (const SlotRange range : ranges) {
      for (uint32_t slot = range.first; slot <= range.last; ++slot)
        moves.push_back({static_cast<uint16_t>(slot), peer.Hex()});
    }
  }
  std::ranges::sort(moves, {}, &SlotMove::slot);
  return moves;
}

}  // namespace skein::bus
