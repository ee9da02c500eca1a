// Nodes are made, shared, copied, shown and dropped.
#include "storage/values/sorted_tree_nodes.h"

#include <cstdlib>
#include <new>

#include "storage/base/memory.h"

namespace skein::storage {

SortedTree::Separator SortedTree::Separator::Between(const ScoredMember& before, const ScoredMember& behind) {
  if (before.score != behind.score) return Separator(std::bit_cast<uint64_t>(behind.score));
  const std::string_view a = before.member;
  const std::string_view b = behind.member;
  const size_t common = static_cast<size_t>(std::mismatch(a.begin(), a.end(), b.begin(), b.end()).second - b.begin());
  char score[sizeof(double)];
  std::memcpy(score, &behind.score, sizeof(score));
  return Separator(kText |
                   reinterpret_cast<uint64_t>(SharedBytes::New({score, sizeof(score)}, b.substr(0, common + 1))));
}

SortedTree::Leaf* SortedTree::NewLeaf(size_t room, uint32_t number) {
  const size_t bytes = AllocationSize(sizeof(Leaf) + std::min(room, SortedBlock::kMostRoom));
  auto* const leaf = new (Allocate(bytes)) Leaf;
  leaf->number = number;
  SortedBlock::Make(leaf->bytes, std::min(bytes - sizeof(Leaf), SortedBlock::kMostRoom));
  return leaf;
}

SortedTree::Inner* SortedTree::NewInner(uint8_t level, size_t children) {
  const size_t bytes = AllocationSize(sizeof(Inner) + children * sizeof(Child));
  auto* const inner = new (Allocate(bytes)) Inner;
  inner->level = level;
  inner->capacity = static_cast<uint32_t>(std::min<size_t>(kSortedFanout, (bytes - sizeof(Inner)) / sizeof(Child)));
  return inner;
}

size_t SortedTree::BytesOf(const Node* node) {
  if (node->level == 0) return AllocationSize(sizeof(Leaf) + static_cast<const Leaf*>(node)->block().room());
  return AllocationSize(sizeof(Inner) + static_cast<const Inner*>(node)->capacity * sizeof(Child));
}

uint64_t SortedTree::CountOf(const Node* node) {
  if (node->level == 0) return static_cast<const Leaf*>(node)->block().size();
  const auto* const inner = static_cast<const Inner*>(node);
  uint64_t count = 0;
  for (uint32_t i = 0; i < inner->count; ++i) count += inner->children[i].members;
  return count;
}

// ---- Giving up -----------------------------------------------------------------------------------------------------

void SortedTree::FreeInner(Inner* inner) {
  for (uint32_t i = 0; i < inner->count; ++i) inner->children[i].begin.Drop();
  std::free(inner);
}

void SortedTree::DropNode(Node* node) {
  if (node->owners.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  if (node->level == 0) {
    static_cast<Leaf*>(node)->block().DropOutside();
    return std::free(node);
  }
  auto* const inner = static_cast<Inner*>(node);
  for (uint32_t i = 0; i < inner->count; ++i) DropNode(inner->children[i].node);
  FreeInner(inner);
}

bool SortedTree::DropNodes(Node* node, size_t* leaves) {
  if (*leaves == 0) return true;
  if (node->level == 0 || node->owners.load(std::memory_order_acquire) != 1) {
    DropNode(node);
    --*leaves;
    return false;
  }
  auto* const inner = static_cast<Inner*>(node);
  for (; inner->count > 0; --inner->count) {
    const Child& last = inner->children[inner->count - 1];
    if (DropNodes(last.node, leaves)) return true;
    last.begin.Drop();
  }
  std::free(inner);
  return false;
}

// ---- Copying -------------------------------------------------------------------------------------------------------

SortedTree::Node* SortedTree::ReplaceNode(Node** place) {
  Node* const node = *place;
  if (node->level == 0) {
    const SortedBlock block = static_cast<Leaf*>(node)->block();
    Leaf* const copy = NewLeaf(block.room(), node->number);
    std::memcpy(copy->bytes, block.data(), block.room());
    block.ShareOutside();
    SetLeaf(copy);
    *place = copy;
  } else {
    const auto* const inner = static_cast<Inner*>(node);
    Inner* const copy = NewInner(static_cast<uint8_t>(inner->level), inner->capacity);
    for (uint32_t i = 0; i < inner->count; ++i) PrefetchToWrite(inner->children[i].node);
    for (uint32_t i = 0; i < inner->count; ++i) {
      copy->children[i] = inner->children[i];
      inner->children[i].node->owners.fetch_add(1, std::memory_order_relaxed);
      inner->children[i].begin.Share();
    }
    copy->count = inner->count;
    *place = copy;
  }
  DropNode(node);
  return *place;
}

bool SortedTree::RelocateNode(Node** place, uint64_t* cursor, Relocator* relocator) {
  if ((*place)->owners.load(std::memory_order_acquire) != 1) return true;
  const uint64_t hits = relocator->hits();
  Node* const node = *place = relocator->Relocate(*place);
  if (node->level == 0) {
    if (relocator->hits() != hits) SetLeaf(static_cast<Leaf*>(node));
    static_cast<Leaf*>(node)->block().RelocateOutside(relocator);
    return true;
  }
  auto* const inner = static_cast<Inner*>(node);
  return relocator->VisitChildren(inner->level, inner->count, cursor, [&](uint32_t i) {
    return RelocateNode(&inner->children[i].node, cursor, relocator);
  });
}

uint64_t SortedTree::Relocate(uint64_t cursor, Relocator* relocator) {
  // Set in the cursor of the index, which follows the nodes. No node has enough children to set it.
  constexpr uint64_t kInIndex = uint64_t{1} << 63;
  if (owners_.load(std::memory_order_acquire) != 1) return 0;
  if (cursor < kInIndex && !RelocateNode(&root_, &cursor, relocator)) return cursor;
  const size_t page = index_.Relocate(cursor < kInIndex ? 0 : cursor - kInIndex, relocator);
  return page == 0 ? 0 : kInIndex + page;
}

// ---- Showing -------------------------------------------------------------------------------------------------------

void SortedTree::Show(const Node* node, uint64_t begin, uint64_t end, bool backwards, Visit fn) {
  if (node->level == 0) {
    const SortedBlock block = static_cast<const Leaf*>(node)->block();
    return block.ForEach(static_cast<uint32_t>(begin), static_cast<uint32_t>(end), backwards, fn);
  }
  const auto* const inner = static_cast<const Inner*>(node);
  uint64_t rank = backwards ? end - 1 : begin;
  const uint64_t start = rank;
  uint32_t at = inner->IndexOf(&rank);
  uint64_t first = start - rank;  // of the child's members
  while (true) {
    const Child& child = inner->children[at];
    Show(child.node, begin > first ? begin - first : 0, std::min(end - first, child.members), backwards, fn);
    if (backwards) {
      if (first <= begin) return;
      first -= inner->children[--at].members;
    } else {
      first += child.members;
      if (first >= end) return;
      ++at;
    }
  }
}

void SortedTree::TakeApart(Node* node, Visit fn) {
  if (node->level == 0) {
    const SortedBlock block = static_cast<Leaf*>(node)->block();
    block.ForEach(0, block.size(), /*backwards=*/false, fn);
    return DropNode(node);
  }
  // The share in the node becomes one in each of its children: who changes what has been shown then finds it his alone.
  auto* const inner = static_cast<Inner*>(node);
  const uint32_t count = inner->count;
  Node* children[kSortedFanout];
  for (uint32_t i = 0; i < count; ++i) children[i] = inner->children[i].node;
  if (inner->owners.load(std::memory_order_acquire) == 1) {
    FreeInner(inner);
  } else {
    for (uint32_t i = 0; i < count; ++i) children[i]->owners.fetch_add(1, std::memory_order_relaxed);
    DropNode(inner);
  }
  for (uint32_t i = 0; i < count; ++i) TakeApart(children[i], fn);
}

}  // namespace skein::storage
