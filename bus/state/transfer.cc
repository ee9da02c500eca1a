#include "bus/state/transfer.h"

#include <algorithm>
#include <utility>

#include "bus/state/limits.h"
#include "proto/bus.pb.h"

namespace skein::bus {

const Transfer* FindTransfer(const Transfers& transfers, const NodeId& id) {
  const auto found = std::ranges::find(transfers, id, &Transfer::id);
  return found == transfers.end() ? nullptr : &*found;
}

SlotSet SlotsIn(const Transfers& transfers) {
  SlotSet slots;
  for (const Transfer& t : transfers) slots |= ToSet(t.slots);
  return slots;
}

SlotSet IncomingSlots(const Transfers& transfers) {
  SlotSet slots;
  for (const Transfer& t : transfers) {
    if (t.incoming()) slots |= ToSet(t.slots);
  }
  return slots;
}

bool AnyGiven(const Transfers& transfers, const std::vector<SlotRange>& slots) {
  return std::ranges::any_of(
      transfers, [&](const Transfer& t) { return t.stage == TransferStage::kGiven && Overlap(t.slots, slots); });
}

Transfers Inherited(Transfers transfers) {
  for (Transfer& t : transfers) {
    if (t.stage == TransferStage::kExpected) t.stage = TransferStage::kInDoubt;
  }
  return transfers;
}

bool ReadTransfers(const proto::NodeRecord& record, Transfers* transfers) {
  transfers->clear();
  if (record.transfers_size() > static_cast<int>(kMaxTransfers)) return false;
  for (const proto::Transfer& in : record.transfers()) {
    const auto id = NodeId::FromBytes(in.id()), group = NodeId::FromBytes(in.peer_group());
    std::vector<SlotRange> slots;
    if (!id || !group || !ReadSlots(in.slots(), &slots) || slots.empty()) return false;
    if (in.stage() < proto::Transfer::EXPECTED || in.stage() > proto::Transfer::LEFT_OVER)
      continue;  // a newer version's
    transfers->push_back({*id, static_cast<TransferStage>(in.stage()), *group, std::move(slots), in.epoch()});
  }
  return true;
}

void WriteTransfers(const Transfers& transfers, proto::NodeRecord* record) {
  record->clear_transfers();
  for (const Transfer& t : transfers) {
    proto::Transfer* const out = record->add_transfers();
    out->set_id(t.id.Bytes());
    out->set_stage(static_cast<proto::Transfer::Stage>(t.stage));
    out->set_peer_group(t.peer_group.Bytes());
    WriteSlots(ToSet(t.slots), out->mutable_slots());
    out->set_epoch(t.epoch);
  }
}

bool FitInRecord(const Transfers& transfers) {
  proto::NodeRecord record;
  WriteTransfers(transfers, &record);
  return transfers.size() <= kMaxTransfers && record.ByteSizeLong() <= kMaxTransferBytes;
}

}  // namespace skein::bus
