#include "storage/values/shared_map.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <random>
#include <vector>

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

struct RankedItem {
  using Key = std::array<uint64_t, 12>;
  Key key() const { return {number}; }
  int64_t rank() const { return value; }
  uint64_t number;
  int64_t value;
};

void ExpectRanksOf(const SharedMap<RankedItem>& map, const std::map<uint64_t, int64_t>& plain, uint64_t from,
                   int64_t highest) {
  using Pairs = std::vector<std::pair<int64_t, uint64_t>>;
  Pairs expected, by_key, by_rank;
  for (const auto& [number, rank] : plain) {
    if (number >= from && rank <= highest) expected.emplace_back(rank, number);
  }
  const auto into = [](Pairs* pairs) {
    return [pairs](const RankedItem& item) { return pairs->emplace_back(item.value, item.number), true; };
  };
  map.ForEachFrom({from}, highest, into(&by_key));
  SharedMap<RankedItem>::ForEachByRank(std::array{&map}, {from}, highest, into(&by_rank));
  EXPECT_EQ(by_key, expected);
  std::ranges::sort(expected);
  EXPECT_EQ(by_rank, expected);
  if (plain.empty()) return;
  EXPECT_EQ(map.lowest_rank(), std::ranges::min_element(plain, {}, [](const auto& one) { return one.second; })->second);
}

TEST(SharedMap, FindsItemsByRankAndErasesManyAtOnce) {
  std::mt19937 random(1);
  SharedMap<RankedItem> map, copy;
  std::map<uint64_t, int64_t> plain, plain_copy;
  for (int step = 1; step <= 20000; ++step) {
    const uint64_t number = random() % 5000;
    const int64_t rank = step / 10 - static_cast<int64_t>(random() % 300);
    plain.contains(number) ? map.Update({number}, [rank](RankedItem& item) { item.value = rank; })
                           : map.Insert({number, rank});
    plain[number] = rank;
    if (step % 500 != 0) continue;
    std::vector<RankedItem::Key> keys;
    const uint64_t one_in = 1 + random() % 4, end = number + random() % 1500;
    std::erase_if(plain, [&](const auto& one) {
      const bool goes = one.first == number || (one.first > number && one.first < end && random() % one_in == 0);
      if (goes) keys.push_back({one.first});
      return goes;
    });
    map.EraseAll(keys);
    ASSERT_EQ(map.size(), plain.size());
    ExpectRanksOf(map, plain, random() % 3000, rank);
    ExpectRanksOf(copy, plain_copy, 0, INT64_MAX);
    copy = map;
    plain_copy = plain;
  }
}

TEST(SharedMap, CountsAndCutsRanges) {
  std::mt19937 random(1);
  SharedMap<RankedItem> map, copy;
  std::map<uint64_t, int64_t> plain, plain_copy;
  for (int step = 0; step < 300; ++step) {
    for (int i = 0; i < 200; ++i) {
      const RankedItem item{random() % 20000, static_cast<int64_t>(random() % 1000)};
      if (plain.emplace(item.number, item.value).second) map.Insert(item);
    }
    const uint64_t first = random() % 5 == 0 ? 0 : random() % 20000, last = first + random() % (1 << random() % 17);
    const auto begin = plain.lower_bound(first), end = plain.upper_bound(last);
    ASSERT_EQ(map.CountBetween({first}, {last}), static_cast<uint64_t>(std::distance(begin, end)));
    const size_t before = map.bytes(), cut = map.Cut({first}, {last}).bytes();
    plain.erase(begin, end);
    ASSERT_EQ(map.size(), plain.size());
    ASSERT_EQ(map.bytes() + cut, before);
    ExpectRanksOf(map, plain, 0, 500);
    if (step % 10 != 0) continue;
    ExpectRanksOf(copy, plain_copy, 0, INT64_MAX);
    copy = map;
    plain_copy = plain;
  }
  map.Insert({20000, 0});
  for (const auto& [number, rank] : plain) map.Erase({number});
  EXPECT_LE(map.bytes(), 1024u) << "one leaf is left";
}

// Counts how often any item is looked at.
struct WatchedItem {
  using Key = uint64_t;
  Key key() const { return ++looks, number; }
  static inline int looks = 0;
  uint64_t number;
};

TEST(SharedMap, ARangeIsCountedAndCutWithoutVisitingIt) {
  SharedMap<WatchedItem> map;
  for (uint64_t number = 0; number < 100000; ++number) map.Insert({number});
  WatchedItem::looks = 0;
  EXPECT_EQ(map.CountBetween(500, 99000), 98501u);
  SharedMap<WatchedItem> remains = map.Cut(500, 99000);
  EXPECT_LT(WatchedItem::looks, 200);
  size_t budget = 100;
  EXPECT_TRUE(remains.DropSome(&budget)) << "the cut has freed nothing";
}

}  // namespace
}  // namespace skein::storage
