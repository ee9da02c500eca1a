// The sorted set type: packed into its entry, or stored in a separate tree. Both are ordered by score, then member.
//
// It is packed while it is small and within the zset-max-listpack-* limits. Thread: the shard's; any thread may create
// and read an entry that is in no table.
#ifndef SKEIN_STORAGE_KEYSPACE_SORTED_SET_H_
#define SKEIN_STORAGE_KEYSPACE_SORTED_SET_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "storage/keyspace/entry.h"
#include "storage/keyspace/limits.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/sorted_block.h"
#include "storage/values/sorted_tree.h"

namespace skein::storage {

// Members by their ranks: [begin, end).
struct RankRange {
  uint64_t begin = 0, end = 0;
  uint64_t size() const { return end - begin; }
};

// One end of a range of members, as ZRANGEBYLEX means it: "-", "+", "[member" or "(member".
struct LexBound {
  enum Kind : uint8_t { kBeforeAll, kBehindAll, kIncluded, kExcluded };
  Kind kind = kBeforeAll;
  std::string_view member;
};

// Reads the sorted set of an entry, which must not change meanwhile.
class SortedSet {
 public:
  using Visit = SortedTree::Visit;

  // Requires entry.type() == kSortedSet.
  explicit SortedSet(const Entry& entry);

  uint64_t size() const { return tree_ != nullptr ? tree_->size() : block_.size(); }
  bool Find(std::string_view member, double* score) const;
  bool Contains(std::string_view member) const {
    double score;
    return Find(member, &score);
  }
  // Prefetches the member's index page, and returns the tree for PrefetchLeaf. Returns null for a packed set.
  const SortedTree* Prefetch(uint64_t hash) const {
    if (tree_ != nullptr) tree_->Prefetch(hash);
    return tree_;
  }
  // The number of members before the bound.
  uint64_t CountBefore(const SortedBound& bound) const {
    return tree_ != nullptr ? tree_->CountBefore(bound) : block_.CountBefore(bound);
  }
  // The ranks of a lexicographic range. If scores differ, the result is unspecified, except that a packed set matches
  // Redis, which searches from the other end when going `backwards`.
  RankRange Between(const LexBound& min, const LexBound& max, bool backwards) const;
  // The member at this rank, < size(). A view of the entry, or of *scratch.
  ScoredMember At(uint64_t rank, NumberText* scratch) const {
    return tree_ != nullptr ? tree_->At(rank, scratch) : block_.At(static_cast<uint32_t>(rank), scratch);
  }
  void ForEach(Visit fn) const;
  // Visits a range in ascending or descending order.
  void ForEach(const RankRange& range, bool backwards, Visit fn) const;
  // Like SortedTree::Scan. A packed set is visited in one call.
  uint64_t Scan(uint64_t cursor, size_t count, Visit fn) const;

 private:
  const SortedTree* tree_ = nullptr;  // null: packed
  SortedBlock block_;
};

// Creates and changes sorted sets. A returned entry replaces the one passed in, which may have been freed.
class SortedSetOps {
 public:
  // Creates an empty sorted set, which the caller owns until it is in a table. Reserves `bytes` (SortedBlock::RoomFor)
  // if that is small.
  static Entry* New(std::string_view key, UnixMillis expire_at, uint32_t access, size_t bytes = 0);
  // Creates a sorted set from distinct members in sorted order.
  static Entry* Of(std::string_view key, std::span<const ScoredMember> members, const SortedSetLimits& limits);
  // Builds in one pass, without a key, what Set would build without limits. Returns null unless the members are
  // distinct, sorted, and fit into an entry. No score may be NaN.
  static Entry* TryPack(std::span<const ListElement> members, std::span<const double> scores);
  // Sets the score of the member, which must not point into the entry. *added: the member is new.
  static Entry* Set(Entry* entry, const ScoredMember& member, const SortedSetLimits& limits, bool* added);
  static Entry* Erase(Entry* entry, std::string_view member, bool* erased);
  static Entry* EraseRange(Entry* entry, const RankRange& range);
  // Adjusts the encoding of a value that was built under other limits.
  static Entry* ApplyLimits(Entry* entry, const SortedSetLimits& limits);

  static const ValueTypeRow kRow;

 private:
  friend class SortedSet;

  static char* Value(const Entry* entry) { return const_cast<char*>(entry->value()); }
  static Entry* ToTree(Entry* entry);
  // A larger entry, or a tree if `room` is too much for an entry.
  static Entry* MakeRoom(Entry* entry, size_t room);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_SORTED_SET_H_
