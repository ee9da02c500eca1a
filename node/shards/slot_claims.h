// What a topology says about the slots of this primary, in the form of an ownership record. Pure.
#ifndef SKEIN_NODE_SHARDS_SLOT_CLAIMS_H_
#define SKEIN_NODE_SHARDS_SLOT_CLAIMS_H_

#include <map>
#include <string>

#include "bus/api/topology.h"
#include "bus/state/slots.h"
#include "storage/log/slot_mark.h"

namespace skein::node {

class SlotClaims {
 public:
  struct Change {
    storage::SlotMark mark;
    bus::SlotSet slots;   // the slots that the mark lists as changing
    bus::SlotSet logged;  // the subset of `slots` whose logs need the mark
  };

  // Without a topology, the node owns all slots.
  explicit SlotClaims(const bus::Topology* topology);

  // `before` is null if the node has just begun to serve. The result then repeats the handovers that are under way,
  // because the previous primary may not have logged them.
  Change Since(const SlotClaims* before) const;
  bool operator==(const SlotClaims&) const = default;

 private:
  using SlotsByLabel = std::map<std::string, bus::SlotSet>;

  bus::SlotSet owned_;  // excludes slots at TransferStage::kGiven, whose keys this node no longer changes
  bus::SlotSet open_;
  SlotsByLabel giving_, taking_;  // by the ID of the transfer
  SlotsByLabel migrating_;        // by the ID of the target's shard
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SLOT_CLAIMS_H_
