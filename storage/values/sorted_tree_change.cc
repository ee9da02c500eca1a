#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "glog/logging.h"
#include "storage/base/types.h"
#include "storage/values/sorted_tree.h"
#include "storage/values/sorted_tree_nodes.h"

namespace skein::storage {
namespace {

// Leaves have up to this room, so that with its head one takes a kilobyte. A leaf that holds less than a third of that
// is joined with a neighbour, if the two then leave a quarter free.
constexpr size_t kLeafRoom = 1016;
constexpr size_t kJoinBelow = kLeafRoom / 3;
constexpr size_t kJoinUpTo = kLeafRoom * 3 / 4;

}  // namespace

// ---- Leaves by their numbers ---------------------------------------------------------------------------------------

void SortedTree::SetLeaf(Leaf* leaf) { *leaves_.Own(leaf->number()) = reinterpret_cast<uint64_t>(leaf); }

bool SortedTree::CanNumber() const { return free_numbers_ != 0 || leaves_.size() <= MemberIndex::kMostNumber; }

uint32_t SortedTree::Number() {
  if (free_numbers_ == 0) {
    leaves_.Push(0);
    return static_cast<uint32_t>(leaves_.size() - 1);
  }
  const uint32_t number = free_numbers_ - 1;
  free_numbers_ = static_cast<uint32_t>(leaves_[number]);
  return number;
}

void SortedTree::FreeNumber(uint32_t number) {
  *leaves_.Own(number) = free_numbers_;
  free_numbers_ = number + 1;
}

void SortedTree::Renumber(const SortedBlock& block, uint32_t begin, uint32_t end, uint32_t from, uint32_t to) {
  absl::InlinedVector<uint64_t, 64> hashes;
  block.ForEach(begin, end, /*backwards=*/false, [&](const ScoredMember& moved) {
    hashes.push_back(HashKey(moved.member));
    index_.Prefetch(hashes.back());
  });
  for (const uint64_t hash : hashes) index_.Move(hash, from, to);
}

// ---- The way to a leaf ---------------------------------------------------------------------------------------------

template <typename F>
void SortedTree::Descend(Path* path, F&& choose) {
  Node* node = OwnNode(&root_);
  while (node->level != 0) {
    auto* const inner = static_cast<Inner*>(node);
    const uint32_t at = choose(*inner);
    path->is_first = path->is_first && at == 0;
    path->is_last = path->is_last && at + 1u == inner->count;
    CHECK_LT(path->depth, Path::kMostLevels);
    path->nodes[path->depth] = inner;
    path->indexes[path->depth++] = at;
    node = OwnNode(&inner->children[at].node);
  }
  path->leaf = static_cast<Leaf*>(node);
}

void SortedTree::DescendTo(const SortedBound& bound, Path* path) {
  Descend(path, [&bound](const Inner& inner) { return IndexOf(inner, bound); });
}

SortedTree::Node** SortedTree::PlaceOf(const Path& path, size_t depth) {
  return depth == 0 ? &root_ : &path.nodes[depth - 1]->children[path.indexes[depth - 1]].node;
}

void SortedTree::Count(const Path& path, uint64_t gained) {
  size_ += gained;
  for (size_t i = 0; i < path.depth; ++i) path.nodes[i]->children[path.indexes[i]].sum.members += gained;
}

void SortedTree::ReplaceLeaf(Path* path, Leaf* leaf) {
  bytes_ += Nodes::BytesOf(leaf) - Nodes::BytesOf(path->leaf);
  std::free(path->leaf);
  path->leaf = leaf;
  *PlaceOf(*path, path->depth) = leaf;
  SetLeaf(leaf);
}

// ---- Setting -------------------------------------------------------------------------------------------------------

bool SortedTree::Set(const ScoredMember& member, uint64_t hash) {
  double old;
  if (!Find(member.member, hash, &old)) {
    Insert(member, hash);
    return true;
  }
  if (old == member.score) return false;
  Path path;
  DescendTo(SortedBound::Before({member.member, old}), &path);
  SortedBlock block = path.leaf->piece();
  const auto place = static_cast<uint32_t>(block.Find(member.member, SortedBlock::TagOf(hash)));
  // It stays in this leaf if others of it are before and behind the new place, or if there is no other leaf there.
  const uint32_t before = block.CountBefore(SortedBound::Before(member));
  const uint32_t behind = block.size() - before;
  if ((path.is_first || before > (place < before ? 1u : 0u)) &&
      (path.is_last || behind > (place >= before ? 1u : 0u)) && block.SetScore(place, member.score)) {
    return false;
  }
  EraseAt(&path, place, hash);
  Insert(member, hash);
  return false;
}

void SortedTree::Insert(const ScoredMember& member, uint64_t hash) {
  const SortedBound bound = SortedBound::Before(member);
  Path path;
  DescendTo(bound, &path);
  Count(path, 1);
  bytes_ += SortedBlock::BytesOutside(member.member);
  SortedBlock block = path.leaf->piece();
  const uint32_t place = block.CountBefore(bound);
  if (block.Insert(place, member, SortedBlock::TagOf(hash))) return index_.Insert(hash, path.leaf->number());
  const size_t wanted = block.RoomWith(member);
  if (wanted > kLeafRoom && block.size() > 0 && CanNumber()) return Split(path, place, member, hash);
  CHECK_LE(wanted, SortedBlock::kMostRoom) << "too many members in one sorted set";
  Leaf* const larger = Nodes::NewLeaf(wanted, path.leaf->number());
  larger->piece().Take(block, 0, place);
  larger->piece().Insert(place, member, SortedBlock::TagOf(hash));
  larger->piece().Take(block, place, block.size());
  ReplaceLeaf(&path, larger);
  index_.Insert(hash, larger->number());
}

void SortedTree::Split(Path path, uint32_t place, const ScoredMember& member, uint64_t hash) {
  Leaf* const old = path.leaf;
  const SortedBlock block = old->piece();
  // The members with the new one among them, as they will follow each other.
  const uint32_t count = block.size() + 1;
  const auto size_at = [&](uint32_t i) {
    return i == place ? SortedBlock::SizeOf(member.member) : block.SizeAt(i < place ? i : i - 1);
  };
  NumberText scratch[2];  // for two neighbours
  const auto member_at = [&](uint32_t i) {
    return i == place ? member : block.At(i < place ? i : i - 1, &scratch[i % 2]);
  };
  size_t left_bytes = 0;
  uint32_t cut = 0;  // so many stay on the left
  const size_t all_bytes = block.used() + size_at(place);
  const bool at_end = path.is_last && place + 1 == count;
  if (at_end || (path.is_first && place == 0)) {
    // Who adds members in their order, or in the opposite one, gets full leaves.
    cut = at_end ? count - 1 : 1;
    left_bytes = at_end ? block.used() : size_at(0);
  } else {
    while (cut == 0 || (cut + 1 < count && left_bytes * 2 < all_bytes)) left_bytes += size_at(cut++);
  }
  const size_t width = block.WidthWith(member.score);
  const auto make = [&](uint32_t begin, uint32_t end, size_t bytes, uint32_t number) {
    // More will come to a leaf at an end. In a small set, its unused room would matter.
    const bool reserves = end - begin == 1 && bytes_ > 32 * kLeafRoom;
    Leaf* const leaf = Nodes::NewLeaf(reserves ? kLeafRoom : SortedBlock::RoomFor(end - begin, bytes, width), number);
    SortedBlock into = leaf->piece();
    if (place < begin || place >= end) {
      const uint32_t shift = place < begin ? 1 : 0;
      into.Take(block, begin - shift, end - shift);
    } else {
      into.Take(block, begin, place);
      into.Insert(place - begin, member, SortedBlock::TagOf(hash));
      into.Take(block, place, end - 1);
    }
    return leaf;
  };
  // The larger part keeps the number.
  const uint32_t number = old->number();
  const uint32_t fresh = Number();
  const bool left_keeps = cut * 2 >= count;
  Leaf* const left = make(0, cut, left_bytes, left_keeps ? number : fresh);
  Leaf* const right = make(cut, count, all_bytes - left_bytes, left_keeps ? fresh : number);
  const uint32_t old_cut = place < cut ? cut - 1 : cut;
  if (left_keeps) {
    Renumber(block, old_cut, count - 1, number, fresh);
  } else {
    Renumber(block, 0, old_cut, number, fresh);
  }
  index_.Insert(hash, (place < cut ? left : right)->number());
  const Child child{right, {Separator::Between(member_at(cut - 1), member_at(cut)), count - cut}};
  ReplaceLeaf(&path, left);
  SetLeaf(right);
  bytes_ += Nodes::BytesOf(right) + child.sum.begin.bytes();
  if (path.depth > 0) path.nodes[path.depth - 1]->children[path.indexes[path.depth - 1]].sum.members = cut;
  InsertChild(path, path.depth, child);
}

void SortedTree::InsertChild(const Path& path, size_t depth, const Child& child) {
  if (depth == 0) {
    Inner* const root = Nodes::NewInner(static_cast<uint8_t>(root_->level + 1), 2);
    root->Insert(0, {root_, {{}, CountOf(root_)}});
    root->Insert(1, child);
    root_ = root;
    bytes_ += Nodes::BytesOf(root);
    return;
  }
  Inner* inner = path.nodes[depth - 1];
  const uint32_t at = path.indexes[depth - 1] + 1;
  if (inner->count < inner->capacity) return inner->Insert(at, child);
  if (inner->capacity < kFanout) {
    Inner* const larger = Nodes::NewInner(inner->level, std::min(kFanout, inner->capacity * 2u));
    larger->Take(*inner, 0, inner->count);
    larger->Insert(at, child);
    bytes_ += Nodes::BytesOf(larger) - Nodes::BytesOf(inner);
    *PlaceOf(path, depth - 1) = larger;
    std::free(inner);
    return;
  }
  // Where leaves are full, so are the nodes above them.
  const uint32_t left = path.is_last ? inner->count : path.is_first ? 1 : inner->count / 2;
  Inner* const right = Nodes::NewInner(inner->level, kFanout);
  right->Take(*inner, left, inner->count);
  inner->count = static_cast<uint8_t>(left);
  if (at <= left && right->count > 0) {
    inner->Insert(at, child);
  } else {
    right->Insert(at - left, child);
  }
  bytes_ += Nodes::BytesOf(right);
  if (depth > 1) path.nodes[depth - 2]->children[path.indexes[depth - 2]].sum.members = CountOf(inner);
  InsertChild(path, depth - 1, {right, {std::exchange(right->children[0].sum.begin, {}), CountOf(right)}});
}

// ---- Erasing -------------------------------------------------------------------------------------------------------

bool SortedTree::Erase(std::string_view member, uint64_t hash) {
  double score;
  // Before anything is replaced for it.
  if (!Find(member, hash, &score)) return false;
  Path path;
  DescendTo(SortedBound::Before({member, score}), &path);
  EraseAt(&path, static_cast<uint32_t>(path.leaf->piece().Find(member, SortedBlock::TagOf(hash))), hash);
  return true;
}

void SortedTree::EraseAt(Path* path, uint32_t place, uint64_t hash) {
  SortedBlock block = path->leaf->piece();
  bytes_ -= block.OutsideBytes(place, place + 1);
  block.Erase(place);
  index_.Erase(hash, path->leaf->number());
  Count(*path, static_cast<uint64_t>(-1));
  Settle(path);
}

void SortedTree::EraseRange(uint64_t begin, uint64_t end) {
  DCHECK_LE(end, size_);
  while (begin < end) {
    uint64_t rank = begin;
    Path path;
    Descend(&path, [&rank](const Inner& inner) { return IndexOf(inner, &rank); });
    const SortedBlock block = path.leaf->piece();
    const auto first = static_cast<uint32_t>(rank);
    const auto last = static_cast<uint32_t>(std::min<uint64_t>(rank + end - begin, block.size()));
    absl::InlinedVector<uint64_t, 64> hashes;
    size_t used = block.used();
    for (uint32_t i = first; i < last; ++i) used -= block.SizeAt(i);
    block.ForEach(first, last, /*backwards=*/false, [&](const ScoredMember& gone) {
      bytes_ -= SortedBlock::BytesOutside(gone.member);
      hashes.push_back(HashKey(gone.member));
      index_.Prefetch(hashes.back());
    });
    for (const uint64_t hash : hashes) index_.Erase(hash, path.leaf->number());
    const uint32_t rest = block.size() - (last - first);
    Leaf* const leaf = Nodes::NewLeaf(SortedBlock::RoomFor(rest, used, block.width()), path.leaf->number());
    leaf->piece().Take(block, 0, first);
    leaf->piece().Take(block, last, block.size());
    block.DropOutside(first, last);
    ReplaceLeaf(&path, leaf);
    Count(path, uint64_t{first} - last);
    Settle(&path);
    end -= last - first;
  }
}

void SortedTree::Settle(Path* path) {
  Leaf* const leaf = path->leaf;
  const SortedBlock block = leaf->piece();
  if (block.size() == 0 && path->depth > 0) {
    FreeNumber(leaf->number());
    bytes_ -= Nodes::BytesOf(leaf);
    std::free(leaf);
    return RemoveChild(*path, path->depth);
  }
  const size_t wanted = block.RoomNeeded();
  if (wanted < kJoinBelow && path->depth > 0 && JoinLeaf(*path)) return;
  if (Nodes::IsTooLarge(*leaf)) ReplaceLeaf(path, Nodes::Resized(*leaf, wanted));
}

bool SortedTree::JoinLeaf(const Path& path) {
  Inner* const parent = path.nodes[path.depth - 1];
  if (parent->count < 2) return false;
  const uint32_t at = path.indexes[path.depth - 1];
  const uint32_t left = at + 1 < parent->count ? at : at - 1;
  auto* const first = static_cast<Leaf*>(parent->children[left].node);
  auto* const second = static_cast<Leaf*>(parent->children[left + 1].node);
  const SortedBlock a = first->piece();
  const SortedBlock b = second->piece();
  const size_t together = a.RoomJoined(b);
  if (together > kJoinUpTo) return false;
  const bool first_keeps = a.size() >= b.size();
  const uint32_t gone = (first_keeps ? second : first)->number();
  Leaf* const joined = Nodes::NewLeaf(together, (first_keeps ? first : second)->number());
  joined->piece().Take(a, 0, a.size());
  joined->piece().Take(b, 0, b.size());
  const SortedBlock& moved = first_keeps ? b : a;
  Renumber(moved, 0, moved.size(), gone, joined->number());
  FreeNumber(gone);
  SetLeaf(joined);
  bytes_ += Nodes::BytesOf(joined) - Nodes::BytesOf(first) - Nodes::BytesOf(second);
  Nodes::DropCopied(first);
  Nodes::DropCopied(second);
  parent->children[left].node = joined;
  parent->children[left].sum.members = joined->piece().size();
  RemoveFrom(parent, left + 1);
  JoinInner(path, path.depth);
  return true;
}

void SortedTree::RemoveFrom(Inner* inner, uint32_t at) {
  // What is before the second child becomes the first one's, and then that of who is first.
  Separator& separator = inner->children[at == 0 && inner->count > 1 ? 1 : at].sum.begin;
  bytes_ -= separator.bytes();
  std::exchange(separator, {}).Drop();
  inner->Remove(at);
}

void SortedTree::RemoveChild(const Path& path, size_t depth) {
  Inner* const inner = path.nodes[depth - 1];
  RemoveFrom(inner, path.indexes[depth - 1]);
  if (inner->count > 0) return JoinInner(path, depth);
  bytes_ -= Nodes::BytesOf(inner);
  std::free(inner);
  if (depth > 1) return RemoveChild(path, depth - 1);
  // Nothing is left at all.
  root_ = Nodes::NewLeaf(SortedBlock::RoomFor(1, 0), 0);
  bytes_ += Nodes::BytesOf(root_);
  BeginNumbers();
}

void SortedTree::JoinInner(const Path& path, size_t depth) {
  if (depth == 1) return LowerRoot();
  Inner* const inner = path.nodes[depth - 1];
  Inner* const parent = path.nodes[depth - 2];
  if (inner->count >= kFanout / 4 || parent->count < 2) return;
  const uint32_t at = path.indexes[depth - 2];
  const uint32_t left = at + 1 < parent->count ? at : at - 1;
  auto* const first = static_cast<Inner*>(parent->children[left].node);
  auto* const second = static_cast<Inner*>(parent->children[left + 1].node);
  const uint32_t middle = first->count;
  const uint32_t together = middle + second->count;
  if (together > kFanout * 3 / 4) return;
  Inner* const joined = Nodes::NewInner(inner->level, together);
  joined->Take(*first, 0, first->count);
  joined->Take(*second, 0, second->count);
  bytes_ += Nodes::BytesOf(joined) - Nodes::BytesOf(first) - Nodes::BytesOf(second);
  Nodes::DropCopied(first);
  Nodes::DropCopied(second);
  // What the second began with is now between two children.
  joined->children[middle].sum.begin = std::exchange(parent->children[left + 1].sum.begin, {});
  parent->children[left].node = joined;
  parent->children[left].sum.members += parent->children[left + 1].sum.members;
  parent->Remove(left + 1);
  JoinInner(path, depth - 1);
}

void SortedTree::LowerRoot() {
  while (root_->level != 0 && static_cast<Inner*>(root_)->count == 1) {
    auto* const root = static_cast<Inner*>(root_);
    bytes_ -= Nodes::BytesOf(root);
    root_ = root->children[0].node;
    Nodes::DropCopied(root);
  }
  if (root_->level == 0) BeginNumbers();
}

// The only leaf begins the numbers anew, so that the places of many do not stay.
void SortedTree::BeginNumbers() {
  auto* const leaf = static_cast<Leaf*>(OwnNode(&root_));
  while (leaves_.DropLast()) {
  }
  free_numbers_ = 0;
  leaves_.Push(reinterpret_cast<uint64_t>(leaf));
  const uint32_t before = leaf->number();
  leaf->set_number(0);
  if (before != 0) Renumber(leaf->piece(), 0, leaf->piece().size(), before, 0);
}

}  // namespace skein::storage
