// A transfer of slots between two replica groups, as a record states it (bus/TRANSFERS.md).
#ifndef SKEIN_BUS_STATE_TRANSFER_H_
#define SKEIN_BUS_STATE_TRANSFER_H_

#include <cstdint>
#include <vector>

#include "bus/api/topology.h"
#include "bus/state/ids.h"
#include "bus/state/slots.h"

namespace skein::bus {

struct Transfer {
  NodeId id;
  TransferStage stage;
  NodeId peer_group;
  std::vector<SlotRange> slots;
  uint64_t epoch = 0;  // kGiven: the epoch by which the claim to these slots is ranked

  bool incoming() const { return stage <= TransferStage::kTaken; }
  bool awaits_verdict() const { return stage <= TransferStage::kInDoubt; }
  bool operator==(const Transfer&) const = default;
};
using Transfers = std::vector<Transfer>;

// Null: there is none.
const Transfer* FindTransfer(const Transfers& transfers, const NodeId& id);
SlotSet SlotsIn(const Transfers& transfers);
SlotSet IncomingSlots(const Transfers& transfers);
bool AnyGiven(const Transfers& transfers, const std::vector<SlotRange>& slots);
// The transfers after a failover or restart. Their jobs have ended, so kExpected becomes kInDoubt.
Transfers Inherited(Transfers transfers);

// False: malformed, or too many.
bool ReadTransfers(const proto::NodeRecord& record, Transfers* transfers);
void WriteTransfers(const Transfers& transfers, proto::NodeRecord* record);
bool FitInRecord(const Transfers& transfers);

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_TRANSFER_H_
