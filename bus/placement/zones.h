// In which availability zones a cluster's primaries and replicas stand. Pure functions of what everybody sees, so that
// all who see the same choose the same. Nodes that name no zone count as one zone; where there is only one, whoever
// comes first is taken first.
//
// What matters, in this order: no replica in the zone of its primary where that can be avoided; as many primaries in
// each zone; the replicas of one primary in different zones.
#ifndef SKEIN_BUS_PLACEMENT_ZONES_H_
#define SKEIN_BUS_PLACEMENT_ZONES_H_

#include <cstddef>
#include <string_view>
#include <vector>

namespace skein::bus {

using Zones = std::vector<std::string_view>;  // of nodes, in the order of their ids

// `wanted` of the nodes, as evenly from each zone as can be, the first of all among them. Ascending places in `nodes`.
std::vector<size_t> ChooseMembers(const Zones& nodes, size_t wanted);

// Which of the nodes shall be the `primaries`, when the others become their replicas, as many of each. Ascending.
std::vector<size_t> ChoosePrimaries(const Zones& nodes, size_t primaries);

// A primary, and the replicas that it has.
struct ReplicaGroup {
  std::string_view zone;
  Zones replicas;
};
inline constexpr size_t kNoGroup = static_cast<size_t>(-1);
// For each of the nodes the group that it joins, until each has `wanted` replicas, those with the fewest first;
// kNoGroup: none needs it. When some have done so, the others are told the same as before, or nearly.
std::vector<size_t> ChooseGroups(const Zones& nodes, const std::vector<ReplicaGroup>& groups, size_t wanted);

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_ZONES_H_
