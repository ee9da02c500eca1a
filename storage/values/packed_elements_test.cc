#include "storage/values/packed_elements.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <limits>
#include <random>
#include <string>
#include <vector>

namespace skein::storage {
namespace {

std::string TextOf(const ListElement& element) {
  ListElement::Scratch scratch;
  return std::string(element.text(&scratch));
}

std::deque<std::string> Contents(const PackedElements& piece) {
  std::deque<std::string> contents;
  piece.ForEach(0, piece.size(), [&](const ListElement& element) {
    contents.push_back(TextOf(element));
    return true;
  });
  return contents;
}

class PackedElementsTest : public testing::Test {
 protected:
  PackedElements Make(size_t room) {
    memory_.emplace_back(room);
    return PackedElements::Make(memory_.back().data(), room);
  }

 private:
  std::deque<std::vector<char>> memory_;
};

TEST_F(PackedElementsTest, KeepsEveryKindOfTextAsItIs) {
  constexpr int64_t kMin = std::numeric_limits<int64_t>::min();
  constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
  struct Case {
    std::string text;
    size_t bytes;
  };
  std::vector<Case> cases{{"", 2}, {"-", 3}, {"-0", 4}, {"00", 4}, {"+1", 4}, {"1 ", 4}, {" 1", 4}, {"1e3", 5}};
  for (const int64_t edge :
       {int64_t{0}, int64_t{127}, int64_t{4095}, int64_t{-4096}, int64_t{INT16_MAX}, int64_t{INT16_MIN},
        int64_t{(1 << 23) - 1}, int64_t{-(1 << 23)}, int64_t{INT32_MAX}, int64_t{INT32_MIN}, kMin + 1, kMax - 1}) {
    for (const int64_t step : {-1, 0, 1}) cases.push_back({std::to_string(edge + step), 0});
  }
  cases.push_back({"12345", 4});
  cases.push_back({"9223372036854775808", 21});
  cases.push_back({"-9223372036854775809", 22});
  for (const size_t size : {62, 63, 64, 125, 126, 127, 128, 255, 256, 257, 1024, 1025, 5000}) {
    cases.push_back({std::string(size, 'x'), 0});
  }
  for (const auto& [text, bytes] : cases) {
    const ListElement element = ListElement::Of(text);
    PackedElements piece = Make(PackedElements::RoomFor(3 * PackedElements::SizeOf(element)));
    if (bytes != 0) {
      EXPECT_EQ(PackedElements::SizeOf(element), bytes) << text;
    }
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(piece.Insert(0, element)) << text.size();
    EXPECT_FALSE(piece.Insert(0, element));
    EXPECT_EQ(Contents(piece), std::deque<std::string>(3, text));
    std::deque<std::string> backwards;
    piece.ForEachBackwards(0, 3, [&](const ListElement& shown) {
      EXPECT_TRUE(shown == element);
      backwards.push_back(TextOf(shown));
      return true;
    });
    EXPECT_EQ(backwards, std::deque<std::string>(3, text));
    EXPECT_EQ(piece.OutsideBytes() > 0, text.size() > 1024);
    piece.DropOutside();
  }
}

TEST_F(PackedElementsTest, HoldsWhatADequeHolds) {
  for (const uint32_t seed : {1u, 2u, 3u}) {
    std::minstd_rand random(seed);
    const auto below = [&](size_t n) { return static_cast<size_t>(random() % n); };
    PackedElements piece = Make(1000);
    std::deque<std::string> model;
    size_t refused = 0;
    for (int step = 0; step < 20000; ++step) {
      constexpr size_t kSizes[] = {0, 1, 5, 16, 16, 16, 70, 200, 300};
      std::string text(kSizes[below(9)], static_cast<char>('a' + below(26)));
      if (below(4) == 0) text = std::to_string(static_cast<int64_t>(random()) << below(30));
      const ListElement element = ListElement::Of(text);
      const size_t place = below(4) == 0 ? below(model.size() + 1) : below(2) * model.size();
      const size_t live = piece.bytes();
      switch (below(5)) {
        case 0:
        case 1:
        case 2: {
          const bool fits = PackedElements::RoomFor(live + PackedElements::SizeOf(element)) <= piece.room();
          ASSERT_EQ(piece.Insert(static_cast<uint32_t>(place), element), fits);
          refused += fits ? 0 : 1;
          if (fits) model.insert(model.begin() + static_cast<ptrdiff_t>(place), text);
          break;
        }
        case 3:
          if (place < model.size() && piece.Set(static_cast<uint32_t>(place), element)) model[place] = text;
          break;
        default: {
          const size_t last = std::min(model.size(), place + below(4));
          piece.Erase(static_cast<uint32_t>(place), static_cast<uint32_t>(last));
          model.erase(model.begin() + static_cast<ptrdiff_t>(place), model.begin() + static_cast<ptrdiff_t>(last));
        }
      }
      ASSERT_EQ(Contents(piece), model) << step;
      if (!model.empty()) {
        const size_t one = below(model.size());
        ASSERT_EQ(TextOf(piece.At(static_cast<uint32_t>(one))), model[one]);
      }
    }
    EXPECT_GT(refused, 100u);
    piece.DropOutside();
  }
}

TEST_F(PackedElementsTest, TakesARangeOfAnother) {
  PackedElements from = Make(1000);
  for (uint32_t i = 0; i < 20; ++i) from.Insert(i, ListElement::Of(std::string(i == 5 ? 300 : i, 'x')));
  PackedElements to = Make(1000);
  to.Insert(0, ListElement::Of("first"));
  to.Take(from, 4, 7);
  from.ShareOutside();
  EXPECT_EQ(Contents(to), (std::deque<std::string>{"first", "xxxx", std::string(300, 'x'), "xxxxxx"}));
  from.DropOutside();
  EXPECT_EQ(TextOf(to.At(2)), std::string(300, 'x'));
  to.DropOutside();
}

TEST_F(PackedElementsTest, HasAMiddleWithAnElementOnEitherSide) {
  for (const std::vector<size_t>& sizes :
       {std::vector<size_t>{1, 250}, {250, 1}, {1, 1, 250}, {250, 1, 1}, {9, 9, 9, 9, 9, 9, 9, 9, 9, 9}}) {
    PackedElements piece = Make(1000);
    for (const size_t size : sizes) piece.Insert(piece.size(), ListElement::Of(std::string(size, 'x')));
    EXPECT_GT(piece.Middle(), 0u);
    EXPECT_LT(piece.Middle(), piece.size());
    if (sizes.size() == 10) {
      EXPECT_EQ(piece.Middle(), 5u);
    }
  }
}

}  // namespace
}  // namespace skein::storage
