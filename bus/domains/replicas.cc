// Deals the nodes to the groups, and then exchanges pairs of them while that helps. Pairs are enough for rule 2: if a
// group is confined to one domain although it need not be, another group has a node to spare outside that domain.
#include "bus/domains/replicas.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <numeric>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "bus/domains/primaries.h"

namespace skein::bus {
namespace {

class Assignment {
 public:
  Assignment(std::span<const Location> nodes, std::span<const ReplicaGroup> groups);

  // Whether it has exchanged any nodes.
  bool Improve();
  std::vector<size_t> GroupsOfNodes() const;

 private:
  static constexpr size_t kVacant = SIZE_MAX;
  // The numbers of a zone and a host, which are faster to compare than their names.
  using Domains = std::array<size_t, 2>;
  // Whether a group is confined to a zone, and to a host; then how many of its copies share each with a node.
  using Cost = std::array<int, 4>;

  // A place in a group or, with kNoGroup, among the nodes that no group needs.
  struct Seat {
    size_t group;
    bool required;  // false: there are too few nodes for all such seats
    size_t node = kVacant;
  };
  struct Group {
    std::vector<Domains> copies;
    std::vector<size_t> seats;
  };

  Domains Number(const Location& location);
  void AddSeats(std::span<const ReplicaGroup> groups);
  Cost CostOf(size_t seat, size_t node) const;
  bool ExchangeHelps(size_t a, size_t b) const;

  absl::flat_hash_map<std::string_view, size_t> numbers_;
  std::vector<Domains> nodes_;
  std::vector<Group> groups_;
  std::vector<Seat> seats_;
};

Assignment::Assignment(std::span<const Location> nodes, std::span<const ReplicaGroup> groups) : groups_(groups.size()) {
  for (const Location& node : nodes) nodes_.push_back(Number(node));
  std::vector<Location> present;
  for (size_t i = 0; i < groups.size(); ++i) {
    for (const Location& copy : groups[i].copies) groups_[i].copies.push_back(Number(copy));
    present.insert(present.end(), groups[i].copies.begin(), groups[i].copies.end());
  }
  AddSeats(groups);
  std::vector<size_t> order(nodes.size());
  std::iota(order.begin(), order.end(), 0);
  // The replicas of a small cluster vote, so nodes in domains that it does not use yet come first.
  if (nodes.size() > seats_.size()) order = ChooseSpread(nodes, nodes.size(), present);
  seats_.resize(std::max(seats_.size(), nodes.size()), {kNoGroup, true});
  for (size_t i = 0; i < order.size(); ++i) seats_[i].node = order[i];
}

Assignment::Domains Assignment::Number(const Location& location) {
  const auto number = [this](std::string_view name) {
    return numbers_.try_emplace(name, numbers_.size()).first->second;
  };
  return {number(location.zone), number(location.host)};
}

// Every first replica, then every second one, and so on while there are nodes.
void Assignment::AddSeats(std::span<const ReplicaGroup> groups) {
  size_t most = 0;
  for (const ReplicaGroup& group : groups) most = std::max(most, group.replicas);
  for (size_t nth = 1; nth <= most && seats_.size() < nodes_.size(); ++nth) {
    const size_t first = seats_.size();
    for (size_t i = 0; i < groups.size(); ++i) {
      if (nth < groups[i].copies.size() || nth > groups[i].replicas) continue;
      groups_[i].seats.push_back(seats_.size());
      seats_.push_back({i, false});
    }
    for (size_t i = first; i < seats_.size(); ++i) seats_[i].required = seats_.size() <= nodes_.size();
  }
}

// The part of its group's cost that depends on which node has this seat.
Assignment::Cost Assignment::CostOf(size_t seat, size_t node) const {
  if (seats_[seat].group == kNoGroup) return {};
  const Group& group = groups_[seats_[seat].group];
  const Domains& own = node == kVacant ? group.copies.front() : nodes_[node];
  int others = 0, in_zone = 0, on_host = 0;
  const auto count = [&](const Domains& other) {
    ++others;
    in_zone += other[0] == own[0] ? 1 : 0;
    on_host += other[1] == own[1] ? 1 : 0;
  };
  for (const Domains& copy : group.copies) count(copy);
  for (const size_t other : group.seats) {
    if (other != seat && seats_[other].node != kVacant) count(nodes_[seats_[other].node]);
  }
  return {in_zone == others, on_host == others, node == kVacant ? 0 : in_zone, node == kVacant ? 0 : on_host};
}

bool Assignment::ExchangeHelps(size_t a, size_t b) const {
  const size_t x = seats_[a].node, y = seats_[b].node;
  if (seats_[a].group == seats_[b].group) return false;
  if (x == kVacant || y == kVacant ? seats_[a].required || seats_[b].required : nodes_[x] == nodes_[y]) return false;
  const auto sum = [](Cost one, const Cost& other) {
    for (size_t i = 0; i < one.size(); ++i) one[i] += other[i];
    return one;
  };
  return sum(CostOf(a, y), CostOf(b, x)) < sum(CostOf(a, x), CostOf(b, y));
}

bool Assignment::Improve() {
  bool improved = false;
  for (size_t a = 0; a < seats_.size(); ++a) {
    bool perfect = CostOf(a, seats_[a].node) == Cost{};
    for (size_t b = 0; b < seats_.size() && !perfect; ++b) {
      if (!ExchangeHelps(a, b)) continue;
      std::swap(seats_[a].node, seats_[b].node);
      perfect = CostOf(a, seats_[a].node) == Cost{};
      improved = true;
    }
  }
  return improved;
}

std::vector<size_t> Assignment::GroupsOfNodes() const {
  std::vector<size_t> groups(nodes_.size(), kNoGroup);
  for (const Seat& seat : seats_) {
    if (seat.node != kVacant) groups[seat.node] = seat.group;
  }
  return groups;
}

std::vector<size_t> Assign(std::span<const Location> nodes, std::span<const ReplicaGroup> groups) {
  constexpr int kMostPasses = 32;  // a few are enough in practice
  Assignment assignment(nodes, groups);
  for (int pass = 0; pass < kMostPasses && assignment.Improve();) ++pass;
  return assignment.GroupsOfNodes();
}

}  // namespace

std::vector<size_t> ChooseGroups(std::span<const Applicant> applicants, std::span<const ReplicaGroup> groups) {
  std::vector<ReplicaGroup> now(groups.begin(), groups.end());
  std::vector<Location> all, waiting;
  std::vector<size_t> chosen;
  for (const Applicant& applicant : applicants) {
    all.push_back(applicant.location);
    (applicant.group == kNoGroup ? waiting : now[applicant.group].copies).push_back(applicant.location);
    chosen.push_back(applicant.group);
  }
  if (std::ranges::all_of(now, [](const ReplicaGroup& group) { return group.copies.size() > group.replicas; })) {
    return chosen;
  }
  std::vector<size_t> plan = Assign(all, groups);
  if (std::ranges::equal(chosen, plan,
                         [](size_t joined, size_t planned) { return joined == kNoGroup || joined == planned; })) {
    return plan;
  }
  plan = Assign(waiting, now);
  size_t next = 0;
  for (size_t& group : chosen) {
    if (group == kNoGroup) group = plan[next++];
  }
  return chosen;
}

}  // namespace skein::bus
