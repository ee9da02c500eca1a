// The hash type: packed into its entry in insertion order, or stored in a separate tree.
//
// It is packed while it is small and within the hash-max-listpack-* limits. A large set that is not an "intset" uses
// the same representation, with members as fields without values (storage/keyspace/set.h).
//
// Thread: the shard's; any thread may create and read an entry that is in no table.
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
  // Requires IsIn(entry).
  explicit Hash(const Entry& entry);

  uint64_t size() const { return tree_ != nullptr ? tree_->size() : pairs_.size(); }
  bool Find(std::string_view field, FoundField* found) const;
  bool Contains(std::string_view field) const;
  // The block that would hold the field. `hash` is HashKey(field).
  PackedPairs PieceOf(uint64_t hash) const { return tree_ != nullptr ? tree_->PieceOf(hash) : pairs_; }
  void ForEach(Visit fn) const;
  // The same pairs block by block, which saves an indirect call for each.
  void ForEachPiece(HashTree::VisitPiece fn) const { tree_ != nullptr ? tree_->ForEachPiece(fn) : fn(pairs_); }
  // Like HashTree::Scan. A packed hash is visited in one call.
  uint64_t Scan(uint64_t cursor, size_t count, Visit fn) const;
  // The field at this index, < size(), in the order of ForEach.
  void At(uint64_t place, FoundField* found) const;
  std::string_view FieldAt(uint64_t place, NumberText* scratch) const;
  // Whether any field may have an expiration time.
  bool expires() const;
  // No field expires before this time; kNoExpiry if none has a TTL.
  UnixMillis NextExpiry() const;
  // Visits up to `most` fields that expire at or before `now`. A large hash works in full seconds, to avoid examining
  // fields that are not due. It finds at least one from NextDue() on, unless that is kNoExpiry.
  void ForEachDue(UnixMillis now, size_t most, Visit fn) const;
  UnixMillis NextDue() const;

 private:
  const HashTree* tree_ = nullptr;  // null: packed
  PackedPairs pairs_;
};

// Creates and changes hashes. A returned entry replaces the one passed in, which may have been freed.
class HashOps {
 public:
  // Creates an empty hash, which the caller owns until it is in a table. Reserves capacity for the fields and values in
  // `words` if they are few.
  static Entry* New(std::string_view key, UnixMillis expire_at, uint32_t access,
                    std::span<const std::string_view> words = {}, ValueType type = ValueType::kHash);
  // Builds in one pass, without a key, what Set would build without limits. Returns null unless the input consists of
  // complete pairs with distinct fields, and fits into an entry.
  static Entry* TryPack(std::span<const ListElement> words);
  // Sets the field's value and expiration time. `pair` must not point into the entry. *added: the field is new.
  static Entry* Set(Entry* entry, const FieldValue& pair, const HashLimits& limits, bool* added);
  // Sets the field's expiration time; kNoExpiry clears it. Does nothing if the field is missing.
  static Entry* SetExpiry(Entry* entry, std::string_view field, UnixMillis at, const HashLimits& limits);
  static Entry* Erase(Entry* entry, std::string_view field, bool* erased);
  // Adjusts the encoding of a value that was built under other limits.
  static Entry* ApplyLimits(Entry* entry, const HashLimits& limits);

  static const ValueTypeRow kRow;

 private:
  friend class Hash;

  static char* Value(const Entry* entry) { return const_cast<char*>(entry->value()); }
  static Entry* ToTree(Entry* entry);
  // Grows the block to `room` bytes for `count` pairs, or converts it to a tree.
  static Entry* MakeRoom(Entry* entry, uint32_t count, size_t room, const HashLimits& limits);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_HASH_H_
