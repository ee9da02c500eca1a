// A large sorted set: a tree of packed members in the order of score and member, and an index that knows in which leaf
// a member is.
//
// A leaf is a block of about a kilobyte. For each child, inner nodes store its lower bound and number of members, so
// ranks, ranges and counts take logarithmic time. The index refers to leaves by number, so replacing a leaf updates
// only one pointer, in the table of leaves.
//
// Trees are copy-on-write, like those of hashes (storage/values/hash_tree.h). A read-only copy has no index.
//
// Thread: one writer; any thread may read and drop a reference that it holds.
#ifndef SKEIN_STORAGE_VALUES_SORTED_TREE_H_
#define SKEIN_STORAGE_VALUES_SORTED_TREE_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/values/member_index.h"
#include "storage/values/shared_array.h"
#include "storage/values/shared_tree.h"
#include "storage/values/sorted_block.h"

namespace skein::storage {

class SortedTree : public SharedTree<SortedTree> {
 public:
  using Visit = absl::FunctionRef<void(const ScoredMember&)>;

  // Creates an empty tree with one reference. Release each reference with Drop.
  static SortedTree* New();
  // A copy that supports only reading in order: no Find, Scan or changes. A writer of the original then has to copy
  // only the nodes that it changes.
  SortedTree* ShareToRead() const;
  // As those of SharedTree, including the index.
  static void Drop(SortedTree* tree);
  static bool DropSome(SortedTree* tree, size_t leaves);
  [[nodiscard]] static SortedTree* Relocate(SortedTree* tree, uint64_t* cursor, Relocator* relocator);

  // ---- Reading. `hash` is HashKey(member).
  uint64_t size() const { return size_; }
  // Allocated bytes, including shared parts.
  size_t bytes() const;
  bool Find(std::string_view member, uint64_t hash, double* score) const;
  // Prefetches the memory that Find reads: first of the index, then of the leaf.
  void Prefetch(uint64_t hash) const { index_.Prefetch(hash); }
  void PrefetchLeaf(uint64_t hash) const;
  // The number of members before the bound.
  uint64_t CountBefore(const SortedBound& bound) const;
  // The member at this rank, < size().
  ScoredMember At(uint64_t rank, NumberText* scratch) const;
  void ForEach(Visit fn) const;
  // Visits the ranks [begin, end), in ascending or descending order.
  void ForEach(uint64_t begin, uint64_t end, bool backwards, Visit fn) const;
  // Visits about `count` members, in no particular order. Returns the next cursor, which is 0 at the start and the end.
  // A member that exists throughout the scan is always visited.
  uint64_t Scan(uint64_t cursor, size_t count, Visit fn) const;

  // ---- Changing. Arguments must not point into this tree.
  // Sets the score of the member. True if it is new.
  bool Set(const ScoredMember& member, uint64_t hash);
  // False if there is no such member.
  bool Erase(std::string_view member, uint64_t hash);
  // Erases the ranks [begin, end).
  void EraseRange(uint64_t begin, uint64_t end);

 private:
  friend SharedTree;

  class Separator;
  struct Sum;
  // Children of an inner node, which then takes one and a half kilobytes.
  static constexpr uint32_t kFanout = 63;
  using Nodes = SharedNodes<SortedBlock, Sum, kFanout>;
  using Node = Nodes::Node;
  using Leaf = Nodes::Leaf;
  using Inner = Nodes::Inner;
  using Child = Nodes::Child;
  struct Path;
  struct Plain {  // the table of leaves holds no references
    static void Prefetch(uint64_t) {}
    static void Share(uint64_t) {}
    static void Drop(uint64_t) {}
  };

  SortedTree() = default;
  // Another head over the same nodes.
  SortedTree(const SortedTree& other);
  ~SortedTree() = default;

  // ---- Nodes (sorted_tree_nodes.cc)
  // The child that contains the bound.
  static uint32_t IndexOf(const Inner& inner, const SortedBound& bound);
  // Finds the child that holds *rank, and makes *rank relative to it.
  static uint32_t IndexOf(const Inner& inner, uint64_t* rank);
  static void Show(const Node* node, uint64_t begin, uint64_t end, bool backwards, Visit fn);
  static uint64_t CountOf(const Node* node);
  // The node in this place, replaced by a copy if others have a share in it.
  Node* OwnNode(Node** place);

  // ---- Leaves by their numbers
  const Leaf* LeafOf(uint32_t number) const;
  bool CanNumber() const;  // whether there is a free one
  uint32_t Number();
  void FreeNumber(uint32_t number);
  void BeginNumbers();
  void SetLeaf(Leaf* leaf);
  // Updates the index after the members [begin, end) of a block have moved to another leaf.
  void Renumber(const SortedBlock& block, uint32_t begin, uint32_t end, uint32_t from, uint32_t to);

  // ---- Changing
  // Finds a path to a leaf, copying any shared nodes on it. `choose(inner)` selects each child.
  template <typename F>
  void Descend(Path* path, F&& choose);
  void DescendTo(const SortedBound& bound, Path* path);
  Node** PlaceOf(const Path& path, size_t depth);
  // Adds `gained` to the member counts along the path. A decrease is passed as a wrapped-around value.
  void Count(const Path& path, uint64_t gained);
  void ReplaceLeaf(Path* path, Leaf* leaf);
  void Insert(const ScoredMember& member, uint64_t hash);
  // Inserts into a full leaf by splitting it.
  void Split(Path path, uint32_t place, const ScoredMember& member, uint64_t hash);
  void InsertChild(const Path& path, size_t depth, const Child& child);
  void EraseAt(Path* path, uint32_t place, uint64_t hash);
  // After a removal: merges small neighbours and releases excess capacity.
  void Settle(Path* path);
  bool JoinLeaf(const Path& path);
  void RemoveFrom(Inner* inner, uint32_t at);
  void RemoveChild(const Path& path, size_t depth);
  void JoinInner(const Path& path, size_t depth);
  void LowerRoot();

  uint64_t size_ = 0;
  uint64_t bytes_ = 0;         // of the nodes, and what they have outside
  SharedArray<Plain> leaves_;  // by number; unused numbers form a free list
  uint32_t free_numbers_ = 0;  // the head of the free list, plus one
  MemberIndex index_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SORTED_TREE_H_
