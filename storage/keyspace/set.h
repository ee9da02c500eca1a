// The set type, in one of three forms:
//   - integers in ascending order within the entry, while it has only integers and few (set-max-intset-entries);
//   - a block of members in the order of insertion within the entry, while it is a small "listpack";
//   - otherwise as a hash, with the members as fields that have no value.
//
// Thread: the shard's; any thread may create and read an entry that is in no table.
#ifndef SKEIN_STORAGE_KEYSPACE_SET_H_
#define SKEIN_STORAGE_KEYSPACE_SET_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/limits.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/packed_integers.h"
#include "storage/values/sorted_block.h"

namespace skein::storage {

// Reads the set of an entry, which must not change meanwhile.
class Set {
 public:
  // The view is valid only during the call; see KeptTexts.
  using Visit = absl::FunctionRef<void(std::string_view member)>;

  // Requires entry.type() == kSet.
  explicit Set(const Entry& entry);

  uint64_t size() const { return members_ ? members_->size() : block_ ? block_->size() : integers_.size(); }
  bool Contains(std::string_view member) const;
  void ForEach(Visit fn) const;
  // Like HashTree::Scan. A small set is visited in one call.
  uint64_t Scan(uint64_t cursor, size_t count, Visit fn) const;
  // The member at this index, < size(), in the order of ForEach. The result points into the entry or *scratch.
  std::string_view At(uint64_t place, IntText* scratch) const;

 private:
  PackedIntegers integers_;
  // If neither is set, the set is in integers_.
  std::optional<SortedBlock> block_;
  std::optional<Hash> members_;
};

// Creates and changes sets. A returned entry replaces the one passed in, which may have been freed.
class SetOps {
 public:
  // Creates an empty set prepared for `members`. The caller owns it until it is in a table.
  static Entry* New(std::string_view key, UnixMillis expire_at, uint32_t access,
                    std::span<const std::string_view> members, const SetLimits& limits);
  // Creates a set of distinct members: as integers if they all are, and otherwise in the given order.
  static Entry* Of(std::string_view key, std::span<const std::string_view> members, const SetLimits& limits);
  // Builds in one pass, without a key, what Add would build without limits. Returns null unless the members are
  // distinct, fit into an entry, and either are ascending integers or begin with a non-integer.
  static Entry* TryPack(std::span<const ListElement> members);
  // `member` must not point into the entry. *added: the member is new.
  static Entry* Add(Entry* entry, std::string_view member, const SetLimits& limits, bool* added);
  static Entry* Erase(Entry* entry, std::string_view member, bool* erased);
  // Adjusts the encoding of a value that was built under other limits.
  static Entry* ApplyLimits(Entry* entry, const SetLimits& limits);

  static const ValueTypeRow kRow;

 private:
  friend class Set;

  static char* Value(const Entry* entry) { return const_cast<char*>(entry->value()); }
  // An entry with room for `count` integers of `width` bytes each.
  static Entry* NewIntegers(std::string_view key, UnixMillis expire_at, uint32_t access, size_t count, size_t width);
  static Entry* TryPackIntegers(std::span<const ListElement> members);
  // See ValueTypeRow::repack.
  static Entry* Repack(const Entry& entry, std::string_view key, UnixMillis expire_at);
  // The same integers with room for `count` of `width` bytes each.
  static Entry* Resize(Entry* entry, size_t count, size_t width);
  static Entry* AddInteger(Entry* entry, int64_t value, const SetLimits& limits, bool* added);
  // Converts an "intset". The result is a "listpack" if the limits allow that with one more member of `bytes`.
  static Entry* ToMembers(Entry* entry, size_t bytes, const SetLimits& limits);

  // An entry with an empty block of at least `room` bytes.
  static Entry* NewBlock(std::string_view key, UnixMillis expire_at, uint32_t access, size_t room);
  // The same set, held as a hash instead of a block.
  static Entry* ToHash(Entry* entry, const HashLimits& limits);
  // Add, for a set that is not held as integers.
  static Entry* AddMember(Entry* entry, std::string_view member, const HashLimits& limits, bool* added);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_SET_H_
