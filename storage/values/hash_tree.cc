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

// The order is that of the upper 27 bits of the hash, which keeps a client's cursor within 14 digits. Pairs of one
// order stand in one leaf. The lowest eight bits are the tag.
constexpr int kOrderShift = 37;
constexpr uint64_t kEnd = uint64_t{1} << (64 - kOrderShift);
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

bool HashTree::Find(std::string_view field, uint64_t hash, FoundField* found) const {
  return PieceOf(hash).Find(field, PackedPairs::TagOf(hash), found);
}

void HashTree::ForEach(Visit fn) const {
  ForEachPiece([fn](PackedPairs pairs) { pairs.ForEach(fn); });
}

void HashTree::ForEachPiece(VisitPiece fn) const {
  if (read_once_) {
    if (Node* const root = std::exchange(root_, nullptr)) Nodes::TakeApart(root, fn);
    return;
  }
  for (uint64_t order = 0; order != kEnd;) fn(LeafOf(order, &order)->piece());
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

PackedPairs HashTree::PieceAt(uint64_t* rank) const {
  DCHECK_LT(*rank, size_);
  const Node* node = root_;
  while (node->level != 0) {
    const Child* child = static_cast<const Inner*>(node)->children;
    for (; *rank >= child->sum.fields; ++child) *rank -= child->sum.fields;
    node = child->node;
  }
  return static_cast<const Leaf*>(node)->piece();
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
  if (!timed_) return kNoExpiry;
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
    int place;
    if (pairs.Overwrite(pair, PackedPairs::TagOf(hash), &place)) return false;
    if (place < 0) {
      if (pairs.Append(pair, PackedPairs::TagOf(hash))) {
        ++size_;
        bytes_ += pairs.OutsideBytes(pairs.size() - 1, pairs.size());
        Update(path);
        return true;
      }
    } else {
      const auto at = static_cast<uint32_t>(place);
      const size_t outside = pairs.OutsideBytes(at, at + 1), used = pairs.used();
      if (pairs.Replace(at, pair)) {
        bytes_ += pairs.OutsideBytes(at, at + 1) - outside;
        if (pairs.expires()) Update(path);
        if (pairs.used() < used) Settle(path);
        return false;
      }
    }
    MakeRoom(path, pairs.RoomWith(place, pair));
  }
}

bool HashTree::SetExpiry(std::string_view field, uint64_t hash, UnixMillis at) {
  FoundField found;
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
    MakeRoom(path, pairs.RoomWithExpiry(at));
  }
}

void HashTree::MakeRoom(const Path& path, size_t room) {
  if (room > kHashLeafRoom && Split(path)) return;
  CHECK_LE(room, PackedPairs::kMostRoom) << "too many fields of one hash";
  Resize(path, room);
}

void HashTree::Resize(const Path& path, size_t room) {
  Leaf* const resized = Nodes::Resized(*path.leaf, room);
  bytes_ += Nodes::BytesOf(resized) - Nodes::BytesOf(path.leaf);
  *PlaceOf(path, path.depth) = resized;
  std::free(path.leaf);
}

bool HashTree::Split(const Path& path) {
  Leaf* const leaf = path.leaf;
  const PackedPairs pairs = leaf->piece();
  absl::InlinedVector<uint64_t, 256> orders;
  uint64_t lowest = UINT64_MAX, highest = 0;
  pairs.ForEach([&](const FieldValue& pair) {
    const uint64_t order = orders.emplace_back(OrderOf(HashKey(pair.field)));
    lowest = std::min(lowest, order);
    highest = std::max(highest, order);
  });
  if (lowest >= highest) return false;
  // Orders are spread evenly, so this is near the median.
  const uint64_t cut = highest - (highest - lowest) / 2;
  const auto half = [&](bool lower) {
    const auto chosen = [&](uint32_t place) { return (orders[place] < cut) == lower; };
    uint32_t count = 0;
    size_t bytes = 0;
    for (uint32_t place = 0; place < orders.size(); ++place) {
      if (!chosen(place)) continue;
      ++count;
      bytes += pairs.SizeAt(place);
    }
    Leaf* const made = Nodes::NewLeaf(PackedPairs::RoomFor(count, bytes, pairs.width()));
    made->piece().TakeChosen(pairs, count, chosen);
    return made;
  };
  Leaf* const left = half(/*lower=*/true);
  Leaf* const right = half(/*lower=*/false);
  bytes_ += Nodes::BytesOf(left) + Nodes::BytesOf(right) - Nodes::BytesOf(leaf);
  *PlaceOf(path, path.depth) = left;
  if (path.depth > 0) {
    Child& child = path.nodes[path.depth - 1]->children[path.indexes[path.depth - 1]];
    child = Describe(child.sum.first, left);
  }
  std::free(leaf);
  InsertChild(path, path.depth, Describe(cut, right));
  return true;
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
  // Before anything is replaced for it.
  const int found = PieceOf(hash).Find(field, PackedPairs::TagOf(hash));
  if (found < 0) return false;
  const auto place = static_cast<uint32_t>(found);
  Path path;
  PackedPairs pairs = Descend(OrderOf(hash), &path)->piece();
  bytes_ -= pairs.OutsideBytes(place, place + 1);
  pairs.Erase(place);
  --size_;
  Update(path);
  Settle(path);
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
  const size_t wanted = pairs.RoomNeeded();
  if (wanted < kHashJoinBelow && path.depth > 0 && path.nodes[path.depth - 1]->count > 1) {
    Inner* const parent = path.nodes[path.depth - 1];
    const uint32_t at = path.indexes[path.depth - 1];
    const uint32_t beside = at + 1u < parent->count ? at + 1 : at - 1;
    auto* const neighbour = static_cast<Leaf*>(parent->children[beside].node);
    const PackedPairs others = neighbour->piece();
    const size_t together = pairs.RoomJoined(others);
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
  if (Nodes::IsTooLarge(*leaf)) Resize(path, wanted);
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
