#include "bus/placement/zones.h"

#include <algorithm>
#include <cstdint>
#include <tuple>

#include "absl/container/flat_hash_map.h"

namespace skein::bus {
namespace {

// Zones by number, in the order in which they are met.
class Numbers {
 public:
  size_t Of(std::string_view zone) { return numbers_.try_emplace(zone, numbers_.size()).first->second; }
  size_t size() const { return numbers_.size(); }

 private:
  absl::flat_hash_map<std::string_view, size_t> numbers_;
};

std::vector<std::vector<size_t>> ByZone(const Zones& nodes) {
  Numbers numbers;
  std::vector<std::vector<size_t>> in;
  for (size_t i = 0; i < nodes.size(); ++i) {
    const size_t zone = numbers.Of(nodes[i]);
    in.resize(numbers.size());
    in[zone].push_back(i);
  }
  return in;
}

// Takes `wanted` nodes, one at a time from the zone that costs least: `cost(zone, taken)` of the next one there; of
// equal ones the one that comes first.
template <typename Cost>
std::vector<size_t> Take(const std::vector<std::vector<size_t>>& in, size_t wanted, Cost cost) {
  std::vector<size_t> chosen, taken(in.size(), 0);
  while (chosen.size() < wanted) {
    size_t best = in.size();
    for (size_t zone = 0; zone < in.size(); ++zone) {
      if (taken[zone] == in[zone].size()) continue;
      const auto rank = [&](size_t z) { return std::tuple(cost(z, taken[z]), taken[z], in[z][taken[z]]); };
      if (best == in.size() || rank(zone) < rank(best)) best = zone;
    }
    if (best == in.size()) break;
    chosen.push_back(in[best][taken[best]++]);
  }
  std::sort(chosen.begin(), chosen.end());
  return chosen;
}

// A place for a replica.
struct Place {
  size_t group;
  size_t zone;  // of the primary
};

// Nodes that look for a place, and places, by zone. If there are as many of both, so many nodes must share the zone of
// their primary as those of one zone and the places there exceed that number: see Excess.
struct Balance {
  std::vector<int64_t> both;  // nodes and places of each zone
  int64_t pairs = 0;

  int64_t Excess(size_t node_zone, size_t place_zone, const std::vector<size_t>& full) const {
    int64_t most = 0;
    for (size_t zone : full) {
      most = std::max(most, both[zone] - (zone == node_zone) - (zone == place_zone) - (pairs - 1));
    }
    return most;
  }
  // Only in these can there be an excess once a pair is gone: two at most.
  std::vector<size_t> Full() const {
    std::vector<size_t> full;
    for (size_t zone = 0; zone < both.size(); ++zone) {
      if (both[zone] >= pairs) full.push_back(zone);
    }
    return full;
  }
};

// Keeps the first `keep` of `all` that bring the fewest nodes and places together in one zone; those before `sure`
// stay.
template <typename T, typename ZoneOf>
void Thin(std::vector<T>* all, size_t sure, size_t keep, std::vector<int64_t>* both, ZoneOf zone_of) {
  std::vector<T> kept(all->begin(), all->begin() + static_cast<ptrdiff_t>(sure));
  std::vector<T> rest(all->begin() + static_cast<ptrdiff_t>(sure), all->end());
  for (const T& one : kept) ++(*both)[zone_of(one)];
  std::vector<std::vector<size_t>> in(both->size());
  for (size_t i = 0; i < rest.size(); ++i) in[zone_of(rest[i])].push_back(i);
  const std::vector<int64_t> before = *both;
  for (size_t i :
       Take(in, keep - sure, [&](size_t zone, size_t taken) { return before[zone] + static_cast<int64_t>(taken); })) {
    kept.push_back(rest[i]);
    ++(*both)[zone_of(rest[i])];
  }
  *all = std::move(kept);
}

}  // namespace

std::vector<size_t> ChooseMembers(const Zones& nodes, size_t wanted) {
  return Take(ByZone(nodes), wanted, [](size_t, size_t) { return 0; });
}

std::vector<size_t> ChoosePrimaries(const Zones& nodes, size_t primaries) {
  const std::vector<std::vector<size_t>> in = ByZone(nodes);
  const auto all = static_cast<int64_t>(nodes.size()), replicas = all - static_cast<int64_t>(primaries);
  const int64_t each = replicas / static_cast<int64_t>(std::max<size_t>(primaries, 1));
  // Of a zone with so many primaries: how many replicas there have no primary elsewhere.
  const auto stuck = [&](size_t zone, int64_t there) {
    return each == 0 ? 0 : std::max<int64_t>(0, static_cast<int64_t>(in[zone].size()) + (each - 1) * there - replicas);
  };
  return Take(in, primaries, [&](size_t zone, size_t taken) {
    const auto there = static_cast<int64_t>(taken);
    return stuck(zone, there + 1) - stuck(zone, there);
  });
}

std::vector<size_t> ChooseGroups(const Zones& nodes, const std::vector<ReplicaGroup>& groups, size_t wanted) {
  std::vector<size_t> chosen(nodes.size(), kNoGroup);
  Numbers numbers;
  std::vector<size_t> zone_of, seekers;
  for (std::string_view zone : nodes) zone_of.push_back(numbers.Of(zone));
  std::vector<Place> places;  // those of primaries with fewer replicas first
  size_t sure = 0;            // places of those levels that are filled whole
  for (size_t level = 0; level < wanted && places.size() < nodes.size(); ++level) {
    sure = places.size();
    for (size_t group = 0; group < groups.size(); ++group) {
      if (groups[group].replicas.size() <= level) places.push_back({group, numbers.Of(groups[group].zone)});
    }
  }
  for (size_t i = 0; i < nodes.size(); ++i) seekers.push_back(i);

  Balance balance{std::vector<int64_t>(numbers.size(), 0), 0};
  const size_t pairs = std::min(places.size(), seekers.size());
  const auto place_zone = [](const Place& place) { return place.zone; };
  const auto seeker_zone = [&](size_t node) { return zone_of[node]; };
  if (places.size() > pairs) {
    Thin(&seekers, pairs, pairs, &balance.both, seeker_zone);
    Thin(&places, sure, pairs, &balance.both, place_zone);
  } else {
    Thin(&places, pairs, pairs, &balance.both, place_zone);
    Thin(&seekers, 0, pairs, &balance.both, seeker_zone);
  }
  balance.pairs = static_cast<int64_t>(pairs);

  std::vector<Zones> there;
  there.reserve(groups.size());
  for (const ReplicaGroup& group : groups) there.push_back(group.replicas);
  for (size_t node : seekers) {
    const size_t zone = zone_of[node];
    const std::vector<size_t> full = balance.Full();
    const auto rank = [&](const Place& place) {
      const Zones& others = there[place.group];
      return std::pair((zone == place.zone ? 1 : 0) + balance.Excess(zone, place.zone, full),
                       std::count(others.begin(), others.end(), nodes[node]));
    };
    auto best = places.begin();
    auto least = rank(*best);
    for (auto place = best + 1; place != places.end() && least > std::pair(int64_t{0}, ptrdiff_t{0}); ++place) {
      if (const auto its = rank(*place); its < least) {
        best = place;
        least = its;
      }
    }
    chosen[node] = best->group;
    there[best->group].push_back(nodes[node]);
    --balance.both[zone];
    --balance.both[best->zone];
    --balance.pairs;
    places.erase(best);
  }
  return chosen;
}

}  // namespace skein::bus
