// A claim to a slot is void while a primary of the same replica group that was elected later claims the slot too.
// A replaced primary therefore cannot regain its slots by raising its epoch (bus/ELECTIONS.md).
//
// The primary of a governed group also ignores the claims of other groups to slots that it has not given away, unless
// such a group was assigned its slots earlier (bus/quorum/README.md, rule 11).
#ifndef SKEIN_BUS_STATE_VOID_CLAIMS_H_
#define SKEIN_BUS_STATE_VOID_CLAIMS_H_

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "bus/state/slots.h"
#include "bus/state/table.h"

namespace skein::bus {

// Whether `later` is in the replica group of `earlier` and was elected after it.
bool Succeeds(const Record& later, const Record& earlier);

// The void claims of other groups to this node's slots.
struct Intrusion {
  SlotSet slots;
  uint64_t winning_epoch = 0;  // the lowest that outranks them
};

class VoidClaims {
 public:
  // `own` is the record that this node is about to have, and replaces the one in `table`.
  VoidClaims(const NodeTable& table, const Record& own);

  // The void claims of `node` that would win by epoch alone; null if there are none.
  const SlotSet* Of(const Node& node) const;
  const Intrusion& intrusion() const { return intrusion_; }

 private:
  void VoidIntruders(const NodeTable& table, const Record& own);

  Intrusion intrusion_;
  absl::flat_hash_map<uint16_t, SlotSet> slots_;  // by Node::index
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_VOID_CLAIMS_H_
