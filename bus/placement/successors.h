// Which members have been replaced by a new node with their name, as a pod is when it loses its volume.
//
// A new node lists in its record the unreachable members that have its cluster-announce-human-nodename, or its
// cluster-announce-hostname and ports. A name that a running member also has identifies nobody, and a predecessor that
// turns out to be running is struck from the list.
#ifndef SKEIN_BUS_PLACEMENT_SUCCESSORS_H_
#define SKEIN_BUS_PLACEMENT_SUCCESSORS_H_

#include <cstdint>
#include <map>
#include <vector>

#include "bus/gossip/failure_detector.h"
#include "bus/ownership/promotion.h"
#include "bus/state/clock.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class Successors {
 public:
  // The pointers must outlive this object.
  Successors(const NodeTable* table, OwnState* own, const Promotion* promotion, FailureDetector* failures, Clock clock,
             Outbox* out)
      : table_(table), own_(own), promotion_(promotion), failures_(failures), clock_(clock), out_(out) {}

  // Call on every tick. A replaced member without slots is suspected at once, which frees its place.
  void Tend();
  // The member that has replaced `node`, a reachable one if there are several. Null if `node` is reachable.
  Node* Of(const Node& node) const;
  // The members that have a successor, by ID.
  std::vector<Node*> Replaced() const;

 private:
  void ListNamesakes(bool (*same_name)(const Record&, const Record&));
  void StrikeRunning();

  const NodeTable* table_;
  OwnState* own_;
  const Promotion* promotion_;
  FailureDetector* failures_;
  const Clock clock_;
  Outbox* out_;
  int64_t new_until_ms_ = 0;
  uint64_t digest_ = 0;                           // of the table, when `listed_` was made
  std::map<NodeId, std::vector<NodeId>> listed_;  // member -> the members that list it
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_SUCCESSORS_H_
