// Chooses nodes that are spread over the zones and hosts.
#ifndef SKEIN_BUS_DOMAINS_PRIMARIES_H_
#define SKEIN_BUS_DOMAINS_PRIMARIES_H_

#include <cstddef>
#include <span>
#include <vector>

#include "bus/api/location.h"

namespace skein::bus {

// The indexes of `count` of `nodes`, best first, to be added to `present`. No zone or host gets half of the total if
// that can be avoided, and otherwise they get equal shares. Of equal nodes, the earlier one is chosen.
std::vector<size_t> ChooseSpread(std::span<const Location> nodes, size_t count, std::span<const Location> present = {});

}  // namespace skein::bus

#endif  // SKEIN_BUS_DOMAINS_PRIMARIES_H_
