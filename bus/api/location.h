// The model of failure domains that all placement decisions and the doctor use: a zone, and within it a host.
#ifndef SKEIN_BUS_API_LOCATION_H_
#define SKEIN_BUS_API_LOCATION_H_

#include <compare>
#include <cstddef>
#include <span>
#include <string_view>
#include <tuple>

namespace skein::bus {

// Borrows the strings of a node's record or identity. Nodes without a zone count as one zone.
struct Location {
  std::string_view zone = {}, host = {};

  // From availability-zone, cluster-announce-machine and the node's address.
  static Location Of(std::string_view zone, std::string_view machine, std::string_view ip) {
    return {zone, machine.empty() ? ip : machine};
  }
  auto operator<=>(const Location&) const = default;
};

struct DomainLevel {
  const char* name;
  std::string_view Location::*domain;
};
inline constexpr DomainLevel kZoneLevel{"zone", &Location::zone}, kHostLevel{"host", &Location::host};

// Whether the loss of `votes` of `voters` leaves no majority.
inline bool BlocksMajority(size_t votes, size_t voters) { return 2 * votes >= voters; }

// How many other nodes are in the zone, and on the host, of a location. Less is better, and the zone counts first.
struct Neighbors {
  size_t zone = 0, host = 0;

  static Neighbors Of(const Location& location, std::span<const Location> others) {
    Neighbors neighbors;
    for (const Location& other : others) neighbors.Count(location, other);
    return neighbors;
  }
  void Count(const Location& location, const Location& other) {
    zone += location.zone == other.zone ? 1 : 0;
    host += location.host == other.host ? 1 : 0;
  }
  // The cost of placing one more of `voters` voters here. An even spread over the zones matters less than a host that
  // could block the majority.
  auto VoterCost(size_t voters) const {
    return std::tuple(BlocksMajority(zone + 1, voters), BlocksMajority(host + 1, voters), zone, host);
  }
  auto operator<=>(const Neighbors&) const = default;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_LOCATION_H_
