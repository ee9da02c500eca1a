// A large hash: a tree of packed pairs in the order of their fields' hashes.
//
// A leaf is a block of about a kilobyte. For each child, inner nodes store the first hash, the number of fields and the
// earliest expiration. Lookups by name, rank or next expiration therefore take logarithmic time. A cursor is a position
// in hash order, and stays valid across changes.
//
// Trees are copy-on-write: a snapshot, copy or migration only takes a reference. A writer copies each shared node on
// its path once, so shared nodes never change. The thread that drops the last reference frees a node.
//
// Thread: one writer; any thread may read and drop a reference that it holds.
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

  // Creates an empty tree with one reference. Release each reference with Drop.
  static HashTree* New();

  // ---- Reading. `hash` is HashKey(field).
  uint64_t size() const { return size_; }
  // Allocated bytes, including shared parts.
  size_t bytes() const { return bytes_; }
  bool Find(std::string_view field, uint64_t hash, FoundField* found) const;
  // The leaf that would hold the field.
  PackedPairs PieceOf(uint64_t hash) const;
  // In the order of hashes.
  void ForEach(Visit fn) const;
  void ForEachPiece(VisitPiece fn) const;
  // Visits complete leaves from `cursor` on, until `count` fields have been visited. Returns the next cursor, which has
  // 27 bits and is 0 at the start and the end. A field that exists throughout the scan is always visited.
  uint64_t Scan(uint64_t cursor, size_t count, Visit fn) const;
  // The leaf of the field at this rank, < size(), in the order of ForEach. *rank becomes its place there.
  PackedPairs PieceAt(uint64_t* rank) const;
  // Visits up to `most` fields that expire at or before `now`.
  void ForEachDue(UnixMillis now, size_t most, Visit fn) const;
  // No field expires before this time, which has a precision of seconds; kNoExpiry if none has a TTL.
  UnixMillis NextExpiry() const;
  // Whether any field has a TTL.
  bool expires() const { return timed_ && NextExpiry() != kNoExpiry; }

  // ---- Changing. `pair` must not point into this tree.
  // Sets value and time of the field. True if it is new.
  bool Set(const FieldValue& pair, uint64_t hash);
  // Sets the field's expiration time; kNoExpiry clears it. Returns false if the field is missing.
  bool SetExpiry(std::string_view field, uint64_t hash, UnixMillis at);
  // False if there is no such field.
  bool Erase(std::string_view field, uint64_t hash);

 private:
  friend SharedTree;

  // The summary that an inner node stores for each child.
  struct Sum {
    uint64_t first;   // its first position in hash order
    uint32_t fields;  // below it
    uint32_t due;     // a lower bound for their expiration, in seconds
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

  // These find the child for a position in hash order, and the end of a child's range. `end` is that of the node's
  // range, and is above `order`.
  static uint32_t IndexOf(const Inner& inner, uint64_t order, uint64_t end);
  static uint64_t EndOf(const Inner& inner, uint32_t at, uint64_t end);
  // The earliest expiration in a subtree.
  static uint32_t DueBelow(const Inner& inner);
  static void RemoveChildAt(Inner* inner, uint32_t at);
  static Child Describe(uint64_t first, Node* node);
  // The leaf for a position in hash order, and the end of its range.
  const Leaf* LeafOf(uint64_t order, uint64_t* end) const;
  // Finds the path to that leaf, copying any shared nodes on it.
  Leaf* Descend(uint64_t order, Path* path);
  // Updates the summaries in the leaf's ancestors.
  void Update(const Path& path);
  // Enlarges or splits a leaf that needs `room` bytes. After a split, either half may still be too small.
  void MakeRoom(const Path& path, size_t room);
  void Resize(const Path& path, size_t room);
  // Returns false if all fields of the leaf have the same position in hash order.
  bool Split(const Path& path);
  void InsertChild(const Path& path, size_t depth, const Child& child);
  void RemoveChild(const Path& path, size_t depth);
  // After a removal: merges small neighbours and releases excess capacity.
  void Settle(const Path& path);
  void JoinInner(const Path& path, size_t depth);
  void LowerRoot();
  Node** PlaceOf(const Path& path, size_t depth);

  bool timed_ = false;  // some field has, or once had, a TTL
  uint64_t size_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_HASH_TREE_H_
