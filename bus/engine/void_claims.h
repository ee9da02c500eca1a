// A claim to a slot is void while a primary of the same replica group that was elected later claims the slot too.
// A replaced primary therefore cannot regain its slots by raising its epoch (bus/ELECTIONS.md).
#ifndef SKEIN_BUS_ENGINE_VOID_CLAIMS_H_
#define SKEIN_BUS_ENGINE_VOID_CLAIMS_H_

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "bus/engine/slots.h"
#include "bus/engine/table.h"

namespace skein::bus {

// Whether `later` is in the replica group of `earlier` and was elected after it. False if either runs a release that
// ranks claims by epoch alone: the two would then both give up their slots, or both keep them.
bool Succeeds(const Record& later, const Record& earlier);

class VoidClaims {
 public:
  // `own` is the record that this node is about to have, and replaces the one in `table`.
  VoidClaims(const NodeTable& table, const Record& own);

  // The void claims of `node` that its epoch alone would not lose; null if there are none.
  const SlotSet* Of(const Node& node) const;

 private:
  absl::flat_hash_map<uint16_t, SlotSet> slots_;  // by Node::index
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_VOID_CLAIMS_H_
