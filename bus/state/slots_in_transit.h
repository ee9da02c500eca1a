// Slots whose owner's record has released them before the record that claims them has arrived. Clients are still shown
// an owner, which redirects them, and the cluster stays up. No claim is ranked by this.
#ifndef SKEIN_BUS_STATE_SLOTS_IN_TRANSIT_H_
#define SKEIN_BUS_STATE_SLOTS_IN_TRANSIT_H_

#include <cstdint>
#include <map>
#include <vector>

#include "bus/state/ids.h"
#include "bus/state/node.h"
#include "bus/state/slots.h"
#include "bus/state/table.h"

namespace skein::bus {

class SlotsInTransit {
 public:
  // Before `record` replaces that of `known`. What it releases is in transit until `until_ms` at the latest.
  void OnRecord(const NodeTable& table, const Node& known, const Record& record, int64_t until_ms);
  void Add(const NodeId& node, const SlotSet& slots, int64_t until_ms);
  // Keeps only the slots in `unassigned` whose time has not passed.
  void Update(const NodeTable& table, const SlotSet& unassigned, int64_t now_ms);

  bool empty() const { return by_node_.empty(); }
  bool HasExpired(int64_t now_ms) const;
  // These are valid after Update. `owners` has a Node::index for each slot.
  uint32_t count() const;
  void FillOwners(std::vector<uint16_t>* owners) const;

 private:
  struct Transit {
    SlotSet slots;
    int64_t until_ms = 0;
    uint16_t shown = kNobody;  // Node::index
  };

  std::map<NodeId, Transit> by_node_;  // the member that clients are sent to; no slot is in two
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_SLOTS_IN_TRANSIT_H_
