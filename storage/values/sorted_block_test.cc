#include "storage/values/sorted_block.h"

#include <gtest/gtest.h>

#include <bit>
#include <cmath>
#include <limits>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/types.h"

namespace skein::storage {
namespace {

using Model = std::set<std::pair<double, std::string>>;

uint8_t TagOf(std::string_view member) { return SortedBlock::TagOf(HashKey(member)); }

Model All(const SortedBlock& block) {
  Model all;
  NumberText scratch;
  for (uint32_t i = 0; i < block.size(); ++i) {
    const ScoredMember member = block.At(i, &scratch);
    EXPECT_TRUE(all.insert({member.score, std::string(member.member)}).second);
    EXPECT_EQ(*all.rbegin(), std::pair(member.score, std::string(member.member))) << "not in order";
  }
  for (const bool backwards : {false, true}) {
    const uint32_t begin = block.size() / 4, end = block.size() - block.size() / 3;
    uint32_t shown = 0;
    block.ForEach(begin, end, backwards, [&](const ScoredMember& member) {
      const ScoredMember expected = block.At(backwards ? end - 1 - shown : begin + shown, &scratch);
      EXPECT_EQ(std::pair(member.score, member.member), std::pair(expected.score, expected.member));
      ++shown;
    });
    EXPECT_EQ(shown, end - begin);
  }
  return all;
}

// Random changes, against a set that does the same; what does not fit moves into a larger piece.
TEST(SortedBlock, HoldsWhatASetHolds) {
  std::minstd_rand random(7);
  const auto below = [&](size_t n) { return random() % n; };
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  for (int round = 0; round < 15; ++round) {
    Model model;
    size_t room = SortedBlock::RoomFor(0, 0);
    auto memory = std::make_unique<char[]>(room);
    SortedBlock block = SortedBlock::Make(memory.get(), room);
    for (int step = 0; step < 600; ++step) {
      const std::string member = std::to_string((static_cast<int64_t>(below(8)) - 4) << 8 * below(8)) +
                                 std::string(below(3) != 0 ? 0 : below(2) * 215 + 1, 'x');
      // The scores widen as the block fills.
      constexpr double kScales[] = {0, 1, -20'000, 0.5};
      const double score = step > 200 && below(20) == 0
                               ? -kInfinity
                               : 0.0 + static_cast<double>(below(8)) * kScales[below(std::min(step / 40, 3) + 1)];
      const auto grow = [&](size_t wanted, uint32_t cut) {
        EXPECT_GT(wanted, block.room());
        room = wanted + below(50);
        auto larger = std::make_unique<char[]>(room);
        SortedBlock fresh = SortedBlock::Make(larger.get(), room);
        fresh.Take(block, 0, cut);
        fresh.Take(block, cut, block.size());
        block = fresh;
        memory = std::move(larger);
      };
      const int place = block.Find(member, TagOf(member));
      if (place < 0) {
        for (const auto& [of, name] : model) ASSERT_NE(name, member);
        const uint32_t to = block.CountBefore(SortedBound::Before({member, score}));
        while (!block.Insert(to, {member, score}, TagOf(member))) grow(block.RoomWith({member, score}), to);
        model.emplace(score, member);
      } else {
        const auto at = static_cast<uint32_t>(place);
        ASSERT_EQ(model.erase({block.ScoreAt(at), member}), 1u);
        if (below(3) == 0) {
          block.Erase(at);
        } else {
          while (!block.SetScore(at, score))
            grow(SortedBlock::RoomFor(block.size(), block.used(), block.WidthWith(score)), at);
          model.emplace(score, member);
        }
      }
      ASSERT_EQ(All(block), model);
      const auto before = static_cast<uint32_t>(std::distance(model.begin(), model.lower_bound({score, member})));
      ASSERT_EQ(block.CountBefore(SortedBound::Before({member, score})), before);
      ASSERT_EQ(block.CountBefore(SortedBound::Behind({member, score})), before + model.count({score, member}));
      uint32_t less = 0, same = 0;
      for (const auto& [of, name] : model) less += of < score ? 1 : 0, same += of == score ? 1 : 0;
      ASSERT_EQ(block.CountBefore(SortedBound::Before(score)), less);
      ASSERT_EQ(block.CountBefore(SortedBound::Behind(score)), less + same);
    }
    block.DropOutside();
  }
}

TEST(SortedBlock, StoresScoresExactlyInTheNarrowestWidth) {
  const std::pair<double, size_t> cases[] = {
      {0, 0},          {-0.0, 8},   {127, 1},     {-128, 1},      {128, 2}, {-32769, 3}, {1.8e12, 6},  {0x1p51 - 1, 7},
      {1 - 0x1p51, 7}, {0x1p51, 8}, {-0x1p51, 8}, {-HUGE_VAL, 7}, {0.5, 8}, {5e-324, 7}, {HUGE_VAL, 8}};
  for (const auto& [score, width] : cases) {
    char one[100];
    char two[100];
    SortedBlock block = SortedBlock::Make(one, sizeof(one));
    ASSERT_TRUE(block.Insert(0, {"a", score}, TagOf("a")));
    EXPECT_EQ(block.width(), width) << score;
    // Joined with a block of another width.
    SortedBlock joined = SortedBlock::Make(two, sizeof(two));
    ASSERT_TRUE(joined.Insert(0, {"", -70000}, TagOf("")));
    joined.Take(block, 0, 1);
    EXPECT_EQ(joined.ScoreAt(0), -70000);
    EXPECT_EQ(std::bit_cast<uint64_t>(joined.ScoreAt(1)), std::bit_cast<uint64_t>(score)) << score;
  }
}

TEST(SortedBlock, SharesLargeMembers) {
  const std::string large(10000, 'm');
  char one[200];
  char two[200];
  SortedBlock first = SortedBlock::Make(one, sizeof(one));
  ASSERT_TRUE(first.Insert(0, {large, 1}, TagOf(large)));
  EXPECT_GE(first.OutsideBytes(), large.size());
  SortedBlock second = SortedBlock::Make(two, sizeof(two));
  second.Take(first, 0, 1);
  first.ShareOutside();
  first.Erase(0);
  EXPECT_EQ(first.OutsideBytes(), 0u);
  NumberText scratch;
  EXPECT_EQ(second.MemberAt(0, &scratch), large);
  second.DropOutside();
}

TEST(SortedBlock, TakesZeroAndMinusZeroForEqual) {
  char memory[200];
  SortedBlock block = SortedBlock::Make(memory, sizeof(memory));
  ASSERT_TRUE(block.Insert(0, {"b", 0.0}, TagOf("b")));
  EXPECT_EQ(block.CountBefore(SortedBound::Before({"a", -0.0})), 0u);
  EXPECT_EQ(block.CountBefore(SortedBound::Before({"c", -0.0})), 1u);
}

}  // namespace
}  // namespace skein::storage
