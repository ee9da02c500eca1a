#include "storage/values/hash_tree.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <limits>
#include <map>
#include <random>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace skein::storage {
namespace {

using Model = std::map<std::string, std::pair<std::string, UnixMillis>>;

Model Contents(const HashTree& tree) {
  Model contents;
  tree.ForEach([&](const FieldValue& pair) {
    EXPECT_TRUE(contents.insert({std::string(pair.field), {std::string(pair.value), pair.expire_at}}).second)
        << pair.field << " stands twice";
  });
  return contents;
}

bool Set(HashTree* tree, const std::string& field, const std::string& value, UnixMillis at = kNoExpiry) {
  return tree->Set({field, value, at}, HashKey(field));
}

// Grows, changes and shrinks while older states of it are held, each of which must stay as it was.
TEST(HashTree, HoldsWhatAMapHoldsAndItsSharesStayAsTheyWere) {
  for (const uint32_t seed : {1u, 2u}) {
    std::minstd_rand random(seed);
    const auto below = [&](size_t n) { return static_cast<size_t>(random() % n); };
    HashTree* tree = HashTree::New();
    Model model;
    std::vector<std::pair<HashTree*, Model>> held;
    for (int step = 0; step < 40000; ++step) {
      // Mostly growing for a while, then mostly shrinking.
      const bool grows = step / 8000 % 2 == 0;
      const std::string field = "field:" + std::to_string(below(6000));
      tree = HashTree::Own(tree);
      if (below(10) < (grows ? 7 : 2)) {
        constexpr size_t kSizes[] = {0, 5, 16, 16, 60, 300, 700};
        const std::string value(kSizes[below(7)], static_cast<char>('a' + below(26)));
        const UnixMillis at = below(5) == 0 ? static_cast<UnixMillis>(below(100'000)) : kNoExpiry;
        EXPECT_EQ(Set(tree, field, value, at), !model.contains(field));
        model[field] = {value, at};
      } else if (below(3) == 0) {
        const UnixMillis at = below(3) == 0 ? kNoExpiry : static_cast<UnixMillis>(below(100'000));
        EXPECT_EQ(tree->SetExpiry(field, HashKey(field), at), model.contains(field));
        if (model.contains(field)) model[field].second = at;
      } else {
        EXPECT_EQ(tree->Erase(field, HashKey(field)), model.erase(field) == 1);
      }
      ASSERT_EQ(tree->size(), model.size());
      if (below(2000) == 0) held.emplace_back(tree->Share(), model);
      if (!held.empty() && below(3000) == 0) {
        const size_t one = below(held.size());
        EXPECT_EQ(Contents(*held[one].first), held[one].second);
        HashTree::Drop(held[one].first);
        held.erase(held.begin() + static_cast<ptrdiff_t>(one));
      }
      if (below(4000) == 0) {
        ASSERT_EQ(Contents(*tree), model);
      }
    }
    ASSERT_EQ(Contents(*tree), model);
    UnixMillis next = kNoExpiry;
    for (const auto& [field, value] : model) {
      if (value.second != kNoExpiry && (next == kNoExpiry || value.second < next)) next = value.second;
    }
    EXPECT_EQ(tree->NextExpiry(), next == kNoExpiry ? next : next / 1000 * 1000);
    for (const auto& [field, value] : model) {
      FoundField found;
      ASSERT_TRUE(tree->Find(field, HashKey(field), &found));
      EXPECT_EQ(found.value, value.first);
    }
    for (auto& [share, contents] : held) {
      EXPECT_EQ(Contents(*share), contents);
      HashTree::Drop(share);
    }
    while (HashTree::DropSome(tree, 3)) {
    }
  }
}

TEST(HashTree, FindsFieldsByRankAndThoseThatAreDue) {
  HashTree* tree = HashTree::New();
  for (int i = 0; i < 5000; ++i) Set(tree, std::to_string(i), "v", i % 10 == 0 ? i * 1000 : kNoExpiry);
  std::set<std::string> seen;
  for (uint64_t rank = 0; rank < tree->size(); ++rank) {
    uint64_t place = rank;
    const PackedPairs pairs = tree->PieceAt(&place);
    NumberText scratch;
    seen.emplace(pairs.FieldAt(static_cast<uint32_t>(place), &scratch));
  }
  EXPECT_EQ(seen.size(), 5000u);
  EXPECT_EQ(tree->NextExpiry(), 0);
  std::set<std::string> due;
  tree->ForEachDue(1'000'500, std::numeric_limits<size_t>::max(),
                   [&](const FieldValue& pair) { due.emplace(pair.field); });
  EXPECT_EQ(due.size(), 101u);  // 0 to 1000 by tens
  size_t some = 0;
  tree->ForEachDue(1'000'500, 7, [&](const FieldValue&) { ++some; });
  EXPECT_EQ(some, 7u);
  for (const std::string& field : due) EXPECT_TRUE(tree->Erase(field, HashKey(field)));
  EXPECT_EQ(tree->NextExpiry(), 1'010'000);
  HashTree::Drop(tree);
}

TEST(HashTree, KnowsWhetherAFieldWillGoByItself) {
  HashTree* const tree = HashTree::New();
  tree->Set({"a", "1", kNoExpiry}, HashKey("a"));
  EXPECT_FALSE(tree->expires());
  tree->Set({"b", "1", 5000}, HashKey("b"));
  EXPECT_TRUE(tree->expires());
  HashTree* const share = tree->Share();
  HashTree* const own = HashTree::Own(tree);
  own->Set({"b", "1", kNoExpiry}, HashKey("b"));
  EXPECT_FALSE(own->expires());
  EXPECT_TRUE(share->expires());
  own->SetExpiry("a", HashKey("a"), 5000);
  EXPECT_TRUE(own->expires());
  HashTree::Drop(own);
  HashTree::Drop(share);
}

// What is there from the first call of a scan to the last is shown, whatever comes and goes.
TEST(HashTree, ScansWhileItChanges) {
  std::minstd_rand random(5);
  for (int round = 0; round < 5; ++round) {
    HashTree* tree = HashTree::New();
    for (int i = 0; i < 2000; ++i) Set(tree, "stays" + std::to_string(i), "v");
    std::set<std::string> seen;
    uint64_t cursor = 0;
    int calls = 0;
    do {
      cursor = tree->Scan(cursor, 10, [&](const FieldValue& pair) { seen.emplace(pair.field); });
      EXPECT_LT(cursor, uint64_t{1} << 48);
      for (int i = 0; i < 100; ++i) {
        const std::string field = "comes" + std::to_string(random() % 5000);
        if (random() % 2 == 0) {
          Set(tree, field, std::string(random() % 100, 'x'));
        } else {
          tree->Erase(field, HashKey(field));
        }
      }
      ASSERT_LT(++calls, 10000);
    } while (cursor != 0);
    for (int i = 0; i < 2000; ++i) EXPECT_TRUE(seen.contains("stays" + std::to_string(i)));
    HashTree::Drop(tree);
  }
}

// As a snapshot does: others read and give up their shares while the owner changes the tree.
TEST(HashTree, OtherThreadsReadTheirSharesWhileItChanges) {
  HashTree* tree = HashTree::New();
  for (int i = 0; i < 3000; ++i) Set(tree, std::to_string(i), std::string(static_cast<size_t>(i % 700), 'v'));
  std::vector<std::thread> readers;
  for (int round = 0; round < 8; ++round) {
    readers.emplace_back([share = tree->Share(), size = tree->size()] {
      uint64_t fields = 0;
      share->ForEach([&](const FieldValue&) { ++fields; });
      EXPECT_EQ(fields, size);
      HashTree::Drop(share);
    });
    tree = HashTree::Own(tree);
    for (int i = 0; i < 2000; ++i) {
      const std::string field = std::to_string((i * 7 + round) % 4000);
      if (i % 3 == 0) {
        tree->Erase(field, HashKey(field));
      } else {
        Set(tree, field, std::to_string(round));
      }
    }
  }
  for (std::thread& reader : readers) reader.join();
  HashTree::Drop(tree);
}

// While a share is read for the last time, whoever changes the hash copies only what has not been shown.
TEST(HashTree, WhatIsReadOnceIsGivenUpWhileItIsRead) {
  HashTree* tree = HashTree::New();
  constexpr int kFields = 20'000;
  for (int i = 0; i < kFields; ++i) Set(tree, std::to_string(i), "old");
  const auto place = [&tree](const std::string& field) {
    FoundField found;
    EXPECT_TRUE(tree->Find(field, HashKey(field), &found));
    return found.value.data();
  };
  HashTree* const first_share = tree->Share();
  tree = HashTree::Own(tree);
  HashTree* const share = HashTree::Own(first_share);
  share->ReadOnce();
  std::vector<std::string> order;
  tree->ForEach([&](const FieldValue& pair) { order.emplace_back(pair.field); });
  size_t shown = 0;
  share->ForEach([&](const FieldValue& pair) {
    ASSERT_EQ(pair.field, order[shown]);
    ASSERT_EQ(pair.value, "old") << shown;
    if (++shown != kFields / 2) return;
    for (const size_t i : {size_t{0}, order.size() / 4, order.size() * 3 / 4, order.size() - 1}) {
      const char* const before = place(order[i]);
      Set(tree, order[i], "new");
      EXPECT_EQ(place(order[i]) == before, i < shown) << i;
    }
  });
  EXPECT_EQ(shown, order.size());
  HashTree::Drop(share);
  for (const std::string& field : order) Set(tree, field, "other");
  EXPECT_EQ(tree->size(), order.size());
  HashTree::Drop(tree);
}

TEST(HashTree, OthersReadOnceWhileItChanges) {
  HashTree* tree = HashTree::New();
  for (int i = 0; i < 20'000; ++i) Set(tree, std::to_string(i), "0");
  for (int round = 1; round <= 10; ++round) {
    std::thread reader([share = tree->Share(), want = std::to_string(round - 1)] {
      HashTree* const own = HashTree::Own(share);
      own->ReadOnce();
      uint64_t fields = 0, right = 0;
      own->ForEach([&](const FieldValue& pair) {
        ++fields;
        right += pair.value == want ? 1 : 0;
      });
      EXPECT_EQ(fields, 20'000u);
      EXPECT_EQ(right, fields);
      HashTree::Drop(own);
    });
    tree = HashTree::Own(tree);
    for (int i = 0; i < 20'000; ++i) Set(tree, std::to_string(i), std::to_string(round));
    reader.join();
  }
  HashTree::Drop(tree);
}

TEST(HashTree, TakesFiftyBytesAField) {
  HashTree* tree = HashTree::New();
  constexpr int kFields = 100'000;
  for (int i = 0; i < kFields; ++i) {
    std::string field = "field:" + std::to_string(1'000'000'000 + i);
    field.resize(16, '0');
    Set(tree, field, std::string(16, 'v'));
  }
  EXPECT_LT(static_cast<double>(tree->bytes()) / kFields, 50);
  HashTree::Drop(tree);
}

}  // namespace
}  // namespace skein::storage
