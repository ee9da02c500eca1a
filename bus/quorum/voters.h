// Chooses the voters of a replica group. The choice depends only on the cluster's nodes, so that all groups arrive at
// the same voters: independent sets would fail independently, and one stopped group takes the cluster down.
#ifndef SKEIN_BUS_QUORUM_VOTERS_H_
#define SKEIN_BUS_QUORUM_VOTERS_H_

#include <cstddef>
#include <vector>

#include "bus/api/location.h"
#include "bus/state/configuration.h"
#include "bus/state/ids.h"

namespace skein::bus::quorum {

// A node that stays in the cluster and can vote.
struct EligibleNode {
  NodeId id;
  Location location = {};
  bool connected = false;  // required to become a voter
  bool suspected = false;  // a suspected voter is replaced, unless the spread needs it
  bool owner = false;      // of slots
  bool witness = false;    // it exists only to vote
};

// An odd number of voters, at most kMaxVoters; sorted. They are spread over the zones and then the hosts, and there are
// fewer than possible if that keeps a zone or host from having a majority, or lets three or more owners have it.
// Suspected voters stay as far as the spread requires, and three voters stay while there are three nodes. A single
// voter is the primary, if `nodes` has it.
std::vector<NodeId> ChooseVoters(const Configuration& configuration, std::vector<EligibleNode> nodes);

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_VOTERS_H_
