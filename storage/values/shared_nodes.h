// The reference-counted nodes of a copy-on-write tree. A reference is called a share. A shared node never changes.
//
// Leaves are packed blocks, and inner nodes hold a summary of each child's subtree. The tree itself decides the order,
// and when to split and merge nodes (storage/values/list_tree.h).
//
// A Piece has, as PackedElements: Make(at, room), room(), kMostRoom, ShareOutside(), DropOutside() and
// RelocateOutside(). A Sum that owns something has Share() and Drop().
//
// Thread: one thread changes a tree; any thread may read and drop a reference that it holds.
#ifndef SKEIN_STORAGE_VALUES_SHARED_NODES_H_
#define SKEIN_STORAGE_VALUES_SHARED_NODES_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <new>

#include "storage/base/memory.h"
#include "storage/base/prefetch.h"
#include "storage/base/relocator.h"

namespace skein::storage {

// Whether to move `needed` bytes out of an allocation of `allocated`. The margin keeps a large block from moving
// whenever one element comes or goes.
inline bool IsWorthShrinking(size_t needed, size_t allocated) {
  const size_t wanted = needed + needed / 32;
  // No size class is within an eighth of the next.
  return wanted <= allocated - allocated / 8 && AllocationSize(wanted) < allocated;
}

struct SharedNode {
  std::atomic<uint32_t> owners{1};
  uint8_t level = 0;  // 0: a leaf
  uint8_t count = 0;  // for an inner node: the number of children, and the capacity for them
  uint8_t capacity = 0;
  uint8_t spare = 0;
};

template <typename Piece, typename Sum, uint32_t kFanout>
struct SharedNodes {
  static_assert(kFanout <= UINT8_MAX);

  using Node = SharedNode;

  struct Leaf : Node {
    Piece piece() const { return Piece(bytes); }
    // 24 bits for the tree's own use, in the bytes that only inner nodes need otherwise.
    uint32_t number() const { return count | capacity << 8 | spare << 16; }
    void set_number(uint32_t number) {
      count = static_cast<uint8_t>(number);
      capacity = static_cast<uint8_t>(number >> 8);
      spare = static_cast<uint8_t>(number >> 16);
    }
    char bytes[];
  };

  struct Child {
    Node* node;
    Sum sum;
  };

  struct Inner : Node {
    void Insert(uint32_t at, const Child& child) {
      std::copy_backward(children + at, children + this->count, children + this->count + 1);
      children[at] = child;
      ++this->count;
    }
    void Remove(uint32_t at, uint32_t number = 1) {
      std::copy(children + at + number, children + this->count, children + at);
      this->count = static_cast<uint8_t>(this->count - number);
    }
    // Appends children of another node. The caller adjusts their reference counts.
    void Take(const Inner& from, uint32_t begin, uint32_t end) {
      std::copy(from.children + begin, from.children + end, children + this->count);
      this->count = static_cast<uint8_t>(this->count + end - begin);
    }
    Child children[];
  };

  static Leaf* NewLeaf(size_t room, uint32_t number = 0) {
    const size_t bytes = AllocationSize(sizeof(Leaf) + std::min(room, Piece::kMostRoom));
    auto* const leaf = new (Allocate(bytes)) Leaf;
    leaf->set_number(number);
    Piece::Make(leaf->bytes, std::min(bytes - sizeof(Leaf), Piece::kMostRoom));
    return leaf;
  }

  // Copies the leaf with another capacity, without taking references to its outside allocations.
  static Leaf* Resized(const Leaf& leaf, size_t room) {
    Leaf* const copy = NewLeaf(room, leaf.number());
    copy->piece().Take(leaf.piece(), 0, leaf.piece().size());
    return copy;
  }
  static bool IsTooLarge(const Leaf& leaf) {
    return IsWorthShrinking(sizeof(Leaf) + leaf.piece().RoomNeeded(), sizeof(Leaf) + leaf.piece().room());
  }

  static Inner* NewInner(uint8_t level, size_t children) {
    const size_t bytes = AllocationSize(sizeof(Inner) + children * sizeof(Child));
    auto* const inner = new (Allocate(bytes)) Inner;
    inner->level = level;
    inner->capacity = static_cast<uint8_t>(std::min<size_t>(kFanout, (bytes - sizeof(Inner)) / sizeof(Child)));
    return inner;
  }

  // As the allocator counts.
  static size_t BytesOf(const Node* node) {
    if (node->level == 0) return AllocationSize(sizeof(Leaf) + static_cast<const Leaf*>(node)->piece().room());
    return AllocationSize(sizeof(Inner) + node->capacity * sizeof(Child));
  }

  // Gives up a share.
  static void Drop(Node* node) {
    if (node->owners.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    if (node->level == 0) {
      static_cast<Leaf*>(node)->piece().DropOutside();
    } else {
      auto* const inner = static_cast<Inner*>(node);
      for (uint32_t i = 0; i < inner->count; ++i) {
        Drop(inner->children[i].node);
        DropSum(inner->children[i].sum);
      }
    }
    std::free(node);
  }

  // The same until *leaves leaves have been dropped; true if more is left, in a tree that cannot be read any more.
  static bool DropSome(Node* node, size_t* leaves) {
    if (*leaves == 0) return true;
    if (node->level == 0 || node->owners.load(std::memory_order_acquire) != 1) {
      Drop(node);
      --*leaves;
      return false;
    }
    auto* const inner = static_cast<Inner*>(node);
    for (; inner->count > 0; --inner->count) {
      if (DropSome(inner->children[inner->count - 1].node, leaves)) return true;
      DropSum(inner->children[inner->count - 1].sum);
    }
    std::free(inner);
    return false;
  }

  // Drops a node whose content the caller has copied to another node. The copy inherits the references to that content.
  static void DropCopied(Node* node) {
    // Pairs with the release in another thread's drop, so that its reads happen before the node is freed.
    if (node->owners.load(std::memory_order_acquire) == 1) return std::free(node);
    if (node->level == 0) {
      static_cast<Leaf*>(node)->piece().ShareOutside();
    } else {
      const auto* const inner = static_cast<Inner*>(node);
      for (uint32_t i = 0; i < inner->count; ++i) PrefetchToWrite(inner->children[i].node);
      for (uint32_t i = 0; i < inner->count; ++i) {
        inner->children[i].node->owners.fetch_add(1, std::memory_order_relaxed);
        ShareSum(inner->children[i].sum);
      }
    }
    Drop(node);
  }

  // Makes the node at `place` writable, by copying it if it is shared.
  static Node* Own(Node** place) {
    // Pairs with the release in another thread's drop, so that its reads happen before the node changes.
    return (*place)->owners.load(std::memory_order_acquire) == 1 ? *place : Replace(place);
  }

  // Relocates the unshared nodes from this one down, and calls moved(leaf) for each leaf that has moved. See
  // Relocator::VisitChildren.
  template <typename F>
  static bool Relocate(Node** place, uint64_t* cursor, Relocator* relocator, const F& moved) {
    if ((*place)->owners.load(std::memory_order_acquire) != 1) return true;
    const uint64_t hits = relocator->hits();
    Node* const node = *place = relocator->Relocate(*place);
    if (node->level == 0) {
      if (relocator->hits() != hits) moved(static_cast<Leaf*>(node));
      static_cast<Leaf*>(node)->piece().RelocateOutside(relocator);
      return true;
    }
    return relocator->VisitChildren(node->level, node->count, cursor, [&](uint32_t i) {
      Child& child = static_cast<Inner*>(node)->children[i];
      if constexpr (requires { child.sum.Relocate(relocator); }) child.sum.Relocate(relocator);
      return Relocate(&child.node, cursor, relocator, moved);
    });
  }

  // Visits the blocks of a subtree in order, and releases each after its visit.
  template <typename F>
  static void TakeApart(Node* node, F&& fn) {
    if (node->level == 0) {
      fn(static_cast<Leaf*>(node)->piece());
      return Drop(node);
    }
    // Exchanges the reference to the node for references to its children, so that a writer need not copy those that
    // have been visited.
    const auto* const inner = static_cast<Inner*>(node);
    const uint32_t count = inner->count;
    Child children[kFanout];
    std::copy_n(inner->children, count, children);
    DropCopied(node);
    for (uint32_t i = 0; i < count; ++i) {
      DropSum(children[i].sum);
      TakeApart(children[i].node, fn);
    }
  }

 private:
  static void ShareSum(const Sum& sum) {
    if constexpr (requires { sum.Share(); }) sum.Share();
  }
  static void DropSum(const Sum& sum) {
    if constexpr (requires { sum.Drop(); }) sum.Drop();
  }

  static Node* Replace(Node** place) {
    Node* const node = *place;
    if (node->level == 0) {
      const Piece piece = static_cast<Leaf*>(node)->piece();
      Leaf* const copy = NewLeaf(piece.room(), static_cast<Leaf*>(node)->number());
      std::memcpy(copy->bytes, static_cast<Leaf*>(node)->bytes, piece.room());
      *place = copy;
    } else {
      const auto* const inner = static_cast<Inner*>(node);
      Inner* const copy = NewInner(inner->level, inner->capacity);
      copy->Take(*inner, 0, inner->count);
      *place = copy;
    }
    DropCopied(node);
    return *place;
  }
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SHARED_NODES_H_
