#include "storage/values/list_tree.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace skein::storage {
namespace {

using Model = std::deque<std::string>;

std::string TextOf(const ListElement& element) {
  ListElement::Scratch scratch;
  return std::string(element.text(&scratch));
}

Model Range(const ListTree& tree, uint64_t first, uint64_t last) {
  Model contents;
  tree.ForEach(first, last, [&](const ListElement& element) {
    contents.push_back(TextOf(element));
    return true;
  });
  return contents;
}

Model Contents(const ListTree& tree) { return Range(tree, 0, tree.size()); }

void Append(ListTree* tree, const std::string& text) { tree->Insert(tree->size(), ListElement::Of(text)); }

void Free(ListTree* removed) {
  while (removed != nullptr && ListTree::DropSome(removed, 3)) {
  }
}

// Grows, changes and shrinks while older states of it are held, each of which must stay as it was.
TEST(ListTree, HoldsWhatADequeHoldsAndItsSharesStayAsTheyWere) {
  for (const uint32_t seed : {1u, 2u, 3u}) {
    std::minstd_rand random(seed);
    const auto below = [&](size_t n) { return static_cast<size_t>(random() % n); };
    ListTree* tree = ListTree::New();
    Model model;
    // The last seed starts with enough for large leaves.
    const auto leaves = seed == 3 ? ListTree::Leaves::kLarge : ListTree::Leaves::kSmall;
    while (seed == 3 && tree->listpack_bytes() < 3'000'000) {
      model.emplace_back(200 + below(50), static_cast<char>('a' + below(26)));
      tree->Insert(tree->size(), ListElement::Of(model.back()), leaves);
    }
    std::vector<std::pair<ListTree*, Model>> held;
    for (int step = 0; step < 60000; ++step) {
      const bool grows = step / 15000 % 2 == 0;
      constexpr size_t kSizes[] = {0, 5, 16, 16, 16, 60, 100, 240, 700};
      std::string text(kSizes[below(9)], static_cast<char>('a' + below(26)));
      if (below(5) == 0) text = std::to_string(below(100'000));
      // Both ends, and anywhere.
      const size_t index = below(3) == 0 ? below(model.size() + 1) : below(2) * model.size();
      const auto at = model.begin() + static_cast<ptrdiff_t>(index);
      tree = ListTree::Own(tree);
      if (below(10) < (grows ? 7 : 2)) {
        tree->Insert(index, ListElement::Of(text), leaves);
        model.insert(at, text);
      } else if (below(500) == 0) {
        const size_t last = std::min(model.size(), index + below(grows ? 500 : 3000));
        Free(tree->Cut(index, last));
        model.erase(at, model.begin() + static_cast<ptrdiff_t>(last));
      } else if (index < model.size() && below(3) == 0) {
        tree->Set(index, ListElement::Of(text));
        *at = text;
      } else if (!model.empty()) {
        const size_t one = std::min(index, model.size() - 1);
        tree->Erase(one);
        model.erase(model.begin() + static_cast<ptrdiff_t>(one));
      }
      ASSERT_EQ(tree->size(), model.size());
      if (below(3000) == 0) held.emplace_back(tree->Share(), model);
      if (!held.empty() && below(4000) == 0) {
        const size_t one = below(held.size());
        EXPECT_EQ(Contents(*held[one].first), held[one].second);
        ListTree::Drop(held[one].first);
        held.erase(held.begin() + static_cast<ptrdiff_t>(one));
      }
      if (below(20) == 0 && !model.empty()) {
        const size_t first = below(model.size());
        const size_t last = std::min(model.size(), first + below(200));
        const Model expected(model.begin() + static_cast<ptrdiff_t>(first),
                             model.begin() + static_cast<ptrdiff_t>(last));
        ASSERT_EQ(Range(*tree, first, last), expected);
        Model backwards;
        tree->ForEachBackwards(first, last, [&](const ListElement& element) {
          backwards.push_front(TextOf(element));
          return true;
        });
        ASSERT_EQ(backwards, expected);
        ASSERT_EQ(TextOf(tree->At(first)), model[first]);
      }
    }
    EXPECT_EQ(Contents(*tree), model);
    for (auto& [share, contents] : held) {
      EXPECT_EQ(Contents(*share), contents);
      ListTree::Drop(share);
    }
    Free(tree);
  }
}

TEST(ListTree, CountsWhatItsElementsTakeHoweverItHasChanged) {
  std::minstd_rand random(7);
  ListTree* tree = ListTree::New();
  const size_t empty = tree->bytes();
  for (int i = 0; i < 30000; ++i) {
    const std::string text(random() % 7 == 0 ? random() % 1000 : random() % 30, 'x');
    tree->Insert(random() % (tree->size() + 1), ListElement::Of(text));
    if (random() % 3 == 0) tree->Erase(random() % tree->size());
    if (random() % 100 == 0) tree->Set(random() % tree->size(), ListElement::Of(text));
    if (random() % 1000 == 0) Free(tree->Cut(tree->size() / 3, tree->size() / 2));
  }
  size_t listpack = 0;
  tree->ForEach(0, tree->size(), [&](const ListElement& element) {
    listpack += PackedElements::ListpackSizeOf(element);
    return true;
  });
  EXPECT_EQ(tree->listpack_bytes(), listpack);
  EXPECT_GT(tree->bytes(), listpack);
  Free(tree->Cut(1, tree->size()));
  tree->Erase(0);
  EXPECT_EQ(tree->listpack_bytes(), 0u);
  EXPECT_EQ(tree->bytes(), empty);
  ListTree::Drop(tree);
}

TEST(ListTree, CutsOutWhatIsSharedAndLeavesItToOthers) {
  ListTree* tree = ListTree::New();
  for (int i = 0; i < 100'000; ++i) Append(tree, std::to_string(i));
  ListTree* const share = tree->Share();
  tree = ListTree::Own(tree);
  ListTree* const removed = tree->Cut(10, 99'990);
  EXPECT_GT(removed->bytes(), 300'000u);
  EXPECT_LT(tree->bytes(), 10'000u);
  Free(removed);
  EXPECT_EQ(TextOf(tree->At(9)), "9");
  EXPECT_EQ(TextOf(tree->At(10)), "99990");
  EXPECT_EQ(tree->size(), 20u);
  EXPECT_EQ(TextOf(share->At(50'000)), "50000");
  Free(tree->Cut(0, 20));
  EXPECT_EQ(tree->size(), 0u);
  Append(tree, "again");
  EXPECT_EQ(Contents(*tree), Model{"again"});
  ListTree::Drop(tree);
  ListTree::Drop(share);
}

// As a snapshot does: others read and give up their shares while the owner changes the tree.
TEST(ListTree, OtherThreadsReadTheirSharesWhileItChanges) {
  std::minstd_rand random(3);
  ListTree* tree = ListTree::New();
  for (int i = 0; i < 3000; ++i) Append(tree, std::string(static_cast<size_t>(i % 700), 'v'));
  std::vector<std::thread> readers;
  for (int round = 0; round < 8; ++round) {
    readers.emplace_back([share = tree->Share(), size = tree->size(), bytes = tree->listpack_bytes()] {
      uint64_t elements = 0, read = 0;
      share->ForEach(0, share->size(), [&](const ListElement& element) {
        ++elements;
        read += PackedElements::ListpackSizeOf(element);
        return true;
      });
      EXPECT_EQ(elements, size);
      EXPECT_EQ(read, bytes);
      ListTree::Drop(share);
    });
    tree = ListTree::Own(tree);
    for (int i = 0; i < 2000; ++i) {
      const uint64_t index = random() % tree->size();
      if (i % 3 == 0) {
        tree->Erase(index);
      } else if (i % 3 == 1) {
        tree->Insert(index, ListElement::Of(std::to_string(round)));
      } else {
        tree->Set(index, ListElement::Of(std::string(random() % 400, 'w')));
      }
    }
    Free(tree->Cut(tree->size() / 2, tree->size() / 2 + 100));
  }
  for (std::thread& reader : readers) reader.join();
  ListTree::Drop(tree);
}

// While a share is read for the last time, whoever changes the list copies only what has not been shown.
TEST(ListTree, WhatIsReadOnceIsGivenUpWhileItIsRead) {
  ListTree* tree = ListTree::New();
  constexpr uint64_t kElements = 20'000;
  for (uint64_t i = 0; i < kElements; ++i) Append(tree, "old element " + std::to_string(10'000 + i % 10'000));
  ListTree* const first_share = tree->Share();
  tree = ListTree::Own(tree);
  ListTree* const share = ListTree::Own(first_share);
  share->ReadOnce();
  uint64_t shown = 0;
  share->ForEach(0, kElements, [&](const ListElement& element) {
    EXPECT_EQ(element.text().substr(0, 3), "old");
    if (++shown != kElements / 2) return true;
    for (const uint64_t i : {uint64_t{0}, kElements / 4, kElements * 3 / 4, kElements - 1}) {
      const char* const before = tree->At(i).text().data();
      tree->Set(i, ListElement::Of("new element " + std::to_string(10'000 + i % 10'000)));
      EXPECT_EQ(tree->At(i).text().data() == before, i < shown) << i;
    }
    return true;
  });
  EXPECT_EQ(shown, kElements);
  ListTree::Drop(share);
  EXPECT_EQ(tree->size(), kElements);
  ListTree::Drop(tree);
}

TEST(ListTree, OthersReadOnceWhileItChanges) {
  constexpr uint64_t kElements = 20'000;
  ListTree* tree = ListTree::New();
  for (uint64_t i = 0; i < kElements; ++i) Append(tree, "0");
  for (int round = 1; round <= 10; ++round) {
    std::thread reader([share = tree->Share(), want = round - 1, kElements] {
      ListTree* const own = ListTree::Own(share);
      own->ReadOnce();
      uint64_t elements = 0, right = 0;
      own->ForEach(0, own->size(), [&](const ListElement& element) {
        ++elements;
        right += element.number() == want ? 1 : 0;
        return true;
      });
      EXPECT_EQ(elements, kElements);
      EXPECT_EQ(right, elements);
      ListTree::Drop(own);
    });
    tree = ListTree::Own(tree);
    for (uint64_t i = 0; i < kElements; ++i) tree->Set(i, ListElement::Of(int64_t{round}));
    reader.join();
  }
  ListTree::Drop(tree);
}

TEST(ListTree, TakesTwentyBytesAnElementAtWhicheverEndItGrows) {
  for (const bool left : {false, true}) {
    ListTree* tree = ListTree::New();
    constexpr uint64_t kElements = 100'000;
    const ListElement element = ListElement::Of("sixteen bytes ..");
    for (uint64_t i = 0; i < kElements; ++i) tree->Insert(left ? 0 : i, element);
    EXPECT_LT(static_cast<double>(tree->bytes()) / static_cast<double>(kElements), 19.5);
    ListTree::Drop(tree);
  }
}

TEST(ListTree, LargeLeavesAddLittleToTheElements) {
  ListTree* tree = ListTree::New();
  constexpr uint64_t kElements = 400'000;
  const ListElement element = ListElement::Of("sixteen bytes ..");
  for (uint64_t i = 0; i < kElements; ++i) tree->Insert(i % 2 * i, element, ListTree::Leaves::kLarge);
  EXPECT_LT(static_cast<double>(tree->bytes()) / static_cast<double>(kElements), 18.5);
  ListTree::Drop(tree);
}

TEST(ListTree, SharesALongTextInsteadOfCopyingIt) {
  ListTree* tree = ListTree::New();
  const std::string text(2000, 'x');
  SharedBytes* const shared = SharedBytes::New(text);
  tree->Insert(0, ListElement(shared));
  EXPECT_EQ(tree->At(0).text().data(), shared->view().data());
  SharedBytes::Drop(shared);
  EXPECT_EQ(tree->At(0).text(), text);
  ListTree::Drop(tree);
}

}  // namespace
}  // namespace skein::storage
