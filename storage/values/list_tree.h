// A large list: a tree of packed elements in their order.
//
// A leaf is a piece of 1 to 14 KiB; inner nodes know for each child how many elements are below it. So the
// n-th element is found in logarithmic time, and so are the places where a range is cut out.
//
// Trees are shared, not copied: a snapshot, a copy or a migration takes a share, which costs nothing. Whoever changes a
// tree that others read as well replaces the nodes on its way, once each (storage/values/shared_nodes.h).
//
// Thread: one changes; any may read and drop a share that it was given.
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
  // Shown elements, until it returns false.
  using Visit = absl::FunctionRef<bool(const ListElement&)>;

  // An empty one with one owner. Whoever has a share gives it up with Drop.
  static ListTree* New();
  // One of these elements, which take no more than a leaf. What stands outside of them is now the tree's as well, which
  // nobody has counted (see PackedElements::ShareOutside).
  static ListTree* Of(const PackedElements& elements);

  // ---- Reading. Indexes are counted from 0.
  uint64_t size() const { return sum_.elements; }
  // What it takes in memory, as the allocator counts; what it shares with others included.
  size_t bytes() const;
  // What the elements would take in one listpack, without its head and end.
  uint64_t listpack_bytes() const { return sum_.listpack; }
  // Whether all elements stand in one piece, and which it is.
  bool InOnePiece(PackedElements* piece) const;
  ListElement At(uint64_t index) const;
  // The elements [first, last).
  void ForEach(uint64_t first, uint64_t last, Visit fn) const;
  void ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const;

  // ---- Changing. `element` is no part of this tree.
  // kLarge: a tree of long elements or of more than a megabyte grows by larger leaves, which take less memory and
  // longer to search.
  enum class Leaves : uint8_t { kSmall, kLarge };
  // It will stand at this index, <= size().
  void Insert(uint64_t index, const ListElement& element, Leaves leaves = Leaves::kSmall);
  void Set(uint64_t index, const ListElement& element);
  void Erase(uint64_t index);
  // Takes out the elements [first, last). Returns what is to be freed for it, with one owner, which holds nothing that
  // can be read.
  ListTree* Cut(uint64_t first, uint64_t last);

 private:
  friend SharedTree;

  // Of what is below a node.
  struct Sum {
    Sum& operator+=(const Sum& other) {
      elements += other.elements;
      memory += other.memory;
      listpack += other.listpack;
      return *this;
    }
    // Wraps around, and back when it is added.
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
  // The child below which this index is, which is counted from where that one begins then. `elements`: below `inner`.
  static uint32_t FindChild(const Inner* inner, uint64_t elements, uint64_t* index);
  static bool Show(const Node* node, uint64_t elements, uint64_t first, uint64_t last, Visit fn);
  static bool ShowBackwards(const Node* node, uint64_t elements, uint64_t first, uint64_t last, Visit fn);

  // The way to the leaf of this index, < size() or 0, each node on it owned by this tree alone.
  Path Descend(uint64_t index);
  Node** PlaceOf(const Path& path, size_t depth);
  // What the nodes above the leaf, and the tree, say of it changes by this much.
  void Add(const Path& path, const Sum& change);
  // Room for `bytes` more in the leaf: a larger one, or two.
  void MakeRoom(const Path& path, size_t bytes);
  // Puts a node beside the one at this depth of the path, and counts anew what the nodes above say.
  void InsertBeside(Path path, size_t depth, bool behind, Node* node);
  // After elements have gone from the leaf: removes an empty one, joins small ones, gives back what is too much.
  void Settle(const Path& path);
  // After children have come to or gone from the node at this depth: the same, and counts anew.
  void SettleInner(const Path& path, size_t depth);
  // Puts one node in the place of a child and the next one.
  static void Join(Inner* parent, uint32_t left, Node* joined);

  Sum sum_;  // of the root
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_LIST_TREE_H_
