// A large list: a tree of packed elements in their order.
//
// A leaf is a piece of 1 to 14 KiB; inner nodes know for each child how many elements are below it. So the
// n-th element is found in logarithmic time, and so are the places where a range is cut out.
//
// Trees are copy-on-write: a snapshot, copy or migration only takes a reference. A writer copies each shared node on
// its path once (storage/values/shared_nodes.h).
//
// Thread: one writer; any thread may read and drop a reference that it holds.
#ifndef SKEIN_STORAGE_VALUES_LIST_TREE_H_
#define SKEIN_STORAGE_VALUES_LIST_TREE_H_

#include <cstddef>
#include <cstdint>

#include "absl/functional/function_ref.h"
#include "storage/values/list_element.h"
#include "storage/values/packed_elements.h"
#include "storage/values/shared_nodes.h"
#include "storage/values/shared_tree.h"

namespace skein::storage {

class ListTree : public SharedTree<ListTree> {
 public:
  // Called for each element; returns whether to continue.
  using Visit = absl::FunctionRef<bool(const ListElement&)>;

  // Creates an empty tree with one reference. Release each reference with Drop.
  static ListTree* New();
  // Creates a tree from elements that fit into one leaf. It points to their outside allocations without taking
  // references (see PackedElements::ShareOutside).
  static ListTree* Of(const PackedElements& elements);

  // ---- Reading. Indexes are counted from 0.
  uint64_t size() const { return sum_.elements; }
  // Allocated bytes, including shared parts.
  size_t bytes() const;
  // The size of the elements as one listpack, without its header and terminator.
  uint64_t listpack_bytes() const { return sum_.listpack; }
  // If all elements are in one block, sets *piece to it and returns true.
  bool InOnePiece(PackedElements* piece) const;
  ListElement At(uint64_t index) const;
  // The elements [first, last).
  void ForEach(uint64_t first, uint64_t last, Visit fn) const;
  void ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const;

  // ---- Changing. `element` must not point into this tree.
  // kLarge: a tree of long elements or of more than a megabyte grows by larger leaves, which take less memory and
  // longer to search.
  enum class Leaves : uint8_t { kSmall, kLarge };
  // The new element gets this index, <= size().
  void Insert(uint64_t index, const ListElement& element, Leaves leaves = Leaves::kSmall);
  void Set(uint64_t index, const ListElement& element);
  void Erase(uint64_t index);
  // Removes the elements [first, last). Returns them as a tree with one reference, which may only be dropped.
  ListTree* Cut(uint64_t first, uint64_t last);

 private:
  friend SharedTree;

  // The totals of a subtree.
  struct Sum {
    Sum& operator+=(const Sum& other) {
      elements += other.elements;
      memory += other.memory;
      listpack += other.listpack;
      return *this;
    }
    // Unsigned wrap-around cancels out when the result is added.
    Sum operator-() const { return {0 - elements, 0 - memory, 0 - listpack}; }
    uint64_t elements = 0, memory = 0, listpack = 0;
  };
  static constexpr uint32_t kFanout = 63;  // a node takes two kilobytes then
  using Nodes = SharedNodes<PackedElements, Sum, kFanout>;
  using Node = Nodes::Node;
  using Leaf = Nodes::Leaf;
  using Inner = Nodes::Inner;
  using Child = Nodes::Child;
  struct Path;

  ListTree() = default;
  ListTree(const ListTree&) = default;

  static Sum SumOf(const Node* node);
  static Sum SumOf(const ListElement& element);
  // Finds the child that holds *index, and makes *index relative to it. `elements`: the total below `inner`.
  static uint32_t FindChild(const Inner* inner, uint64_t elements, uint64_t* index);
  static bool Show(const Node* node, uint64_t elements, uint64_t first, uint64_t last, Visit fn);
  static bool ShowBackwards(const Node* node, uint64_t elements, uint64_t first, uint64_t last, Visit fn);

  // Finds the path to the leaf of this index, < size() or 0, copying any shared nodes on it.
  Path Descend(uint64_t index);
  Node** PlaceOf(const Path& path, size_t depth);
  // Adds `change` to the totals of the leaf's ancestors and of the tree.
  void Add(const Path& path, const Sum& change);
  // Enlarges or splits the leaf for `bytes` more.
  void MakeRoom(const Path& path, size_t bytes);
  // Inserts a sibling of the node at this depth of the path, and recomputes the ancestors' totals.
  void InsertBeside(Path path, size_t depth, bool behind, Node* node);
  // After a removal: deletes an empty leaf, merges small ones and releases excess capacity.
  void Settle(const Path& path);
  // The same for an inner node whose children have changed. Also recomputes the totals.
  void SettleInner(const Path& path, size_t depth);
  // Replaces a child and its right sibling with one node.
  static void Join(Inner* parent, uint32_t left, Node* joined);

  Sum sum_;  // of the root
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_LIST_TREE_H_
