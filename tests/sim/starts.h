// Many new nodes that start at about the same time and know each other by a name (cluster-seeds) only.
#ifndef SKEIN_TESTS_SIM_STARTS_H_
#define SKEIN_TESTS_SIM_STARTS_H_

#include <cstdint>
#include <string>

#include "tests/sim/scenario.h"

namespace skein::sim {

// Seeds from here on are starts.
inline constexpr uint64_t kStarts = 2000000000;

// None, one or two of the nodes begin with all slots (cluster-bootstrap); the others are to become members of one
// cluster, and two clusters are to stay two.
Outcome RunStart(uint64_t seed);

// Why the nodes do not form this many healthy clusters with all slots, or "". 0 means one cluster without slots.
std::string NotClusters(const World& world, int clusters);

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_STARTS_H_
