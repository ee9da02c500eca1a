// Assigns nodes to primaries as replicas.
#ifndef SKEIN_BUS_DOMAINS_REPLICAS_H_
#define SKEIN_BUS_DOMAINS_REPLICAS_H_

#include <cstddef>
#include <span>
#include <vector>

#include "bus/api/location.h"

namespace skein::bus {

inline constexpr size_t kNoGroup = static_cast<size_t>(-1);

struct ReplicaGroup {
  std::vector<Location> copies;  // the primary, and the replicas that are not among the applicants
  size_t replicas = 0;           // how many it should have
};

struct Applicant {
  Location location;
  size_t group = kNoGroup;  // that it has joined already
};

// The group of each applicant, or kNoGroup if none needs it. In order of importance:
//  1. groups with fewer replicas are served first;
//  2. no group has all its copies in one zone, nor then on one host;
//  3. few copies of a group share a zone, and then a host.
// Applicants that have joined a group stay there. As long as they have done so by this plan, it does not change, so
// nodes can act on it concurrently.
std::vector<size_t> ChooseGroups(std::span<const Applicant> applicants, std::span<const ReplicaGroup> groups);

}  // namespace skein::bus

#endif  // SKEIN_BUS_DOMAINS_REPLICAS_H_
