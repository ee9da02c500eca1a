// The tree as a whole, and how it is read; how it changes is in sorted_tree_change.cc.
#include "storage/values/sorted_tree.h"

#include <cstdlib>
#include <new>
#include <utility>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/base/prefetch.h"
#include "storage/base/types.h"
#include "storage/values/sorted_tree_nodes.h"

namespace skein::storage {

SortedTree* SortedTree::New() {
  auto* const tree = new (Allocate(sizeof(SortedTree))) SortedTree;
  Leaf* const leaf = Nodes::NewLeaf(SortedBlock::RoomFor(1, 0), 0);
  tree->leaves_.Push(reinterpret_cast<uint64_t>(leaf));
  tree->root_ = leaf;
  tree->bytes_ = Nodes::BytesOf(leaf);
  return tree;
}

SortedTree* SortedTree::ShareToRead() const {
  auto* const share = new (Allocate(sizeof(SortedTree))) SortedTree;
  root_->owners.fetch_add(1, std::memory_order_relaxed);
  share->root_ = root_;
  share->size_ = size_;
  share->bytes_ = bytes_;
  return share;
}

SortedTree::SortedTree(const SortedTree& other)
    : SharedTree(other),
      size_(other.size_),
      bytes_(other.bytes_),
      leaves_(other.leaves_.Copy()),
      free_numbers_(other.free_numbers_),
      index_(other.index_.Copy()) {}

void SortedTree::Drop(SortedTree* tree) { SharedTree::Drop(tree); }

bool SortedTree::DropSome(SortedTree* tree, size_t leaves) {
  if (!tree->is_shared()) {
    if (tree->DropNodes(&leaves)) return true;
    // A part of the index takes as long as some two hundred leaves.
    constexpr size_t kPart = 256;
    for (; tree->index_.DropSome(); leaves -= kPart) {
      if (leaves < kPart) return true;
    }
  }
  Drop(tree);
  return false;
}

SortedTree* SortedTree::Relocate(SortedTree* tree, uint64_t* cursor, Relocator* relocator) {
  // The cursor passes the nodes, the leaves' numbers and the index. No node has enough children to reach these values.
  constexpr uint64_t kInNumbers = uint64_t{2} << 62, kInIndex = uint64_t{3} << 62;
  if (tree->is_shared()) {
    *cursor = 0;
    return tree;
  }
  if (*cursor == 0) tree = relocator->Relocate(tree);
  const auto moved = [tree](Leaf* leaf) { tree->SetLeaf(leaf); };
  if (*cursor < kInNumbers && !Nodes::Relocate(&tree->root_, cursor, relocator, moved)) return tree;
  for (*cursor = std::max(*cursor, kInNumbers); *cursor - kInNumbers < tree->leaves_.size();) {
    tree->leaves_.RelocateAt((*cursor)++ - kInNumbers, relocator);
    if (relocator->spent()) return tree;
  }
  const size_t page = tree->index_.Relocate(std::max(*cursor, kInIndex) - kInIndex, relocator);
  *cursor = page == 0 ? 0 : kInIndex + page;
  return tree;
}

// ---- Reading -------------------------------------------------------------------------------------------------------

size_t SortedTree::bytes() const {
  return AllocationSize(sizeof(SortedTree)) + bytes_ + leaves_.bytes() + index_.bytes();
}

const SortedTree::Leaf* SortedTree::LeafOf(uint32_t number) const {
  return reinterpret_cast<const Leaf*>(leaves_[number]);  // NOLINT(performance-no-int-to-ptr): numbers hold addresses
}

bool SortedTree::Find(std::string_view member, uint64_t hash, double* score) const {
  return index_.Find(hash, [&](uint32_t number) {
    const SortedBlock block = LeafOf(number)->piece();
    const int place = block.Find(member, SortedBlock::TagOf(hash));
    if (place >= 0) *score = block.ScoreAt(static_cast<uint32_t>(place));
    return place >= 0;
  });
}

void SortedTree::PrefetchLeaf(uint64_t hash) const {
  index_.Find(hash, [this](uint32_t number) {
    const char* const leaf = reinterpret_cast<const char*>(LeafOf(number));
    PrefetchToRead(leaf);
    PrefetchToRead(leaf + 64);
    return true;
  });
}

uint64_t SortedTree::CountBefore(const SortedBound& bound) const {
  const Node* node = root_;
  uint64_t before = 0;
  while (node->level != 0) {
    const auto* const inner = static_cast<const Inner*>(node);
    const uint32_t at = IndexOf(*inner, bound);
    node = inner->children[at].node;
    PrefetchToRead(node);
    for (uint32_t i = 0; i < at; ++i) before += inner->children[i].sum.members;
  }
  return before + static_cast<const Leaf*>(node)->piece().CountBefore(bound);
}

ScoredMember SortedTree::At(uint64_t rank, NumberText* scratch) const {
  DCHECK_LT(rank, size_);
  const Node* node = root_;
  while (node->level != 0) {
    const auto* const inner = static_cast<const Inner*>(node);
    node = inner->children[IndexOf(*inner, &rank)].node;
  }
  return static_cast<const Leaf*>(node)->piece().At(static_cast<uint32_t>(rank), scratch);
}

void SortedTree::ForEach(Visit fn) const {
  if (!read_once_) return ForEach(0, size_, /*backwards=*/false, fn);
  if (Node* const root = std::exchange(root_, nullptr)) {
    Nodes::TakeApart(root, [fn](const SortedBlock& block) { block.ForEach(0, block.size(), /*backwards=*/false, fn); });
  }
}

void SortedTree::ForEach(uint64_t begin, uint64_t end, bool backwards, Visit fn) const {
  DCHECK_LE(end, size_);
  if (begin < end) Show(root_, begin, end, backwards, fn);
}

uint64_t SortedTree::Scan(uint64_t cursor, size_t count, Visit fn) const {
  size_t shown = 0;
  do {
    cursor = index_.Scan(cursor, [&](uint32_t known, uint32_t number) {
      const SortedBlock block = LeafOf(number)->piece();
      block.FindTagged(static_cast<uint8_t>(known), [&](uint32_t place) {
        NumberText scratch;
        const ScoredMember member = block.At(place, &scratch);
        if (MemberIndex::KnownOf(HashKey(member.member)) == known) fn(member);
        return false;
      });
      ++shown;
    });
  } while (cursor != 0 && shown < count);
  return cursor;
}

}  // namespace skein::storage
