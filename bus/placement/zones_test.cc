// Which zones primaries and replicas get: the best there is, by trying all.
#include "bus/placement/zones.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <string>

#include "bus/state/ids.h"

namespace skein::bus {
namespace {

Zones Of(const std::string& letters) {
  static const std::string kAll = "abcdefgh";
  Zones zones;
  for (char letter : letters) zones.push_back(std::string_view(kAll).substr(static_cast<size_t>(letter - 'a'), 1));
  return zones;
}

// How many replicas must share the zone of their primary when these are the primaries.
int64_t MustShare(const Zones& nodes, const std::vector<size_t>& primaries) {
  const auto replicas = static_cast<int64_t>(nodes.size() - primaries.size());
  const int64_t each = replicas / static_cast<int64_t>(primaries.size());
  std::map<std::string_view, int64_t> both;  // replicas there, and places at primaries there
  for (std::string_view zone : nodes) ++both[zone];
  for (size_t primary : primaries) both[nodes[primary]] += each - 1;
  int64_t most = 0;
  for (const auto& [zone, count] : both) most = std::max(most, count - replicas);
  return most;
}

int64_t LeastShared(const Zones& nodes, size_t primaries) {
  int64_t least = INT64_MAX;
  for (uint32_t set = 0; set < 1u << nodes.size(); ++set) {
    if (static_cast<size_t>(__builtin_popcount(set)) != primaries) continue;
    std::vector<size_t> chosen;
    for (size_t i = 0; i < nodes.size(); ++i) {
      if ((set >> i & 1) != 0) chosen.push_back(i);
    }
    least = std::min(least, MustShare(nodes, chosen));
  }
  return least;
}

// Lets the replicas find their primaries one after the other, in any order, each by what it sees then.
std::vector<ReplicaGroup> Fill(Zones free, std::vector<ReplicaGroup> groups, size_t wanted, Random* random) {
  while (!free.empty()) {
    const auto next = static_cast<size_t>(random->Below(free.size()));
    const size_t group = ChooseGroups(free, groups, wanted)[next];
    EXPECT_NE(group, kNoGroup);
    if (group == kNoGroup) break;
    EXPECT_LT(groups[group].replicas.size(), wanted);
    groups[group].replicas.push_back(free[next]);
    free.erase(free.begin() + static_cast<ptrdiff_t>(next));
  }
  return groups;
}

int64_t Shared(const std::vector<ReplicaGroup>& groups) {
  int64_t shared = 0;
  for (const ReplicaGroup& group : groups) {
    shared += std::count(group.replicas.begin(), group.replicas.end(), group.zone);
  }
  return shared;
}

TEST(Zones, WithoutThemWhoComesFirstIsFirst) {
  const Zones nodes(6);
  EXPECT_EQ(ChooseMembers(Zones(8), 6), (std::vector<size_t>{0, 1, 2, 3, 4, 5}));
  EXPECT_EQ(ChoosePrimaries(nodes, 3), (std::vector<size_t>{0, 1, 2}));
  EXPECT_EQ(ChooseGroups(Zones(3), std::vector<ReplicaGroup>(3), 1), (std::vector<size_t>{0, 1, 2}));
  EXPECT_EQ(ChooseGroups(Zones(7), std::vector<ReplicaGroup>(3), 2), (std::vector<size_t>{0, 1, 2, 0, 1, 2, kNoGroup}));
}

TEST(Zones, PrimariesAreSpread) {
  EXPECT_EQ(ChoosePrimaries(Of("aabbcc"), 3), (std::vector<size_t>{0, 2, 4}));
  EXPECT_EQ(ChoosePrimaries(Of("aaaabc"), 3), (std::vector<size_t>{0, 4, 5}));
  EXPECT_EQ(ChooseMembers(Of("aaaaabbc"), 6), (std::vector<size_t>{0, 1, 2, 5, 6, 7}));
}

TEST(Zones, ANewNodeGoesWhereItIsNeededMostThenToAnotherZone) {
  const std::vector<ReplicaGroup> groups = {{"a", {}}, {"b", {}}, {"c", Of("a")}};
  EXPECT_EQ(ChooseGroups(Of("a"), groups, 1), (std::vector<size_t>{1}));
  EXPECT_EQ(ChooseGroups(Of("b"), groups, 2), (std::vector<size_t>{0}));
  const std::vector<ReplicaGroup> one = {{"a", {}}, {"b", Of("a")}};
  EXPECT_EQ(ChooseGroups(Of("a"), one, 2), (std::vector<size_t>{0})) << "better in the same zone than none";
  // Of those that wait the one from elsewhere is taken.
  EXPECT_EQ(ChooseGroups(Of("ab"), {{"a", {}}}, 1), (std::vector<size_t>{kNoGroup, 0}));
}

TEST(Zones, ReplicasOfOnePrimaryStandApart) {
  Random random(1);
  const std::vector<ReplicaGroup> groups = Fill(Of("aabbcc"), {{"a", {}}, {"b", {}}, {"c", {}}}, 2, &random);
  for (const ReplicaGroup& group : groups) EXPECT_NE(group.replicas[0], group.replicas[1]);
}

TEST(Zones, NobodySharesAZoneWithItsPrimaryUnlessItMust) {
  Random random(7);
  for (int round = 0; round < 3000; ++round) {
    const size_t primaries = 1 + random.Below(4), replicas = random.Below(4), count = primaries * (1 + replicas);
    if (count > 12) continue;
    const uint64_t zones = 1 + random.Below(5);
    std::string letters;
    for (size_t i = 0; i < count; ++i) letters += static_cast<char>('a' + random.Below(1 + random.Below(zones)));
    const Zones nodes = Of(letters);
    const std::vector<size_t> chosen = ChoosePrimaries(nodes, primaries);
    ASSERT_EQ(chosen.size(), primaries);
    const int64_t least = replicas == 0 ? 0 : LeastShared(nodes, primaries);
    std::vector<ReplicaGroup> groups;
    Zones free;
    for (size_t i = 0; i < count; ++i) {
      if (std::binary_search(chosen.begin(), chosen.end(), i)) {
        groups.push_back({nodes[i], {}});
      } else {
        free.push_back(nodes[i]);
      }
    }
    ASSERT_EQ(Shared(Fill(free, groups, replicas, &random)), least) << letters << " of " << primaries;
  }
}

}  // namespace
}  // namespace skein::bus
