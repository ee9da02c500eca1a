// Plain state that the components of the engine share.
#ifndef SKEIN_BUS_STATE_SHARED_STATE_H_
#define SKEIN_BUS_STATE_SHARED_STATE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "bus/state/dirty.h"
#include "bus/state/ids.h"
#include "bus/state/node.h"
#include "bus/state/slots.h"
#include "bus/state/slots_in_transit.h"
#include "bus/state/void_claims.h"

namespace skein::bus {

// The owner of each slot in this node's view. SlotOwnership computes it.
struct SlotMap {
  // An owner that an operator has assigned. It applies until the records show it, or until it expires.
  struct Override {
    NodeId target;  // empty: nobody
    uint64_t epoch;
    int64_t until_ms;
    int64_t since_ms;
    // These are set if this node has imported the slot before it learned that the source had claimed it. Claims up to
    // the source's epoch precede the import, and so may all claims while that epoch is unknown.
    NodeId source = {};
    std::optional<uint64_t> source_epoch = {};
  };

  SlotSet Of(const Node& node) const { return WithOwner(node.index); }
  SlotSet Unassigned() const { return unassigned == 0 ? SlotSet() : WithOwner(kNobody); }
  SlotSet WithOwner(uint16_t index) const {
    SlotSet slots;
    for (uint32_t s = 0, end; s < kSlots; s = end) {
      end = RunEnd(owner.data(), s);
      if (owner[s] == index) SetRange(&slots, s, end - 1);
    }
    return slots;
  }

  std::vector<uint16_t> owner = std::vector<uint16_t>(kSlots, kNobody);  // Node::index, or kNobody
  uint32_t unassigned = kSlots;
  std::map<uint16_t, Override> overrides;
  SlotsInTransit in_transit;  // a subset of the unassigned slots
  Intrusion intrusion;
  uint64_t rebuilds = 0;  // rises whenever an owner may have changed, or may have taken this node's epoch
};

// What the data plane last reported (DataPlaneEvent).
struct DataState {
  std::vector<uint64_t> positions;
  int64_t age_ms = -1;            // negative: the data is not complete
  int64_t age_at_ms = 0;          // when the age was reported
  int64_t stalled_since_ms = -1;  // negative while the data plane makes progress
  bool only_disk_stalls = false;  // see DiskReport::only_stall
  bool unserved_keys = false;
};

// How many of the other members' records are on disk.
struct DiskState {
  explicit DiskState(Dirty* dirty) : error(dirty) {}

  uint64_t ownership = 0;                       // grows with each new record
  uint64_t durable_ownership = 0;               // the value of `ownership` in the last completed write
  std::optional<uint64_t> writing_ownership;    // of the newest write that is under way
  int64_t retry_ms = 0;                         // when a failed write is repeated; 0: none has failed
  Tracked<std::string, Dirty::kPublish> error;  // why the last write has failed or hangs, or empty
};

struct ClusterStatus {
  bool ok = false;         // cluster_state
  bool must_sync = false;  // after a restart or a time in the minority: agree with a majority before serving
  int64_t must_sync_since_ms = 0;
  std::vector<uint16_t> suspects;  // Node::index of the suspected and failed members, when `ok` was computed
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_SHARED_STATE_H_
