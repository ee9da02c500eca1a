// A large sorted set: a tree of packed members in the order of score and member, and an index that knows in which leaf
// a member is.
//
// A leaf is a piece of about a kilobyte; inner nodes have for each child what it begins with and how many members there
// are, so that ranks, ranges and their counts take logarithmic time. Each leaf has a number, which the index has for
// its members: a leaf that is replaced changes one place, where the leaf of that number stands.
//
// Trees are shared, not copied, as those of hashes are (storage/values/hash_tree.h): who changes a tree that others
// read as well replaces the nodes on its way, once each. A share that is only read has no index.
//
// Thread: one changes; any may read and drop a share that it was given.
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

  // An empty one with one owner. Whoever has a share gives it up with Drop.
  static SortedTree* New();
  // A tree of the same content that can be read in order, and no more: no Find, Scan or change. It costs nothing to who
  // changes this one but the nodes that he changes.
  SortedTree* ShareToRead() const;
  // As those of SharedTree, including the index.
  static void Drop(SortedTree* tree);
  static bool DropSome(SortedTree* tree, size_t leaves);
  [[nodiscard]] static SortedTree* Relocate(SortedTree* tree, uint64_t* cursor, Relocator* relocator);

  // ---- Reading. `hash` is HashKey(member).
  uint64_t size() const { return size_; }
  // What it takes in memory, as the allocator counts; what it shares with others included.
  size_t bytes() const;
  bool Find(std::string_view member, uint64_t hash, double* score) const;
  // Hints the memory that Find reads: first of the index, then of the leaf.
  void Prefetch(uint64_t hash) const { index_.Prefetch(hash); }
  void PrefetchLeaf(uint64_t hash) const;
  // How many members stand before this place.
  uint64_t CountBefore(const SortedBound& bound) const;
  // The member at this rank, < size().
  ScoredMember At(uint64_t rank, NumberText* scratch) const;
  void ForEach(Visit fn) const;
  // Those of the ranks [begin, end), from the first on or from the last back.
  void ForEach(uint64_t begin, uint64_t end, bool backwards, Visit fn) const;
  // From `cursor` on until about `count` members have been shown, in an order of their own. Returns where to go on, 0
  // after the last. What is there from the first call (0) to the last is shown, whatever changes meanwhile.
  uint64_t Scan(uint64_t cursor, size_t count, Visit fn) const;

  // ---- Changing. What is given holds no views of this tree.
  // Sets the score of the member. True if it is new.
  bool Set(const ScoredMember& member, uint64_t hash);
  // False if there is no such member.
  bool Erase(std::string_view member, uint64_t hash);
  // Those of the ranks [begin, end).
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
  struct Plain {  // what the places of leaves own: nothing
    static void Prefetch(uint64_t) {}
    static void Share(uint64_t) {}
    static void Drop(uint64_t) {}
  };

  SortedTree() = default;
  // Another head over the same nodes.
  SortedTree(const SortedTree& other);
  ~SortedTree() = default;

  // ---- Nodes (sorted_tree_nodes.cc)
  // The child to which this place belongs.
  static uint32_t IndexOf(const Inner& inner, const SortedBound& bound);
  // The child of this rank, which becomes the rank within it.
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
  // The places [begin, end) of a piece belong to another leaf than the index says.
  void Renumber(const SortedBlock& block, uint32_t begin, uint32_t end, uint32_t from, uint32_t to);

  // ---- Changing
  // The nodes from the root to a leaf, each owned by this tree alone: `choose(inner)` says which child to take.
  template <typename F>
  void Descend(Path* path, F&& choose);
  void DescendTo(const SortedBound& bound, Path* path);
  Node** PlaceOf(const Path& path, size_t depth);
  // So many members more below each node on the way; wraps around for less.
  void Count(const Path& path, uint64_t gained);
  void ReplaceLeaf(Path* path, Leaf* leaf);
  void Insert(const ScoredMember& member, uint64_t hash);
  // The same, at a place in a leaf that is full.
  void Split(Path path, uint32_t place, const ScoredMember& member, uint64_t hash);
  void InsertChild(const Path& path, size_t depth, const Child& child);
  void EraseAt(Path* path, uint32_t place, uint64_t hash);
  // After members have gone: joins small neighbours, gives back what is too much.
  void Settle(Path* path);
  bool JoinLeaf(const Path& path);
  void RemoveFrom(Inner* inner, uint32_t at);
  void RemoveChild(const Path& path, size_t depth);
  void JoinInner(const Path& path, size_t depth);
  void LowerRoot();

  uint64_t size_ = 0;
  uint64_t bytes_ = 0;         // of the nodes, and what they have outside
  SharedArray<Plain> leaves_;  // by number; for a free one the next that is free
  uint32_t free_numbers_ = 0;  // the first of them, counted from one
  MemberIndex index_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SORTED_TREE_H_
