#include "storage/values/list_tree.h"

#include <algorithm>
#include <cstdlib>
#include <new>
#include <utility>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/base/prefetch.h"

namespace skein::storage {
namespace {

// Leaves have up to this room, so that with its head one takes a kilobyte. One that is filled to less than a third is
// joined with a neighbour, if the two then leave a quarter free.
constexpr size_t kListLeafRoom = 1016;
constexpr size_t kListJoinUpTo = kListLeafRoom * 3 / 4;
constexpr size_t kSmallestRoom = 120;
// A large leaf takes 7 KiB. The allocator keeps four of those in a slab, so its own overhead is small too.
constexpr size_t kLargeLeafRoom = 7160;
constexpr uint64_t kLargeLeavesFrom = 1 << 20;

// The room up to which a leaf grows. Half an element stays unused in each, so long elements need larger leaves.
size_t FullRoom(uint64_t elements, uint64_t bytes) {
  constexpr uint64_t kElements = 48;
  return std::clamp<uint64_t>(bytes * kElements / std::max<uint64_t>(elements, 1), kListLeafRoom,
                              kLargestInSlab - sizeof(SharedNode));
}

}  // namespace

// The way from the root to a leaf, and a place there.
struct ListTree::Path {
  static constexpr size_t kMostLevels = 16;
  Inner* nodes[kMostLevels];
  uint32_t indexes[kMostLevels];
  size_t depth = 0;
  Leaf* leaf = nullptr;
  uint32_t place = 0;
};

// ---- The tree as a whole -------------------------------------------------------------------------------------------

ListTree* ListTree::New() {
  char empty[PackedElements::RoomFor(0)];
  return Of(PackedElements::Make(empty, sizeof(empty)));
}

ListTree* ListTree::Of(const PackedElements& elements) {
  auto* const tree = new (Allocate(sizeof(ListTree))) ListTree;
  Leaf* const leaf = Nodes::NewLeaf(std::max(PackedElements::RoomFor(elements.bytes()), kSmallestRoom));
  leaf->piece().Take(elements, 0, elements.size());
  tree->root_ = leaf;
  tree->sum_ = SumOf(tree->root_);
  return tree;
}

size_t ListTree::bytes() const { return AllocationSize(sizeof(ListTree)) + sum_.memory; }

ListTree::Sum ListTree::SumOf(const Node* node) {
  if (node->level == 0) {
    const PackedElements piece = static_cast<const Leaf*>(node)->piece();
    return {piece.size(), Nodes::BytesOf(node) + piece.OutsideBytes(), piece.ListpackBytes()};
  }
  Sum sum{0, Nodes::BytesOf(node), 0};
  const auto* const inner = static_cast<const Inner*>(node);
  for (uint32_t i = 0; i < inner->count; ++i) sum += inner->children[i].sum;
  return sum;
}

ListTree::Sum ListTree::SumOf(const ListElement& element) {
  return {1, PackedElements::BytesOutside(element), PackedElements::ListpackSizeOf(element)};
}

// ---- Reading -------------------------------------------------------------------------------------------------------

uint32_t ListTree::FindChild(const Inner* inner, uint64_t elements, uint64_t* index) {
  // From the nearer end.
  const Child* const children = inner->children;
  if (*index <= elements / 2) {
    uint32_t at = 0;
    for (; *index >= children[at].sum.elements; ++at) *index -= children[at].sum.elements;
    return at;
  }
  uint64_t behind = elements - *index;
  uint32_t at = inner->count - 1u;
  for (; behind > children[at].sum.elements; --at) behind -= children[at].sum.elements;
  *index = children[at].sum.elements - behind;
  return at;
}

bool ListTree::InOnePiece(PackedElements* piece) const {
  if (root_->level != 0) return false;
  *piece = static_cast<const Leaf*>(root_)->piece();
  return true;
}

ListElement ListTree::At(uint64_t index) const {
  DCHECK_LT(index, size());
  const Node* node = root_;
  uint64_t elements = sum_.elements;
  while (node->level != 0) {
    const auto* const inner = static_cast<const Inner*>(node);
    const Child& child = inner->children[FindChild(inner, elements, &index)];
    elements = child.sum.elements;
    node = child.node;
  }
  return static_cast<const Leaf*>(node)->piece().At(static_cast<uint32_t>(index));
}

void ListTree::ForEach(uint64_t first, uint64_t last, Visit fn) const {
  DCHECK(first <= last && last <= size());
  if (read_once_) {
    DCHECK(first == 0 && last == size());
    Node* const root = std::exchange(root_, nullptr);
    if (root == nullptr) return;
    return Nodes::TakeApart(root, [&](const PackedElements& piece) { piece.ForEach(0, piece.size(), fn); });
  }
  if (first < last) Show(root_, size(), first, last, fn);
}

void ListTree::ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const {
  DCHECK(first <= last && last <= size());
  if (first < last) ShowBackwards(root_, size(), first, last, fn);
}

bool ListTree::Show(const Node* node, uint64_t elements, uint64_t first, uint64_t last, Visit fn) {
  if (node->level == 0) {
    const PackedElements piece = static_cast<const Leaf*>(node)->piece();
    return piece.ForEach(static_cast<uint32_t>(first), static_cast<uint32_t>(last), fn);
  }
  const auto* const inner = static_cast<const Inner*>(node);
  uint64_t left = last - first;
  const Child* child = inner->children + FindChild(inner, elements, &first);
  for (; left > 0; ++child) {
    const uint64_t number = std::min(left, child->sum.elements - first);
    if (number < left) PrefetchToRead(child[1].node);
    if (!Show(child->node, child->sum.elements, first, first + number, fn)) return false;
    first = 0;
    left -= number;
  }
  return true;
}

bool ListTree::ShowBackwards(const Node* node, uint64_t elements, uint64_t first, uint64_t last, Visit fn) {
  if (node->level == 0) {
    const PackedElements piece = static_cast<const Leaf*>(node)->piece();
    return piece.ForEachBackwards(static_cast<uint32_t>(first), static_cast<uint32_t>(last), fn);
  }
  const auto* const inner = static_cast<const Inner*>(node);
  uint64_t left = last - first;
  uint64_t end = last - 1;
  const Child* child = inner->children + FindChild(inner, elements, &end);
  for (++end; true; end = child->sum.elements) {
    const uint64_t number = std::min(left, end);
    if (!ShowBackwards(child->node, child->sum.elements, end - number, end, fn)) return false;
    left -= number;
    if (left == 0) return true;
    --child;
  }
}

// ---- Changing one element ------------------------------------------------------------------------------------------

ListTree::Path ListTree::Descend(uint64_t index) {
  Path path;
  Node* node = Nodes::Own(&root_);
  uint64_t elements = sum_.elements;
  while (node->level != 0) {
    auto* const inner = static_cast<Inner*>(node);
    const uint32_t at = FindChild(inner, elements, &index);
    elements = inner->children[at].sum.elements;
    CHECK_LT(path.depth, Path::kMostLevels);
    path.nodes[path.depth] = inner;
    path.indexes[path.depth++] = at;
    node = Nodes::Own(&inner->children[at].node);
  }
  path.leaf = static_cast<Leaf*>(node);
  path.place = static_cast<uint32_t>(index);
  return path;
}

ListTree::Node** ListTree::PlaceOf(const Path& path, size_t depth) {
  return depth == 0 ? &root_ : &path.nodes[depth - 1]->children[path.indexes[depth - 1]].node;
}

void ListTree::Add(const Path& path, const Sum& change) {
  for (size_t depth = 0; depth < path.depth; ++depth) {
    path.nodes[depth]->children[path.indexes[depth]].sum += change;
  }
  sum_ += change;
}

void ListTree::Insert(uint64_t index, const ListElement& element, Leaves leaves) {
  DCHECK_LE(index, size());
  while (true) {
    // Behind the one before it, so that what comes at an end stands in the leaf that is there.
    const bool behind = index > 0;
    const Path path = Descend(behind ? index - 1 : 0);
    PackedElements piece = path.leaf->piece();
    if (piece.Insert(path.place + (behind ? 1 : 0), element)) return Add(path, SumOf(element));
    const size_t bytes = PackedElements::SizeOf(element);
    size_t full = leaves == Leaves::kLarge ? FullRoom(piece.size() + 1, piece.bytes() + bytes) : kListLeafRoom;
    if ((index == 0 || index == size()) && piece.size() > 0 && piece.RoomNeeded() + bytes > full) {
      // A list that grows at an end has full leaves behind it. The last one of a small list is small.
      if (leaves == Leaves::kLarge && sum_.listpack >= kLargeLeavesFrom) full = std::max(full, kLargeLeafRoom);
      const uint64_t room = std::clamp<uint64_t>(sum_.memory / 16, kSmallestRoom, full);
      Leaf* const leaf = Nodes::NewLeaf(std::max<size_t>(room, PackedElements::RoomFor(bytes)));
      leaf->piece().Insert(0, element);
      return InsertBeside(path, path.depth, behind, leaf);
    }
    MakeRoom(path, bytes);
  }
}

void ListTree::Set(uint64_t index, const ListElement& element) {
  DCHECK_LT(index, size());
  while (true) {
    const Path path = Descend(index);
    PackedElements piece = path.leaf->piece();
    const size_t before = piece.bytes();
    Sum change = -SumOf(piece.At(path.place));
    if (piece.Set(path.place, element)) {
      change += SumOf(element);
      Add(path, change);
      if (piece.bytes() < before) Settle(path);
      return;
    }
    MakeRoom(path, PackedElements::SizeOf(element));
  }
}

void ListTree::Erase(uint64_t index) {
  DCHECK_LT(index, size());
  const Path path = Descend(index);
  PackedElements piece = path.leaf->piece();
  const Sum change = -SumOf(piece.At(path.place));
  piece.Erase(path.place, path.place + 1);
  Add(path, change);
  Settle(path);
}

void ListTree::MakeRoom(const Path& path, size_t bytes) {
  Leaf* const leaf = path.leaf;
  const PackedElements piece = leaf->piece();
  const uint32_t count = piece.size();
  const size_t wanted = PackedElements::RoomFor(piece.bytes() + bytes);
  if (wanted <= FullRoom(count + 1, piece.bytes() + bytes) || count < 2) {
    Leaf* const larger = Nodes::Resized(*leaf, wanted);
    *PlaceOf(path, path.depth) = larger;
    Add(path, {0, Nodes::BytesOf(larger) - Nodes::BytesOf(leaf), 0});
    return Nodes::DropCopied(leaf);
  }
  // Either may be the one that the new element belongs to.
  const uint32_t middle = piece.Middle();
  const size_t before = piece.BytesBefore(middle);
  Leaf* const left = Nodes::NewLeaf(PackedElements::RoomFor(before + bytes));
  Leaf* const right = Nodes::NewLeaf(PackedElements::RoomFor(piece.bytes() - before + bytes));
  left->piece().Take(piece, 0, middle);
  right->piece().Take(piece, middle, count);
  *PlaceOf(path, path.depth) = left;
  Nodes::DropCopied(leaf);
  InsertBeside(path, path.depth, /*behind=*/true, right);
}

// ---- Nodes come and go ---------------------------------------------------------------------------------------------

void ListTree::InsertBeside(Path path, size_t depth, bool behind, Node* node) {
  if (depth == 0) {
    Inner* const root = Nodes::NewInner(static_cast<uint8_t>(root_->level + 1), 2);
    root->Insert(0, {root_, SumOf(root_)});
    root->Insert(behind ? 1 : 0, {node, SumOf(node)});
    root_ = root;
    sum_ = SumOf(root_);
    return;
  }
  Inner* inner = path.nodes[depth - 1];
  Child& beside = inner->children[path.indexes[depth - 1]];
  beside.sum = SumOf(beside.node);
  const uint32_t at = path.indexes[depth - 1] + (behind ? 1 : 0);
  if (inner->count == inner->capacity && inner->capacity < kFanout) {
    Inner* const larger = Nodes::NewInner(inner->level, std::min<size_t>(kFanout, size_t{inner->capacity} * 2));
    larger->Take(*inner, 0, inner->count);
    *PlaceOf(path, depth - 1) = larger;
    Nodes::DropCopied(inner);
    path.nodes[depth - 1] = inner = larger;
  }
  const Child child{node, SumOf(node)};
  if (inner->count < inner->capacity) {
    inner->Insert(at, child);
    return SettleInner(path, depth - 1);
  }
  Inner* const second = Nodes::NewInner(inner->level, kFanout);
  if (at == 0 || at == inner->count) {
    // As with leaves: what grows at an end leaves full nodes behind.
    second->Insert(0, child);
    return InsertBeside(path, depth - 1, at != 0, second);
  }
  const uint32_t half = inner->count / 2;
  second->Take(*inner, half, inner->count);
  inner->Remove(half, inner->count - half);
  if (at <= half) {
    inner->Insert(at, child);
  } else {
    second->Insert(at - half, child);
  }
  InsertBeside(path, depth - 1, /*behind=*/true, second);
}

void ListTree::Join(Inner* parent, uint32_t left, Node* joined) {
  Nodes::DropCopied(parent->children[left].node);
  Nodes::DropCopied(parent->children[left + 1].node);
  parent->children[left] = {joined, SumOf(joined)};
  parent->Remove(left + 1);
}

void ListTree::Settle(const Path& path) {
  Leaf* const leaf = path.leaf;
  const PackedElements piece = leaf->piece();
  const size_t wanted = PackedElements::RoomFor(piece.bytes());
  if (piece.size() == 0 && path.depth > 0) {
    path.nodes[path.depth - 1]->Remove(path.indexes[path.depth - 1]);
    Nodes::Drop(leaf);
    return SettleInner(path, path.depth - 1);
  }
  if (wanted >= piece.room() * 2 / 3 || piece.room() <= kSmallestRoom) return;
  if (wanted < kListLeafRoom / 3 && path.depth > 0 && path.nodes[path.depth - 1]->count > 1) {
    Inner* const parent = path.nodes[path.depth - 1];
    const uint32_t at = path.indexes[path.depth - 1];
    const uint32_t left = at + 1u < parent->count ? at : at - 1;
    const PackedElements first = static_cast<Leaf*>(parent->children[left].node)->piece();
    const PackedElements second = static_cast<Leaf*>(parent->children[left + 1].node)->piece();
    const size_t together = PackedElements::RoomFor(first.bytes() + second.bytes());
    if (together <= kListJoinUpTo) {
      Leaf* const joined = Nodes::NewLeaf(together);
      joined->piece().Take(first, 0, first.size());
      joined->piece().Take(second, 0, second.size());
      Join(parent, left, joined);
      return SettleInner(path, path.depth - 1);
    }
  }
  Leaf* const smaller = Nodes::Resized(*leaf, std::max(wanted, kSmallestRoom));
  *PlaceOf(path, path.depth) = smaller;
  Add(path, {0, Nodes::BytesOf(smaller) - Nodes::BytesOf(leaf), 0});
  Nodes::DropCopied(leaf);
}

void ListTree::SettleInner(const Path& path, size_t depth) {
  Inner* const inner = path.nodes[depth];
  if (depth == 0) {
    if (inner->count == 0) {
      root_ = Nodes::NewLeaf(kSmallestRoom);
      Nodes::Drop(inner);
    }
    while (root_->level != 0 && root_->count == 1) {
      Node* const root = root_;
      root_ = static_cast<Inner*>(root)->children[0].node;
      Nodes::DropCopied(root);
    }
    sum_ = SumOf(root_);
    return;
  }
  Inner* const parent = path.nodes[depth - 1];
  const uint32_t at = path.indexes[depth - 1];
  if (inner->count == 0) {
    parent->Remove(at);
    Nodes::Drop(inner);
    return SettleInner(path, depth - 1);
  }
  parent->children[at].sum = SumOf(inner);
  if (inner->count < kFanout / 4 && parent->count > 1) {
    const uint32_t left = at + 1u < parent->count ? at : at - 1;
    const auto* const first = static_cast<Inner*>(parent->children[left].node);
    const auto* const second = static_cast<Inner*>(parent->children[left + 1].node);
    const uint32_t together = uint32_t{first->count} + second->count;
    if (together <= kFanout * 3 / 4) {
      Inner* const joined = Nodes::NewInner(inner->level, together);
      joined->Take(*first, 0, first->count);
      joined->Take(*second, 0, second->count);
      Join(parent, left, joined);
    }
  }
  SettleInner(path, depth - 1);
}

ListTree* ListTree::Cut(uint64_t first, uint64_t last) {
  DCHECK(first <= last && last <= size());
  // A few rows of neighbours, in a node of their own: it has no level, for nothing but Drop looks at it.
  Inner* gone = nullptr;
  const auto take = [&gone](Node* node) {
    if (gone == nullptr) gone = Nodes::NewInner(UINT8_MAX, kFanout);
    CHECK_LT(gone->count, gone->capacity);
    gone->Insert(gone->count, {node, SumOf(node)});
  };
  for (uint64_t left = last - first; left > 0;) {
    const Path path = Descend(first);
    PackedElements piece = path.leaf->piece();
    const uint32_t size = piece.size();
    if (path.place > 0 || size > left) {
      const auto end = static_cast<uint32_t>(std::min<uint64_t>(size, path.place + left));
      Sum change;
      piece.ForEach(path.place, end, [&change](const ListElement& element) {
        change += SumOf(element);
        return true;
      });
      piece.Erase(path.place, end);
      left -= end - path.place;
      Add(path, -change);
      Settle(path);
      continue;
    }
    // The highest node that begins here and goes as a whole, with all neighbours that do.
    const auto elements = [&](size_t depth) {
      return depth == 0 ? sum_.elements : path.nodes[depth - 1]->children[path.indexes[depth - 1]].sum.elements;
    };
    size_t depth = path.depth;
    while (depth > 0 && path.indexes[depth - 1] == 0 && elements(depth - 1) <= left) --depth;
    if (depth == 0) {
      take(root_);
      root_ = Nodes::NewLeaf(kSmallestRoom);
      sum_ = SumOf(root_);
      break;
    }
    Inner* const parent = path.nodes[depth - 1];
    const uint32_t begin = path.indexes[depth - 1];
    uint32_t end = begin;
    for (; end < parent->count && parent->children[end].sum.elements <= left; ++end) {
      left -= parent->children[end].sum.elements;
    }
    Inner* const row = Nodes::NewInner(parent->level, end - begin);
    row->Take(*parent, begin, end);
    take(row);
    parent->Remove(begin, end - begin);
    SettleInner(path, depth - 1);
  }
  if (gone == nullptr) return nullptr;
  auto* const removed = new (Allocate(sizeof(ListTree))) ListTree;
  removed->root_ = gone;
  removed->sum_ = SumOf(gone);
  return removed;
}

}  // namespace skein::storage
