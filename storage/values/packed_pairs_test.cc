#include "storage/values/packed_pairs.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

namespace skein::storage {
namespace {

struct Pair {
  std::string field, value;
  UnixMillis expire_at = kNoExpiry;
  bool operator==(const Pair&) const = default;
};

uint8_t TagOf(std::string_view field) { return static_cast<uint8_t>(HashKey(field)); }

std::vector<Pair> All(const PackedPairs& pairs) {
  std::vector<Pair> all;
  pairs.ForEach([&](const FieldValue& pair) {
    all.push_back({std::string(pair.field), std::string(pair.value), pair.expire_at});
  });
  size_t place = 0;
  pairs.ForEachField([&](std::string_view field) { EXPECT_EQ(field, all.at(place++).field); });
  EXPECT_EQ(place, all.size());
  return all;
}

// Random changes, against a list that does the same; what does not fit moves into a larger piece.
TEST(PackedPairs, HoldWhatAListHolds) {
  std::minstd_rand random(11);
  const auto below = [&](size_t n) { return random() % n; };
  int times_set = 0;
  for (int round = 0; round < 15; ++round) {
    std::vector<Pair> model;
    size_t room = PackedPairs::RoomFor(1, 0);
    auto memory = std::make_unique<char[]>(room);
    PackedPairs pairs = PackedPairs::Make(memory.get(), room);
    for (int step = 0; step < 600; ++step) {
      const std::string field =
          std::to_string(below(40) * 1000) + std::string(below(2) * (below(10) == 0 ? 114 + below(3) : 1), 'x');
      const int place = pairs.Find(field, TagOf(field));
      const auto at = std::find_if(model.begin(), model.end(), [&](const Pair& p) { return p.field == field; });
      ASSERT_EQ(place, at == model.end() ? -1 : at - model.begin());
      if (below(3) == 0) {
        if (place < 0) continue;
        pairs.Erase(static_cast<uint32_t>(place));
        model.erase(at);
      } else {
        constexpr size_t kSizes[] = {0, 1, 3, 3, 16, 217, 218, 600};
        const Pair pair{field,
                        below(3) == 0 ? std::to_string(below(2) == 0 ? below(200) : random() << below(33))
                                      : std::string(kSizes[below(8)], static_cast<char>('a' + below(26))),
                        below(4) == 0 ? static_cast<UnixMillis>(below(1000) << step / 12) : kNoExpiry};
        const FieldValue view{pair.field, pair.value, pair.expire_at};
        int found;
        const bool written = pairs.Overwrite(view, TagOf(field), &found);
        ASSERT_EQ(found, place);
        while (!written &&
               !(place < 0 ? pairs.Append(view, TagOf(field)) : pairs.Replace(static_cast<uint32_t>(place), view))) {
          room = pairs.RoomWith(place, view);
          auto larger = std::make_unique<char[]>(room);
          PackedPairs fresh = PackedPairs::Make(larger.get(), room);
          fresh.Take(pairs, 0, pairs.size());
          pairs = fresh;
          memory = std::move(larger);
        }
        if (place < 0) {
          model.push_back(pair);
        } else {
          *at = pair;
        }
      }
      if (!model.empty()) {
        const size_t timed = below(model.size());
        const UnixMillis at = below(3) == 0 ? kNoExpiry : static_cast<UnixMillis>(below(1000));
        if (pairs.SetExpiry(static_cast<uint32_t>(timed), at)) {
          model[timed].expire_at = at;
          ++times_set;
        }
      }
      ASSERT_EQ(All(pairs), model);
      UnixMillis next = kNoExpiry;
      for (const Pair& p : model) {
        if (p.expire_at != kNoExpiry && (next == kNoExpiry || p.expire_at < next)) next = p.expire_at;
      }
      ASSERT_EQ(pairs.NextExpiry(), next);
    }
    pairs.DropOutside();
  }
  EXPECT_GT(times_set, 1000);
}

TEST(PackedPairs, StoreOnlyCanonicalIntegersInBinary) {
  const std::pair<std::string, size_t> cases[] = {{"0", 1},
                                                  {"-128", 1},
                                                  {"128", 2},
                                                  {"9223372036854775807", 8},
                                                  {"-9223372036854775808", 8},
                                                  {"9223372036854775808", 19},
                                                  {"007", 3},
                                                  {"-0", 2},
                                                  {"+10", 3},
                                                  {"1e3", 3},
                                                  {"", 0}};
  for (const auto& [text, bytes] : cases) {
    char memory[100];
    PackedPairs pairs = PackedPairs::Make(memory, sizeof(memory));
    ASSERT_TRUE(pairs.Append({text, text, INT64_MAX}, 1));
    EXPECT_EQ(pairs.used(), (bytes == 1 ? 0 : 1) + 2 * bytes) << text;
    EXPECT_EQ(All(pairs)[0], (Pair{text, text, INT64_MAX}));
  }
}

TEST(PackedPairs, ShareWhatStandsOutside) {
  const std::string large(10000, 'v');
  char one[200];
  char two[200];
  PackedPairs first = PackedPairs::Make(one, sizeof(one));
  ASSERT_TRUE(first.Append({"f", large, kNoExpiry}, TagOf("f")));
  EXPECT_GE(first.OutsideBytes(), large.size());
  PackedPairs second = PackedPairs::Make(two, sizeof(two));
  second.Take(first, 0, 1);
  first.ShareOutside();
  ASSERT_TRUE(first.Replace(0, {"f", "short", kNoExpiry}));
  EXPECT_EQ(first.OutsideBytes(), 0u);
  EXPECT_EQ(All(second)[0].value, large);
  second.DropOutside();
}

}  // namespace
}  // namespace skein::storage
