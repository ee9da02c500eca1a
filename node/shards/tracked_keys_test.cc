#include "node/shards/tracked_keys.h"

#include <map>
#include <random>
#include <set>
#include <string>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

TEST(TrackedKeys, ReportsEveryReaderThatItForgets) {
  std::mt19937 random(1);
  std::map<std::string, std::set<uint64_t>> model;
  const auto forget = [&](std::string_view key, std::span<const uint64_t> readers) {
    EXPECT_EQ(std::set(readers.begin(), readers.end()), model[std::string(key)]) << key;
    model.erase(std::string(key));
  };
  TrackedKeys table;
  table.set_max_keys(50);
  for (int step = 0; step < 20'000; ++step) {
    const std::string key = std::to_string(random() % 200);
    const uint64_t client = random() % 5;
    if (step % 1000 == 999) {
      table.Clear();
      model.clear();
    } else if (step % 4 == 0) {
      table.Remove(key, forget);
      ASSERT_FALSE(model.contains(key));
    } else {
      model[key].insert(client);
      table.Add(key, client, forget);
    }
    size_t items = 0;
    for (const auto& [name, readers] : model) items += readers.size();
    ASSERT_EQ(table.keys(), model.size());
    ASSERT_EQ(table.items(), items);
    ASSERT_LE(table.keys(), 50u);
  }
  EXPECT_TRUE(table.Maintain(1, forget)) << "the last Clear has left its keys to be freed in steps";
  EXPECT_FALSE(table.Maintain(100, forget));
}

TEST(TrackedKeys, LimitsTheReadersOfAKeyThatNeverChanges) {
  TrackedKeys table;
  table.set_max_keys(10);
  for (uint64_t client = 1; client < 10'000; ++client) {
    table.Add("hot", client, [](auto, auto) {});
    ASSERT_LT(table.items(), 400u);
  }
}

}  // namespace

}  // namespace skein::node
