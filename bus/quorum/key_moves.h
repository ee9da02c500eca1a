// The stages of a key-by-key migration in the configurations of its two groups (node/migration/KEY_BY_KEY.md).
//
//   source:  kOffered -> kMigrating -> kGiven -> (the slot is gone)
//                                   -> kRecalling -> kAborted
//   target:  kImporting -> (the slot is owned)
//                       -> kInDoubt -> kLeftOver
//
// From kGiven, kAborted and kInDoubt on, the rules are those of an atomic migration (slot_changes.h).
#ifndef SKEIN_BUS_QUORUM_KEY_MOVES_H_
#define SKEIN_BUS_QUORUM_KEY_MOVES_H_

#include <cstdint>

#include "bus/api/topology.h"
#include "bus/quorum/acceptor.h"
#include "bus/state/configuration.h"

namespace skein::bus::quorum {

// The entry by which the group migrates or imports `slot` key by key, or null.
const Transfer* FindKeyMove(const Configuration& configuration, uint16_t slot);
// The other group's entry for the same migration, or null. It lives as long as that configuration is the newest.
const Transfer* FindCounterpart(const Acceptor& groups, const Transfer& transfer);

// A new entry in kOffered or kImporting.
Transfer OpenKeyMove(const NodeId& id, Transfer::Stage stage, uint16_t slot, const NodeId& peer_group);
// Moves an offer to kMigrating if the target imports the slot. `own` is the source's configuration.
void PairKeyMove(const Acceptor& groups, const Configuration& own, Transfer* offer);
// Advances an entry that is before kGiven or kInDoubt as far as the other group's configuration allows. `next` has the
// slots that are being proposed. Returns false if the entry is to be dropped.
bool AdvanceKeyMove(const Acceptor& groups, const Configuration& next, Transfer* transfer);

// What the data plane must know about an entry of `own` for which Transfer::open() is true.
SlotMove ShowKeyMove(const Acceptor& groups, const Configuration& own, const Transfer& transfer);

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_KEY_MOVES_H_
