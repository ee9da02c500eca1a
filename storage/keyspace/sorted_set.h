// A sorted set as an entry holds it: packed within the entry, or in a tree of its own; in both in the order of score
// and member.
//
// It is packed while it may be called "listpack" (the directives zset-max-listpack-*), and while it is small. Thread:
// the shard's; an entry that is in no table may be read and made on any.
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

  // entry.type() == kSortedSet.
  explicit SortedSet(const Entry& entry);

  uint64_t size() const { return tree_ != nullptr ? tree_->size() : block_.size(); }
  bool Find(std::string_view member, double* score) const;
  bool Contains(std::string_view member) const {
    double score;
    return Find(member, &score);
  }
  // Hints what leads to such a member of a large one, which is returned for PrefetchLeaf; null: a small one.
  const SortedTree* Prefetch(uint64_t hash) const {
    if (tree_ != nullptr) tree_->Prefetch(hash);
    return tree_;
  }
  // How many members stand before this place.
  uint64_t CountBefore(const SortedBound& bound) const {
    return tree_ != nullptr ? tree_->CountBefore(bound) : block_.CountBefore(bound);
  }
  // Those between two members, where all have one score. Where they have not, it means little, and of a packed one
  // exactly what it does in Redis, which also looks from the other end when it goes `backwards`.
  RankRange Between(const LexBound& min, const LexBound& max, bool backwards) const;
  // The member at this rank, < size(). A view of the entry, or of *scratch.
  ScoredMember At(uint64_t rank, NumberText* scratch) const {
    return tree_ != nullptr ? tree_->At(rank, scratch) : block_.At(static_cast<uint32_t>(rank), scratch);
  }
  void ForEach(Visit fn) const;
  // Those of a range, from its first member on or from its last one back.
  void ForEach(const RankRange& range, bool backwards, Visit fn) const;
  // As SortedTree::Scan; a packed one is shown whole.
  uint64_t Scan(uint64_t cursor, size_t count, Visit fn) const;

 private:
  const SortedTree* tree_ = nullptr;  // null: packed
  SortedBlock block_;
};

// Makes and changes sorted sets. What it returns in place of an entry that was given replaces it; the old one is gone.
class SortedSetOps {
 public:
  // An entry with an empty one, which has room for `bytes` of members (SortedBlock::RoomFor) if they are few; the
  // caller owns it until it is in a table.
  static Entry* New(std::string_view key, UnixMillis expire_at, uint32_t access, size_t bytes = 0);
  // One of these, which are different and in their order.
  static Entry* Of(std::string_view key, std::span<const ScoredMember> members, const SortedSetLimits& limits);
  // What Set would make of these members and their scores without limits, built in one pass and without a key. Null
  // unless they are different, in order, and fit into the entry. No score is NaN.
  static Entry* TryPack(std::span<const ListElement> members, std::span<const double> scores);
  // Sets the score of the member, which is no view of the entry. *added: it is new.
  static Entry* Set(Entry* entry, const ScoredMember& member, const SortedSetLimits& limits, bool* added);
  static Entry* Erase(Entry* entry, std::string_view member, bool* erased);
  static Entry* EraseRange(Entry* entry, const RankRange& range);
  // One that was made under other limits.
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
