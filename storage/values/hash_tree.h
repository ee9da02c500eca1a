// A large hash: a tree of packed pairs in the order of their fields' hashes.
//
// A leaf is a piece of about a kilobyte; inner nodes have for each child the first hash below it, how many fields there
// are and when the first of them goes. So a field, the n-th field and the next one to expire are found in logarithmic
// time, and a cursor is a place in the order of hashes, which stays right however the tree changes.
//
// Trees are shared, not copied: a snapshot, a copy or a migration takes a share, which costs nothing. Whoever changes a
// tree that others read as well replaces the nodes on its way, once each; what nobody reads any more is freed by who
// drops it last, on whatever thread. A node with several owners never changes.
//
// Thread: one changes; any may read and drop a share that it was given.
#ifndef SKEIN_STORAGE_VALUES_HASH_TREE_H_
#define SKEIN_STORAGE_VALUES_HASH_TREE_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"
#include "storage/values/packed_pairs.h"
#include "storage/values/shared_nodes.h"
#include "storage/values/shared_tree.h"

namespace skein::storage {

class HashTree : public SharedTree<HashTree> {
 public:
  using Visit = absl::FunctionRef<void(const FieldValue&)>;
  using VisitPiece = absl::FunctionRef<void(PackedPairs)>;

  // An empty one with one owner. Whoever has a share gives it up with Drop.
  static HashTree* New();

  // ---- Reading. `hash` is HashKey(field).
  uint64_t size() const { return size_; }
  // What it takes in memory, as the allocator counts; what it shares with others included.
  size_t bytes() const { return bytes_; }
  bool Find(std::string_view field, uint64_t hash, FoundField* found) const;
  // The leaf where such a field stands, if it is here.
  PackedPairs PieceOf(uint64_t hash) const;
  // In the order of hashes.
  void ForEach(Visit fn) const;
  void ForEachPiece(VisitPiece fn) const;
  // Whole leaves from `cursor` on until `count` fields have been shown. Returns where to go on, 0 after the last one.
  // What is there from the first call (0) to the last is shown, whatever changes meanwhile.
  uint64_t Scan(uint64_t cursor, size_t count, Visit fn) const;
  // The leaf of the field at this rank, < size(), in the order of ForEach. *rank becomes its place there.
  PackedPairs PieceAt(uint64_t* rank) const;
  // Up to `most` fields whose time is `now` or earlier.
  void ForEachDue(UnixMillis now, size_t most, Visit fn) const;
  // At this time, to the second, no field has gone yet; kNoExpiry if none ever will.
  UnixMillis NextExpiry() const;
  // Whether any will.
  bool expires() const { return timed_ && NextExpiry() != kNoExpiry; }

  // ---- Changing. `pair` holds no views of this tree.
  // Sets value and time of the field. True if it is new.
  bool Set(const FieldValue& pair, uint64_t hash);
  // The field goes at this time; kNoExpiry: not by itself. False if there is no such field.
  bool SetExpiry(std::string_view field, uint64_t hash, UnixMillis at);
  // False if there is no such field.
  bool Erase(std::string_view field, uint64_t hash);

 private:
  friend SharedTree;

  // What an inner node has for a child.
  struct Sum {
    uint64_t first;   // the first order that belongs there
    uint32_t fields;  // below it
    uint32_t due;     // in seconds, when the first of them goes at the earliest
  };
  // Children of an inner node, which then takes one and a half kilobytes.
  static constexpr uint32_t kFanout = 63;
  using Nodes = SharedNodes<PackedPairs, Sum, kFanout>;
  using Node = Nodes::Node;
  using Leaf = Nodes::Leaf;
  using Inner = Nodes::Inner;
  using Child = Nodes::Child;
  struct Path;

  HashTree() = default;
  HashTree(const HashTree&) = default;

  // The child for this order, which is below `end`, where the node ends; and where the child ends.
  static uint32_t IndexOf(const Inner& inner, uint64_t order, uint64_t end);
  static uint64_t EndOf(const Inner& inner, uint32_t at, uint64_t end);
  // When the first field below a node goes.
  static uint32_t DueBelow(const Inner& inner);
  static void RemoveChildAt(Inner* inner, uint32_t at);
  static Child Describe(uint64_t first, Node* node);
  // The leaf of this order, and where it ends.
  const Leaf* LeafOf(uint64_t order, uint64_t* end) const;
  // The nodes from the root to the leaf of this order, each owned by this tree alone.
  Leaf* Descend(uint64_t order, Path* path);
  // What the nodes above the leaf say of it.
  void Update(const Path& path);
  // The leaf needs this much room: enlarges or splits it. After a split, either half may need room again.
  void MakeRoom(const Path& path, size_t room);
  void Resize(const Path& path, size_t room);
  // False if all fields of the leaf have one order.
  bool Split(const Path& path);
  void InsertChild(const Path& path, size_t depth, const Child& child);
  void RemoveChild(const Path& path, size_t depth);
  // After a field has gone: joins small neighbours, gives back what is too much.
  void Settle(const Path& path);
  void JoinInner(const Path& path, size_t depth);
  void LowerRoot();
  Node** PlaceOf(const Path& path, size_t depth);

  bool timed_ = false;  // some field has, or once had, a time to go at
  uint64_t size_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_HASH_TREE_H_
