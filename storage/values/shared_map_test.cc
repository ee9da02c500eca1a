#include "storage/values/shared_map.h"

#include <array>
#include <map>
#include <memory>
#include <random>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

// Its key is large, so that a few thousand items make a tree of four levels. `alive` counts its copies.
struct MapItem {
  using Key = std::array<uint64_t, 12>;
  Key key() const { return {number}; }
  uint64_t number, value;
  std::shared_ptr<int> alive;
};
using PlainMap = std::map<uint64_t, uint64_t>;

PlainMap ContentOf(const SharedMap<MapItem>& map) {
  PlainMap content;
  map.ForEach([&content](const MapItem& item) {
    EXPECT_TRUE(content.empty() || content.rbegin()->first < item.number);
    content.emplace_hint(content.end(), item.number, item.value);
  });
  EXPECT_EQ(content.size(), map.size());
  return content;
}

TEST(SharedMap, HoldsWhatAMapHoldsAndItsCopiesStayAsTheyWere) {
  const auto alive = std::make_shared<int>();
  std::mt19937 random(1);
  SharedMap<MapItem> map, copy;
  PlainMap plain, plain_copy;
  for (uint64_t step = 0; step < 30000 || !plain.empty(); ++step) {
    const uint64_t number = step % 3 == 0 ? step : random() % 30000;
    const auto next = plain.lower_bound(number);
    const bool there = next != plain.end() && next->first == number;
    ASSERT_EQ(map.Find({number}) != nullptr, there);
    map.ForEachFrom({number}, [&](const MapItem& item) {
      EXPECT_TRUE(next != plain.end() && item.number == next->first);
      return false;
    });
    if (!plain.empty() && (step >= 30000 || random() % 3 == 0)) {
      const auto gone = next == plain.end() ? plain.begin() : next;
      map.Erase({gone->first});
      plain.erase(gone);
    } else {
      there ? void(map.Change({number}).value = step) : map.Insert({number, step, alive});
      plain[number] = step;
    }
    if (step % 2000 != 0 || plain.empty()) continue;
    ASSERT_EQ(ContentOf(map), plain);
    ASSERT_EQ(ContentOf(copy), plain_copy);
    EXPECT_EQ(map.front().number, plain.begin()->first);
    EXPECT_EQ(map.back().number, plain.rbegin()->first);
    EXPECT_GT(map.bytes(), plain.size() * sizeof(MapItem));
    EXPECT_LT(map.bytes(), plain.size() * sizeof(MapItem) * 5 + 1024);
    copy = map;
    plain_copy = plain;
  }
  EXPECT_EQ(map.bytes(), 0u);
  copy = {};
  EXPECT_EQ(alive.use_count(), 1);
}

TEST(SharedMap, AChangeCopiesOneLeafAndDroppingTakesSteps) {
  const auto alive = std::make_shared<int>();
  constexpr int kItems = 10000;
  SharedMap<MapItem> map;
  for (uint64_t number = 0; number < kItems; ++number) map.Insert({number, 0, alive});
  EXPECT_LT(map.bytes(), kItems * sizeof(MapItem) * 5 / 4) << "ascending keys fill the leaves";
  SharedMap<MapItem> copy = map;
  map.Erase({5000});
  EXPECT_LT(alive.use_count(), kItems + 40);
  size_t budget = 1000;
  EXPECT_FALSE(copy.DropSome(&budget));
  EXPECT_EQ(ContentOf(map).size(), kItems - 1u);
  int steps = 0;
  for (budget = 10; map.DropSome(&budget); budget = 10) ++steps;
  EXPECT_GT(steps, 30);
  EXPECT_EQ(alive.use_count(), 1);
}

}  // namespace
}  // namespace skein::storage
