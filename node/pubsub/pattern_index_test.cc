#include "node/pubsub/pattern_index.h"

#include <algorithm>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

std::set<size_t> CandidatesOf(const PatternIndex<size_t>& index, const std::string& channel) {
  std::set<size_t> found;
  index.ForEachCandidate(channel, [&](size_t pattern) { EXPECT_TRUE(found.insert(pattern).second); });
  return found;
}

TEST(PatternIndex, LeavesOutPatternsWithAnotherPrefix) {
  PatternIndex<size_t> index;
  for (size_t i = 0; i < 5000; ++i) index.Add("__keyspace@0__:user:" + std::to_string(i) + ":*", i);
  index.Add("*", 5000);
  EXPECT_EQ(CandidatesOf(index, "__keyspace@0__:user:12:name"), (std::set<size_t>{12, 5000}));
  index.Remove("*", 5000);
  EXPECT_TRUE(CandidatesOf(index, "__keyspace@0__:other").empty());
}

TEST(PatternIndex, FindsEveryPatternThatMatches) {
  std::mt19937 random(3);
  const auto text = [&](std::string_view letters) {
    std::string made(random() % 4 == 0 ? 254 : 0, 'a');
    for (auto length = random() % 6; length > 0; --length) made += letters[random() % letters.size()];
    return made;
  };
  PatternIndex<size_t> index;
  std::vector<std::string> patterns;
  for (size_t i = 0; i < 400; ++i) index.Add(patterns.emplace_back(text("aabb*?[]\\")), i);
  for (size_t i = 0; i < patterns.size(); i += 2) index.Remove(patterns[i], i);
  for (int round = 0; round < 500; ++round) {
    const std::string channel = text("aabb*]\\");
    const std::set<size_t> found = CandidatesOf(index, channel);
    EXPECT_TRUE(std::ranges::all_of(found, [](size_t i) { return i % 2 == 1; }));
    for (size_t i = 1; i < patterns.size(); i += 2) {
      ASSERT_TRUE(found.contains(i) || !GlobMatch(patterns[i], channel)) << patterns[i] << " " << channel;
    }
  }
}

}  // namespace
}  // namespace skein::node
