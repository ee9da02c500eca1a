#include "storage/values/sorted_tree.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "storage/base/types.h"

namespace skein::storage {
namespace {

using Ordered = std::set<std::pair<double, std::string>>;

std::vector<std::pair<double, std::string>> Contents(const SortedTree& tree) {
  std::vector<std::pair<double, std::string>> contents;
  tree.ForEach([&](const ScoredMember& m) { contents.emplace_back(m.score, m.member); });
  return contents;
}

bool Set(SortedTree* tree, const std::string& member, double score) {
  return tree->Set({member, score}, HashKey(member));
}

bool IsSame(const SortedTree& tree, const Ordered& model) {
  const auto contents = Contents(tree);
  return std::equal(contents.begin(), contents.end(), model.begin(), model.end());
}

// What is held while the tree changes: copies, which are changed as well, and shares that are only read.
struct Held {
  SortedTree* tree;
  Ordered content;
  bool is_copy;
};

// A tree beside a set that does the same.
class Twin {
 public:
  explicit Twin(uint32_t seed) : random_(seed), tree_(SortedTree::New()) {}
  ~Twin() {
    while (SortedTree::DropSome(tree_, 3)) {
    }
  }
  size_t Below(size_t n) { return static_cast<size_t>(random_() % n); }
  SortedTree& tree() { return *tree_; }
  const Ordered& ordered() const { return ordered_; }
  void Own() { tree_ = SortedTree::Own(tree_); }

  // `scores`: how many different ones there are about; few make members decide the order.
  void Change(size_t scores, bool grows) {
    const std::string member = Member();
    const auto at = scores_.find(member);
    if (Below(10) < (grows ? 8 : 3)) {
      const double score = static_cast<double>(Below(scores)) / 4;
      EXPECT_EQ(Set(tree_, member, score), at == scores_.end());
      if (at != scores_.end()) ordered_.erase({at->second, member});
      scores_[member] = score;
      ordered_.emplace(score, member);
    } else {
      EXPECT_EQ(tree_->Erase(member, HashKey(member)), at != scores_.end());
      if (at == scores_.end()) return;
      ordered_.erase({at->second, member});
      scores_.erase(at);
    }
  }
  void EraseRange(uint64_t begin, uint64_t end) {
    tree_->EraseRange(begin, end);
    const auto first = std::next(ordered_.begin(), static_cast<ptrdiff_t>(begin));
    const auto last = std::next(first, static_cast<ptrdiff_t>(end - begin));
    for (auto it = first; it != last; ++it) scores_.erase(it->second);
    ordered_.erase(first, last);
  }
  void CheckReads() {
    const std::string member = Member();
    double score = -1;
    const auto at = scores_.find(member);
    ASSERT_EQ(tree_->Find(member, HashKey(member), &score), at != scores_.end());
    if (at != scores_.end()) {
      ASSERT_EQ(score, at->second);
    }
    const auto rank = [this](auto it) { return static_cast<uint64_t>(std::distance(ordered_.begin(), it)); };
    const double other = static_cast<double>(Below(4000)) / 4;
    ASSERT_EQ(tree_->CountBefore(SortedBound::Before({member, other})), rank(ordered_.lower_bound({other, member})));
    ASSERT_EQ(tree_->CountBefore(SortedBound::Behind({member, other})), rank(ordered_.upper_bound({other, member})));
    ASSERT_EQ(tree_->CountBefore(SortedBound::Before(other)), rank(ordered_.lower_bound({other, ""})));
    ASSERT_EQ(tree_->CountBefore(SortedBound::Behind(other)), rank(ordered_.lower_bound({other + 0.1, ""})));
    if (ordered_.empty()) return;
    const uint64_t begin = Below(ordered_.size()),
                   end = begin + Below(std::min<size_t>(ordered_.size() - begin + 1, 99));
    std::vector<std::pair<double, std::string>> shown;
    const bool backwards = Below(2) == 0;
    tree_->ForEach(begin, end, backwards, [&](const ScoredMember& m) { shown.emplace_back(m.score, m.member); });
    if (backwards) std::reverse(shown.begin(), shown.end());
    const auto first = std::next(ordered_.begin(), static_cast<ptrdiff_t>(begin));
    ASSERT_EQ(shown.size(), end - begin);
    ASSERT_TRUE(std::equal(shown.begin(), shown.end(), first));
    NumberText scratch;
    ASSERT_EQ(tree_->At(begin, &scratch).member, first->second);
  }

 private:
  std::string Member() {
    const size_t number = Below(5000);
    return std::to_string(number) + std::string(number % 50 == 0 ? number % 700 : 0, 'x');
  }

  std::minstd_rand random_;
  SortedTree* tree_;
  std::map<std::string, double> scores_;
  Ordered ordered_;
};

// Grows, changes and shrinks while copies and shares of older states are held, each of which must stay as it was.
TEST(SortedTree, HoldsWhatASetHoldsAndItsSharesStayAsTheyWere) {
  for (const uint32_t seed : {1u, 2u, 3u, 4u}) {
    SCOPED_TRACE(seed);
    Twin twin(seed);
    const size_t scores = seed % 2 == 0 ? 3 : 4000;
    std::vector<Held> held;
    for (int step = 0; step < 40000; ++step) {
      twin.Own();
      twin.Change(scores, /*grows=*/step / 8000 % 2 == 0);
      ASSERT_EQ(twin.tree().size(), twin.ordered().size());
      if (step % 20 == 0) twin.CheckReads();
      if (twin.Below(2000) == 0) {
        const bool is_copy = twin.Below(2) == 0;
        held.push_back({is_copy ? twin.tree().Share() : twin.tree().ShareToRead(), twin.ordered(), is_copy});
      }
      if (!held.empty() && twin.Below(3000) == 0) {
        const size_t one = twin.Below(held.size());
        ASSERT_TRUE(IsSame(*held[one].tree, held[one].content));
        SortedTree::Drop(held[one].tree);
        held.erase(held.begin() + static_cast<ptrdiff_t>(one));
      }
      if (twin.Below(4000) == 0) {
        ASSERT_TRUE(IsSame(twin.tree(), twin.ordered()));
        const uint64_t begin = twin.Below(twin.ordered().size() + 1);
        twin.Own();
        twin.EraseRange(begin, begin + twin.Below(twin.ordered().size() - begin + 1) / 2);
        ASSERT_TRUE(IsSame(twin.tree(), twin.ordered()));
      }
    }
    for (Held& each : held) {
      ASSERT_TRUE(IsSame(*each.tree, each.content));
      // A copy is a tree as any other.
      if (each.is_copy) {
        each.tree = SortedTree::Own(each.tree);
        for (const auto& [score, member] : each.content) ASSERT_FALSE(Set(each.tree, member, score + 1));
        for (const auto& [score, member] : each.content) ASSERT_TRUE(each.tree->Erase(member, HashKey(member)));
        EXPECT_EQ(each.tree->size(), 0u);
      }
      SortedTree::Drop(each.tree);
    }
    ASSERT_TRUE(IsSame(twin.tree(), twin.ordered()));
  }
}

// What is there from the first call of a scan to the last is shown, whatever comes and goes and whatever score it has.
TEST(SortedTree, ScansWhileItChanges) {
  std::minstd_rand random(5);
  for (int round = 0; round < 5; ++round) {
    SortedTree* const tree = SortedTree::New();
    for (int i = 0; i < 2000; ++i) Set(tree, "stays" + std::to_string(i), i);
    std::set<std::string> seen;
    uint64_t cursor = 0;
    int calls = 0;
    do {
      cursor = tree->Scan(cursor, 10, [&](const ScoredMember& m) { seen.emplace(m.member); });
      EXPECT_LT(cursor, uint64_t{1} << 24);
      for (int i = 0; i < 100; ++i) {
        const std::string member = "comes" + std::to_string(random() % 5000);
        if (random() % 2 == 0) {
          Set(tree, member, random() % 100);
        } else {
          tree->Erase(member, HashKey(member));
        }
        Set(tree, "stays" + std::to_string(random() % 2000), random() % 10000);
      }
      ASSERT_LT(++calls, 10000);
    } while (cursor != 0);
    for (int i = 0; i < 2000; ++i) EXPECT_TRUE(seen.contains("stays" + std::to_string(i)));
    SortedTree::Drop(tree);
  }
}

// As a snapshot does: others read once and give up their shares while the owner changes the tree.
TEST(SortedTree, OthersReadOnceWhileItChanges) {
  SortedTree* tree = SortedTree::New();
  constexpr int kMembers = 20'000;
  for (int i = 0; i < kMembers; ++i) Set(tree, std::to_string(i) + std::string(i % 100 == 0 ? 300 : 0, 'x'), 0);
  std::vector<std::string> members;
  tree->ForEach([&](const ScoredMember& m) { members.emplace_back(m.member); });
  for (int round = 1; round <= 10; ++round) {
    std::thread reader([share = tree->ShareToRead(), want = round - 1] {
      share->ReadOnce();
      uint64_t count = 0, right = 0;
      share->ForEach([&](const ScoredMember& m) {
        ++count;
        right += m.score == want ? 1 : 0;
      });
      EXPECT_EQ(count, static_cast<uint64_t>(kMembers));
      EXPECT_EQ(right, count);
      SortedTree::Drop(share);
    });
    // A copy that goes on a thread of its own, as those that are freed in the background do.
    std::thread dropper([copy = tree->Share()] { SortedTree::Drop(copy); });
    tree = SortedTree::Own(tree);
    for (const std::string& member : members) Set(tree, member, round);
    reader.join();
    dropper.join();
  }
  SortedTree::Drop(tree);
}

// While a share is read for the last time, whoever changes the set copies only what has not been shown.
TEST(SortedTree, WhatIsReadOnceIsGivenUpWhileItIsRead) {
  SortedTree* const tree = SortedTree::New();
  constexpr int kMembers = 20'000;
  // Fractions from the start, since widening the scores of a leaf would move it as well.
  for (int i = 0; i < kMembers; ++i) Set(tree, "m" + std::to_string(100'000 + i), i + 0.25);
  NumberText scratch;
  const auto place = [&](int rank) { return tree->At(static_cast<uint64_t>(rank), &scratch).member.data(); };
  SortedTree* const share = tree->ShareToRead();
  share->ReadOnce();
  int shown = 0;
  share->ForEach([&](const ScoredMember& m) {
    ASSERT_EQ(m.score, shown + 0.25);
    if (++shown != kMembers / 2) return;
    for (const int i : {10, kMembers / 4, kMembers * 3 / 4, kMembers - 10}) {
      const char* const before = place(i);
      Set(tree, "m" + std::to_string(100'000 + i), i + 0.5);
      EXPECT_EQ(place(i) == before, i < shown) << i;
    }
  });
  EXPECT_EQ(shown, kMembers);
  SortedTree::Drop(share);
  SortedTree::Drop(tree);
}

TEST(SortedTree, TakesFewBytesAMember) {
  std::vector<int> order(200'000);
  for (size_t i = 0; i < order.size(); ++i) order[i] = static_cast<int>(i);
  const auto bytes = [&order] {
    SortedTree* const tree = SortedTree::New();
    for (const int i : order) Set(tree, "member:" + std::to_string(100'000'000 + i), i + 0.5);
    const double each = static_cast<double>(tree->bytes()) / static_cast<double>(order.size());
    SortedTree::Drop(tree);
    return each;
  };
  EXPECT_LT(bytes(), 37.5);
  std::reverse(order.begin(), order.end());
  EXPECT_LT(bytes(), 37.5);
  for (const size_t stride : {7, 1001, 7919}) {
    for (size_t i = 0; i < order.size(); ++i) order[i] = static_cast<int>(i * stride % order.size());
    EXPECT_LT(bytes(), 42) << stride;
  }
  std::shuffle(order.begin(), order.end(), std::minstd_rand(3));
  EXPECT_LT(bytes(), 40);
}

// A set that was large and is no more takes little more than one that was always small.
TEST(SortedTree, ShrinksWithItsMembers) {
  SortedTree* const tree = SortedTree::New();
  for (int i = 0; i < 10; ++i) Set(tree, std::to_string(i), i);
  const size_t small = tree->bytes();
  for (int i = 10; i < 100'000; ++i) Set(tree, std::to_string(i), i);
  for (int i = 99'999; i >= 10; --i) tree->Erase(std::to_string(i), HashKey(std::to_string(i)));
  EXPECT_LT(tree->bytes(), small + 1024);
  for (int i = 10; i < 100'000; ++i) Set(tree, std::to_string(i), i);
  tree->EraseRange(5, 99'995);
  EXPECT_LT(tree->bytes(), small + 1024);
  tree->EraseRange(0, tree->size());
  EXPECT_EQ(tree->size(), 0u);
  EXPECT_TRUE(Set(tree, "a", 1));
  EXPECT_EQ(Contents(*tree), (std::vector<std::pair<double, std::string>>{{1, "a"}}));
  SortedTree::Drop(tree);
}

TEST(SortedTree, RelocationLeavesNothingBehind) {
  for (const int count : {1, 12, 3000}) {
    SortedTree* tree = SortedTree::New();
    const auto member = [](int i) { return std::string(100, 'm') + std::to_string(i); };
    for (int i = 0; i < count; ++i) tree->Set({member(i), 1}, HashKey(member(i)));
    for (const uint64_t budget : {uint64_t{1}, UINT64_MAX}) {
      uint64_t cursor = 0, moved = 0;
      do {
        Relocator relocator(budget, Relocator::Moves::kAll);
        tree = SortedTree::Relocate(tree, &cursor, &relocator);
        moved += relocator.moved_bytes();
      } while (cursor != 0);
      EXPECT_GE(moved, tree->bytes()) << count;
    }
    double score;
    for (int i = 0; i < count; ++i) EXPECT_TRUE(tree->Find(member(i), HashKey(member(i)), &score));
    SortedTree::Drop(tree);
  }
}

}  // namespace
}  // namespace skein::storage
