// A hash as an entry holds it: packed within the entry, in the order in which its fields came, or in a tree of its own.
//
// It is packed while it may be called "listpack" (the directives hash-max-listpack-*), and while it is small. A set
// that is neither an "intset" nor small is held in the same way, with members for fields that have no value
// (storage/keyspace/set.h).
//
// Thread: the shard's; an entry that is in no table may be read and made on any.
#ifndef SKEIN_STORAGE_KEYSPACE_HASH_H_
#define SKEIN_STORAGE_KEYSPACE_HASH_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "storage/keyspace/entry.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/limits.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/hash_tree.h"
#include "storage/values/packed_pairs.h"

namespace skein::storage {

// Reads the hash of an entry, which must not change meanwhile.
class Hash {
 public:
  using Visit = HashTree::Visit;

  // Whether the entry holds a hash, or a set that is held as one.
  static bool IsIn(const Entry& entry) {
    return entry.type() == ValueType::kHash || (entry.type() == ValueType::kSet && entry.form() <= Entry::kFormTree);
  }
  // IsIn(entry).
  explicit Hash(const Entry& entry);

  uint64_t size() const { return tree_ != nullptr ? tree_->size() : pairs_.size(); }
  bool Find(std::string_view field, FoundField* found) const;
  bool Contains(std::string_view field) const;
  // Where such a field stands, if it is here. `hash` is HashKey(field).
  PackedPairs PieceOf(uint64_t hash) const { return tree_ != nullptr ? tree_->PieceOf(hash) : pairs_; }
  void ForEach(Visit fn) const;
  // The same pairs block by block, which saves an indirect call for each.
  void ForEachPiece(HashTree::VisitPiece fn) const { tree_ != nullptr ? tree_->ForEachPiece(fn) : fn(pairs_); }
  // As HashTree::Scan; a packed one is shown whole.
  uint64_t Scan(uint64_t cursor, size_t count, Visit fn) const;
  // The field at this place, < size(), in the order in which ForEach shows them.
  void At(uint64_t place, FoundField* found) const;
  std::string_view FieldAt(uint64_t place, NumberText* scratch) const;
  // Whether a field may go by itself.
  bool expires() const;
  // No field goes before this time; kNoExpiry if none ever will.
  UnixMillis NextExpiry() const;
  // Up to `most` fields whose time is `now` or earlier; of a large hash, those whose second has passed, so that none is
  // looked at in vain. From NextDue() on there are some; kNoExpiry: there never will be.
  void ForEachDue(UnixMillis now, size_t most, Visit fn) const;
  UnixMillis NextDue() const;

 private:
  const HashTree* tree_ = nullptr;  // null: packed
  PackedPairs pairs_;
};

// Makes and changes hashes. What it returns in place of an entry that was given replaces it; the old one is gone.
class HashOps {
 public:
  // An entry with an empty hash; the caller owns it until it is in a table. `words`: fields and values
  // that it is about to take, for which it has room if they are few.
  static Entry* New(std::string_view key, UnixMillis expire_at, uint32_t access,
                    std::span<const std::string_view> words = {}, ValueType type = ValueType::kHash);
  // What Set would make of these fields and values without limits, built in one pass and without a key. Null unless
  // they are whole pairs with different fields, and fit into the entry.
  static Entry* TryPack(std::span<const ListElement> words);
  // Sets value and time of the field. `pair` holds no views of the entry. *added: it is new.
  static Entry* Set(Entry* entry, const FieldValue& pair, const HashLimits& limits, bool* added);
  // The field goes at this time; kNoExpiry: not by itself. Nothing if there is no such field.
  static Entry* SetExpiry(Entry* entry, std::string_view field, UnixMillis at, const HashLimits& limits);
  static Entry* Erase(Entry* entry, std::string_view field, bool* erased);
  // One that was made under other limits.
  static Entry* ApplyLimits(Entry* entry, const HashLimits& limits);

  static const ValueTypeRow kRow;

 private:
  friend class Hash;

  static char* Value(const Entry* entry) { return const_cast<char*>(entry->value()); }
  static Entry* ToTree(Entry* entry);
  // The same with this much room: a larger piece, or a tree. `count`: how many pairs it then has.
  static Entry* MakeRoom(Entry* entry, uint32_t count, size_t room, const HashLimits& limits);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_HASH_H_
