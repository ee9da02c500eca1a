#include "storage/values/hash_tree.h"

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <new>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "glog/logging.h"
#include "storage/base/memory.h"

namespace skein::storage {
namespace {

// Leaves have up to this room, so that with its head one takes a kilobyte. A leaf that holds less than a third of that
// is joined with a neighbour, if the two then leave a quarter free.
constexpr size_t kHashLeafRoom = 1016;
constexpr size_t kHashJoinBelow = kHashLeafRoom / 3;
constexpr size_t kHashJoinUpTo = kHashLeafRoom * 3 / 4;
// How often a leaf that shrinks is looked at: measuring its pairs takes as long as deleting one.
constexpr uint32_t kSettleEvery = 4;

// The order is that of the upper 48 bits of the hash; pairs of one order stand in one leaf. The lowest eight are the
// tag.
constexpr int kOrderShift = 16;
constexpr uint64_t kEnd = uint64_t{1} << 48;
uint64_t OrderOf(uint64_t hash) { return hash >> kOrderShift; }

// When a field goes, in whole seconds: at the earliest then.
constexpr uint32_t kNever = std::numeric_limits<uint32_t>::max();
uint32_t DueAt(UnixMillis time) {
  if (time == kNoExpiry) return kNever;
  return static_cast<uint32_t>(std::clamp<UnixMillis>(time / 1000, 0, kNever - 1));
}

}  // namespace

// The way from the root to a leaf.
struct HashTree::Path {
  static constexpr size_t kMostLevels = 16;
  Inner* nodes[kMostLevels];
  uint32_t indexes[kMostLevels];
  size_t depth = 0;
  Leaf* leaf = nullptr;
};

// ---- Nodes ---------------------------------------------------------------------------------------------------------

uint32_t HashTree::IndexOf(const Inner& inner, uint64_t order, uint64_t end) {
  // Orders are spread evenly, so it is about where it stands between the two ends.
  const Child* const children = inner.children;
  const uint64_t begin = children[0].sum.first;
  auto at = static_cast<uint32_t>((order - begin) * inner.count / (end - begin));
  while (children[at].sum.first > order) --at;
  while (at + 1u < inner.count && children[at + 1].sum.first <= order) ++at;
  return at;
}

uint64_t HashTree::EndOf(const Inner& inner, uint32_t at, uint64_t end) {
  return at + 1u < inner.count ? inner.children[at + 1].sum.first : end;
}

uint32_t HashTree::DueBelow(const Inner& inner) {
  uint32_t due = kNever;
  for (uint32_t i = 0; i < inner.count; ++i) due = std::min(due, inner.children[i].sum.due);
  return due;
}

void HashTree::RemoveChildAt(Inner* inner, uint32_t at) {
  // What the first one was for is now the next one's.
  if (at == 0 && inner->count > 1) inner->children[1].sum.first = inner->children[0].sum.first;
  inner->Remove(at);
}

HashTree::Child HashTree::Describe(uint64_t first, Node* node) {
  if (node->level == 0) {
    const PackedPairs pairs = static_cast<Leaf*>(node)->piece();
    return {node, {first, pairs.size(), DueAt(pairs.NextExpiry())}};
  }
  const auto* const inner = static_cast<Inner*>(node);
  Child child{node, {first, 0, DueBelow(*inner)}};
  for (uint32_t i = 0; i < inner->count; ++i) child.sum.fields += inner->children[i].sum.fields;
  return child;
}

// ---- The tree as a whole -------------------------------------------------------------------------------------------

HashTree* HashTree::New() {
  auto* const tree = new (Allocate(sizeof(HashTree))) HashTree;
  tree->root_ = Nodes::NewLeaf(PackedPairs::RoomFor(1, 0));
  tree->bytes_ = AllocationSize(sizeof(HashTree)) + Nodes::BytesOf(tree->root_);
  return tree;
}

void HashTree::Drop(HashTree* tree) {
  if (tree->owners_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  if (tree->root_ != nullptr) Nodes::Drop(tree->root_);
  std::free(tree);
}

bool HashTree::DropSome(HashTree* tree, size_t leaves) {
  if (tree->owners_.load(std::memory_order_acquire) == 1) {
    if (Nodes::DropSome(tree->root_, &leaves)) return true;
    tree->root_ = nullptr;
  }
  Drop(tree);
  return false;
}

HashTree* HashTree::Relocate(HashTree* tree, uint64_t* cursor, Relocator* relocator) {
  tree = relocator->RelocateOwned(tree, tree->owners_);
  if (tree->owners_.load(std::memory_order_acquire) != 1 || Nodes::Relocate(&tree->root_, cursor, relocator))
    *cursor = 0;
  return tree;
}

HashTree* HashTree::Own(HashTree* tree) {
  if (tree->owners_.load(std::memory_order_acquire) == 1) return tree;
  auto* const own = new (Allocate(sizeof(HashTree))) HashTree;
  own->root_ = tree->root_;
  own->root_->owners.fetch_add(1, std::memory_order_relaxed);
  own->size_ = tree->size_;
  own->bytes_ = tree->bytes_;
  own->timed_ = tree->timed_;
  Drop(tree);
  return own;
}

// ---- Reading -------------------------------------------------------------------------------------------------------

const HashTree::Leaf* HashTree::LeafOf(uint64_t order, uint64_t* end) const {
  const Node* node = root_;
  *end = kEnd;
  // By count of levels: the leaf itself is not looked at, for it may not be in the cache yet.
  for (uint32_t level = root_->level; level > 0; --level) {
    const auto* const inner = static_cast<const Inner*>(node);
    const uint32_t at = IndexOf(*inner, order, *end);
    *end = EndOf(*inner, at, *end);
    node = inner->children[at].node;
  }
  return static_cast<const Leaf*>(node);
}

PackedPairs HashTree::PieceOf(uint64_t hash) const {
  uint64_t end;
  return LeafOf(OrderOf(hash), &end)->piece();
}

bool HashTree::Find(std::string_view field, uint64_t hash, FieldValue* found) const {
  const PackedPairs pairs = PieceOf(hash);
  const int place = pairs.Find(field, PackedPairs::TagOf(hash));
  if (place < 0) return false;
  *found = pairs.At(static_cast<uint32_t>(place));
  return true;
}

void HashTree::ForEach(Visit fn) const {
  if (read_once_) {
    if (Node* const root = std::exchange(root_, nullptr))
      Nodes::TakeApart(root, [fn](const PackedPairs& pairs) { pairs.ForEach(fn); });
    return;
  }
  uint64_t cursor = 0;
  do {
    cursor = Scan(cursor, std::numeric_limits<size_t>::max(), fn);
  } while (cursor != 0);
}

uint64_t HashTree::Scan(uint64_t cursor, size_t count, Visit fn) const {
  if (cursor >= kEnd) return 0;
  size_t shown = 0;
  do {
    uint64_t end;
    const PackedPairs pairs = LeafOf(cursor, &end)->piece();
    pairs.ForEach(fn);
    shown += pairs.size();
    cursor = end;
  } while (cursor != kEnd && shown < count);
  return cursor == kEnd ? 0 : cursor;
}

FieldValue HashTree::At(uint64_t rank) const {
  DCHECK_LT(rank, size_);
  const Node* node = root_;
  while (node->level != 0) {
    const Child* child = static_cast<const Inner*>(node)->children;
    for (; rank >= child->sum.fields; ++child) rank -= child->sum.fields;
    node = child->node;
  }
  return static_cast<const Leaf*>(node)->piece().At(static_cast<uint32_t>(rank));
}

void HashTree::ForEachDue(UnixMillis now, size_t most, Visit fn) const {
  const uint32_t due = DueAt(now);
  uint64_t cursor = 0;
  while (most > 0) {
    // Down to the first leaf from the cursor on below which something may be due.
    const Node* node = root_;
    uint64_t end = kEnd;
    while (node->level != 0) {
      const auto* const inner = static_cast<const Inner*>(node);
      uint32_t at = cursor <= inner->children[0].sum.first ? 0 : IndexOf(*inner, cursor, end);
      while (at < inner->count && inner->children[at].sum.due > due) ++at;
      if (at == inner->count) break;
      end = EndOf(*inner, at, end);
      node = inner->children[at].node;
    }
    if (node->level == 0) {
      static_cast<const Leaf*>(node)->piece().ForEach([&](const FieldValue& pair) {
        if (most == 0 || pair.expire_at == kNoExpiry || pair.expire_at > now) return;
        --most;
        fn(pair);
      });
    }
    // Nothing is due in the rest of the node at which the way ended, or in the leaf any more.
    if (end == kEnd) return;
    cursor = end;
  }
}

UnixMillis HashTree::NextExpiry() const {
  const uint32_t due = root_->level == 0 ? DueAt(static_cast<const Leaf*>(root_)->piece().NextExpiry())
                                         : DueBelow(*static_cast<const Inner*>(root_));
  return due == kNever ? kNoExpiry : UnixMillis{due} * 1000;
}

// ---- Changing ------------------------------------------------------------------------------------------------------

HashTree::Leaf* HashTree::Descend(uint64_t order, Path* path) {
  Node* node = Nodes::Own(&root_);
  uint64_t end = kEnd;
  while (node->level != 0) {
    auto* const inner = static_cast<Inner*>(node);
    const uint32_t at = IndexOf(*inner, order, end);
    end = EndOf(*inner, at, end);
    CHECK_LT(path->depth, Path::kMostLevels);
    path->nodes[path->depth] = inner;
    path->indexes[path->depth++] = at;
    node = Nodes::Own(&inner->children[at].node);
  }
  path->leaf = static_cast<Leaf*>(node);
  return path->leaf;
}

HashTree::Node** HashTree::PlaceOf(const Path& path, size_t depth) {
  return depth == 0 ? &root_ : &path.nodes[depth - 1]->children[path.indexes[depth - 1]].node;
}

void HashTree::Update(const Path& path) {
  const PackedPairs pairs = path.leaf->piece();
  uint32_t due = pairs.expires() ? DueAt(pairs.NextExpiry()) : kNever;
  bool due_changed = true;
  const uint32_t fields = pairs.size();
  uint32_t gained = 0;  // wraps around where fields have gone, and back when it is added
  for (size_t depth = path.depth; depth-- > 0;) {
    Child& child = path.nodes[depth]->children[path.indexes[depth]];
    if (depth + 1 == path.depth) gained = fields - child.sum.fields;
    child.sum.fields += gained;
    due_changed = due_changed && child.sum.due != due;
    if (due_changed) {
      child.sum.due = due;
      if (depth > 0) due = DueBelow(*path.nodes[depth]);
    }
    if (gained == 0 && !due_changed) return;
  }
}

bool HashTree::Set(const FieldValue& pair, uint64_t hash) {
  if (pair.expire_at != kNoExpiry) timed_ = true;
  while (true) {
    Path path;
    PackedPairs pairs = Descend(OrderOf(hash), &path)->piece();
    const int place = pairs.Find(pair.field, PackedPairs::TagOf(hash));
    if (place < 0) {
      if (pairs.Append(pair, PackedPairs::TagOf(hash))) {
        ++size_;
        bytes_ += PackedPairs::BytesOutside(pair);
        Update(path);
        return true;
      }
    } else {
      const size_t outside = PackedPairs::BytesOutside(pairs.At(static_cast<uint32_t>(place)));
      if (pairs.Replace(static_cast<uint32_t>(place), pair)) {
        bytes_ += PackedPairs::BytesOutside(pair) - outside;
        if (pairs.expires()) Update(path);
        return false;
      }
    }
    MakeRoom(path, PackedPairs::SizeOf(pair));
  }
}

bool HashTree::SetExpiry(std::string_view field, uint64_t hash, UnixMillis at) {
  FieldValue found;
  // Before anything is replaced for it.
  if (!Find(field, hash, &found)) return false;
  if (at != kNoExpiry) timed_ = true;
  while (true) {
    Path path;
    PackedPairs pairs = Descend(OrderOf(hash), &path)->piece();
    const auto place = static_cast<uint32_t>(pairs.Find(field, PackedPairs::TagOf(hash)));
    if (pairs.SetExpiry(place, at)) {
      Update(path);
      return true;
    }
    MakeRoom(path, pairs.SizeAt(place) + sizeof(at));
  }
}

void HashTree::MakeRoom(const Path& path, size_t bytes) {
  Leaf* const leaf = path.leaf;
  const PackedPairs pairs = leaf->piece();
  const uint32_t count = pairs.size();
  const size_t wanted = PackedPairs::RoomFor(count + 1, pairs.LiveBytes() + bytes);
  Node** const place = PlaceOf(path, path.depth);
  bytes_ -= Nodes::BytesOf(leaf);

  struct Placed {
    uint64_t order;
    uint32_t place;
  };
  absl::InlinedVector<Placed, 256> placed;
  uint32_t half = 0;  // how many stay, in the order of hashes
  if (wanted > kHashLeafRoom && count > 1) {
    for (uint32_t i = 0; i < count; ++i) placed.push_back({OrderOf(HashKey(pairs.At(i).field)), i});
    std::sort(placed.begin(), placed.end(), [](const Placed& a, const Placed& b) { return a.order < b.order; });
    size_t left = 0;
    while (half + 1 < count && left * 2 < wanted) left += pairs.SizeAt(placed[half++].place);
    // Equal orders stay together.
    const uint32_t middle = half;
    while (half < count && placed[half].order == placed[half - 1].order) ++half;
    if (half == count) {
      half = middle;
      while (half > 0 && placed[half].order == placed[half - 1].order) --half;
    }
  }
  if (half == 0) {
    CHECK_LE(wanted, PackedPairs::kMostRoom) << "too many fields of one hash";
    Leaf* const larger = Nodes::NewLeaf(wanted);
    larger->piece().Take(pairs, 0, count);
    bytes_ += Nodes::BytesOf(larger);
    *place = larger;
    std::free(leaf);
    return;
  }
  size_t left_bytes = 0;
  size_t right_bytes = 0;
  for (uint32_t i = 0; i < count; ++i) (i < half ? left_bytes : right_bytes) += pairs.SizeAt(placed[i].place);
  // Either may be the one that the new pair belongs to.
  Leaf* const left = Nodes::NewLeaf(PackedPairs::RoomFor(half + 1, left_bytes + bytes));
  Leaf* const right = Nodes::NewLeaf(PackedPairs::RoomFor(count - half + 1, right_bytes + bytes));
  for (uint32_t i = 0; i < count; ++i) (i < half ? left : right)->piece().TakeOne(pairs, placed[i].place);
  bytes_ += Nodes::BytesOf(left) + Nodes::BytesOf(right);
  *place = left;
  if (path.depth > 0) {
    Child& child = path.nodes[path.depth - 1]->children[path.indexes[path.depth - 1]];
    child = Describe(child.sum.first, left);
  }
  std::free(leaf);
  InsertChild(path, path.depth, Describe(placed[half].order, right));
}

void HashTree::InsertChild(const Path& path, size_t depth, const Child& child) {
  if (depth == 0) {
    Inner* const root = Nodes::NewInner(static_cast<uint8_t>(root_->level + 1), 2);
    root->Insert(0, Describe(0, root_));
    root->Insert(1, child);
    root_ = root;
    bytes_ += Nodes::BytesOf(root);
    return;
  }
  Inner* inner = path.nodes[depth - 1];
  const uint32_t at = path.indexes[depth - 1] + 1;
  if (inner->count < inner->capacity) return inner->Insert(at, child);
  Node** const place = PlaceOf(path, depth - 1);
  if (inner->capacity < kFanout) {
    Inner* const larger = Nodes::NewInner(inner->level, std::min<size_t>(kFanout, size_t{inner->capacity} * 2));
    larger->Take(*inner, 0, inner->count);
    larger->Insert(at, child);
    bytes_ += Nodes::BytesOf(larger) - Nodes::BytesOf(inner);
    *place = larger;
    std::free(inner);
    return;
  }
  const uint32_t half = inner->count / 2;
  Inner* const right = Nodes::NewInner(inner->level, kFanout);
  right->Take(*inner, half, inner->count);
  inner->count = static_cast<uint8_t>(half);
  bytes_ += Nodes::BytesOf(right);
  if (at <= half) {
    inner->Insert(at, child);
  } else {
    right->Insert(at - half, child);
  }
  if (depth > 1) {
    Child& above = path.nodes[depth - 2]->children[path.indexes[depth - 2]];
    above = Describe(above.sum.first, inner);
  }
  InsertChild(path, depth - 1, Describe(right->children[0].sum.first, right));
}

bool HashTree::Erase(std::string_view field, uint64_t hash) {
  FieldValue found;
  // Before anything is replaced for it.
  if (!Find(field, hash, &found)) return false;
  bytes_ -= PackedPairs::BytesOutside(found);
  Path path;
  PackedPairs pairs = Descend(OrderOf(hash), &path)->piece();
  pairs.Erase(static_cast<uint32_t>(pairs.Find(field, PackedPairs::TagOf(hash))));
  --size_;
  Update(path);
  if (pairs.size() % kSettleEvery == 0) Settle(path);
  return true;
}

void HashTree::Settle(const Path& path) {
  Leaf* const leaf = path.leaf;
  const PackedPairs pairs = leaf->piece();
  if (pairs.size() == 0 && path.depth > 0) {
    bytes_ -= Nodes::BytesOf(leaf);
    std::free(leaf);
    return RemoveChild(path, path.depth);
  }
  const size_t live = pairs.LiveBytes();
  const size_t wanted = PackedPairs::RoomFor(pairs.size(), live);
  if (wanted < kHashJoinBelow && path.depth > 0 && path.nodes[path.depth - 1]->count > 1) {
    Inner* const parent = path.nodes[path.depth - 1];
    const uint32_t at = path.indexes[path.depth - 1];
    const uint32_t beside = at + 1u < parent->count ? at + 1 : at - 1;
    auto* const neighbour = static_cast<Leaf*>(parent->children[beside].node);
    const PackedPairs others = neighbour->piece();
    const size_t together = PackedPairs::RoomFor(pairs.size() + others.size(), live + others.LiveBytes());
    if (together <= kHashJoinUpTo) {
      Leaf* const joined = Nodes::NewLeaf(together);
      joined->piece().Take(pairs, 0, pairs.size());
      joined->piece().Take(others, 0, others.size());
      bytes_ += Nodes::BytesOf(joined) - Nodes::BytesOf(leaf) - Nodes::BytesOf(neighbour);
      std::free(leaf);
      Nodes::DropCopied(neighbour);
      const uint32_t left = std::min(at, beside);
      parent->children[left] = Describe(parent->children[left].sum.first, joined);
      RemoveChildAt(parent, left + 1);
      return JoinInner(path, path.depth);
    }
  }
  if (pairs.room() - wanted > pairs.room() / 3 && pairs.room() > kHashJoinBelow) {
    Leaf* const smaller = Nodes::NewLeaf(wanted);
    smaller->piece().Take(pairs, 0, pairs.size());
    bytes_ += Nodes::BytesOf(smaller) - Nodes::BytesOf(leaf);
    *PlaceOf(path, path.depth) = smaller;
    std::free(leaf);
  }
}

void HashTree::RemoveChild(const Path& path, size_t depth) {
  Inner* const inner = path.nodes[depth - 1];
  RemoveChildAt(inner, path.indexes[depth - 1]);
  if (inner->count > 0) return JoinInner(path, depth);
  if (depth == 1) {
    // Nothing is left at all.
    bytes_ -= Nodes::BytesOf(inner);
    std::free(inner);
    root_ = Nodes::NewLeaf(PackedPairs::RoomFor(1, 0));
    bytes_ += Nodes::BytesOf(root_);
    return;
  }
  bytes_ -= Nodes::BytesOf(inner);
  std::free(inner);
  RemoveChild(path, depth - 1);
}

void HashTree::JoinInner(const Path& path, size_t depth) {
  if (depth == 1) return LowerRoot();
  Inner* const inner = path.nodes[depth - 1];
  Inner* const parent = path.nodes[depth - 2];
  if (inner->count >= kFanout / 4 || parent->count < 2) return;
  const uint32_t at = path.indexes[depth - 2];
  const uint32_t beside = at + 1u < parent->count ? at + 1 : at - 1;
  auto* const neighbour = static_cast<Inner*>(parent->children[beside].node);
  const uint32_t together = inner->count + neighbour->count;
  if (together > kFanout * 3 / 4) return;
  const Inner* const first = at < beside ? inner : neighbour;
  const Inner* const second = at < beside ? neighbour : inner;
  Inner* const joined = Nodes::NewInner(inner->level, together);
  joined->Take(*first, 0, first->count);
  joined->Take(*second, 0, second->count);
  bytes_ += Nodes::BytesOf(joined) - Nodes::BytesOf(inner) - Nodes::BytesOf(neighbour);
  std::free(inner);
  Nodes::DropCopied(neighbour);
  const uint32_t left = std::min(at, beside);
  parent->children[left] = Describe(parent->children[left].sum.first, joined);
  RemoveChildAt(parent, left + 1);
  JoinInner(path, depth - 1);
}

void HashTree::LowerRoot() {
  while (root_->level != 0 && root_->count == 1) {
    auto* const root = static_cast<Inner*>(root_);
    bytes_ -= Nodes::BytesOf(root);
    root_ = root->children[0].node;
    Nodes::DropCopied(root);
  }
}

}  // namespace skein::storage
