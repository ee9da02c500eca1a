// Chooses the voters of a replica group.
#ifndef SKEIN_BUS_QUORUM_VOTERS_H_
#define SKEIN_BUS_QUORUM_VOTERS_H_

#include <string_view>
#include <vector>

#include "bus/state/configuration.h"
#include "bus/state/ids.h"

namespace skein::bus::quorum {

// A node that stays in the cluster and can vote.
struct EligibleNode {
  NodeId id;
  std::string_view zone;
  bool connected = false;  // a node becomes a voter only while it is
  bool suspected = false;  // a voter is replaced once it is
};

// Five voters, or three or one if there are too few nodes; sorted. They are spread over the zones, and otherwise stay
// as in `configuration`. A single voter is the primary, if `nodes` has it.
std::vector<NodeId> ChooseVoters(const Configuration& configuration, std::vector<EligibleNode> nodes);

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_VOTERS_H_
