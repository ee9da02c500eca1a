// The list type: packed into its entry while it is small, or stored in a separate tree.
//
// The reported encoding is independent of that, and follows Redis: a "listpack" becomes a "quicklist" above
// list-max-listpack-size, and a listpack again at half of it. Thread: the shard's; any thread may create and read an
// entry that is in no table.
#ifndef SKEIN_STORAGE_KEYSPACE_LIST_H_
#define SKEIN_STORAGE_KEYSPACE_LIST_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/limits.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/list_element.h"
#include "storage/values/list_tree.h"
#include "storage/values/packed_elements.h"

namespace skein::storage {

enum class ListEnd : uint8_t { kLeft, kRight };

// Reads the list of an entry, which must not change meanwhile. Indexes are counted from 0.
class List {
 public:
  // Called for each element; returns whether to continue.
  using Visit = ListTree::Visit;

  // Requires entry.type() == kList.
  explicit List(const Entry& entry);

  uint64_t size() const { return tree_ != nullptr ? tree_->size() : elements_.size(); }
  ListElement At(uint64_t index) const {
    return tree_ != nullptr ? tree_->At(index) : elements_.At(static_cast<uint32_t>(index));
  }
  // The elements [first, last).
  void ForEach(uint64_t first, uint64_t last, Visit fn) const;
  void ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const;
  // The size of all elements as one listpack, by which Redis chooses the encoding.
  uint64_t listpack_bytes() const;

 private:
  const ListTree* tree_ = nullptr;  // null: packed
  PackedElements elements_;
};

// Creates and changes lists. A returned entry replaces the one passed in, which may have been freed. Elements must not
// point into the entry.
class ListOps {
 public:
  using Free = absl::FunctionRef<void(Entry*)>;

  // Creates an empty list, which the caller owns until it is in a table. Reserves capacity for `elements` if they are
  // few.
  static Entry* New(std::string_view key, UnixMillis expire_at, uint32_t access,
                    std::span<const std::string_view> elements = {});
  // A list of these, built in one pass and without a key. Null unless they fit into the entry.
  static Entry* TryPack(std::span<const ListElement> elements);
  // Pushes the elements in order, as LPUSH and RPUSH do.
  static Entry* Push(Entry* entry, ListEnd end, std::span<const std::string_view> elements, const ListLimits& limits);
  // `index` <= size().
  static Entry* Insert(Entry* entry, uint64_t index, std::string_view element, const ListLimits& limits);
  static Entry* Set(Entry* entry, uint64_t index, std::string_view element, const ListLimits& limits);
  // Erases the elements [first, last). If that leaves much to free, it is passed to `free` as an entry.
  static Entry* Erase(Entry* entry, uint64_t first, uint64_t last, const ListLimits& limits, Free free);
  // Removes the first `count` equal elements: the last ones if it is negative, and all if it is 0. Sets *removed to
  // their number.
  static Entry* Remove(Entry* entry, int64_t count, std::string_view element, const ListLimits& limits, Free free,
                       uint64_t* removed);
  // Adjusts the encoding of a value that was built under other limits.
  static Entry* ApplyLimits(Entry* entry, const ListLimits& limits);

  static const ValueTypeRow kRow;

 private:
  friend class List;

  static char* Value(const Entry* entry) { return const_cast<char*>(entry->value()); }
  static bool IsListpack(const Entry& entry);
  // Sets the reported encoding.
  static void SetListpack(Entry* entry, bool listpack);
  // These update the reported encoding: before adding elements of `bytes` in total, and after removing some.
  static void Grow(Entry* entry, uint64_t elements, uint64_t bytes, const ListLimits& limits);
  static void Shrink(Entry* entry, const ListLimits& limits);
  // An empty packed list with the encoding "listpack" and a capacity of at least `room` bytes.
  static Entry* NewPacked(std::string_view key, UnixMillis expire_at, uint32_t access, size_t room);
  // Adds capacity for `bytes`, converting the list to a tree if necessary.
  static Entry* MakeRoom(Entry* entry, size_t bytes);
  // Releases unused capacity, and packs a list that has become small into its entry.
  static Entry* Compact(Entry* entry);
  static Entry* InsertElement(Entry* entry, uint64_t index, const ListElement& element);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_LIST_H_
