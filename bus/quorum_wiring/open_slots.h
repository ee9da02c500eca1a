// Shows a governed group's key-by-key migrations to the data plane, and carries those that began before the group was
// governed into its first configuration.
#ifndef SKEIN_BUS_QUORUM_WIRING_OPEN_SLOTS_H_
#define SKEIN_BUS_QUORUM_WIRING_OPEN_SLOTS_H_

#include <vector>

#include "bus/api/topology.h"
#include "bus/quorum/acceptor.h"
#include "bus/state/dirty.h"
#include "bus/state/own_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class OpenSlots {
 public:
  // The pointers must outlive this object.
  OpenSlots(const NodeTable* table, OwnState* own, const quorum::Acceptor* groups, Dirty* dirty)
      : table_(table), own_(own), groups_(groups), shown_(dirty) {}

  // Whether a first configuration can take over all of this primary's open slots now.
  bool MayAdopt() const;
  void Adopt(Random* random, quorum::Configuration* first) const;

  // Call in each step.
  void Tend();
  // Call after the topology has its slot map and transfers.
  void Publish(Topology* topology) const;

 private:
  struct Moves {
    std::vector<SlotMove> migrating, importing;  // in the order of their slots
    bool operator==(const Moves&) const = default;
  };

  // The configuration on disk, or null if none is in force.
  const quorum::Configuration* saved() const;
  Moves Compute() const;

  const NodeTable* table_;
  OwnState* own_;
  const quorum::Acceptor* groups_;
  Tracked<Moves, Dirty::kPublishNow> shown_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_OPEN_SLOTS_H_
