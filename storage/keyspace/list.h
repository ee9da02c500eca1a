// A list as an entry holds it: packed within the entry while it is small, or in a tree of its own.
//
// What it is called does not follow from that, but from its size and how it has changed, as in Redis: a "listpack" that
// outgrows list-max-listpack-size becomes a "quicklist", and that a listpack again when it has shrunk to half of it.
// Thread: the shard's; an entry that is in no table may be read and made on any.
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
  // Shown elements, until it returns false.
  using Visit = ListTree::Visit;

  // entry.type() == kList.
  explicit List(const Entry& entry);

  uint64_t size() const { return tree_ != nullptr ? tree_->size() : elements_.size(); }
  ListElement At(uint64_t index) const {
    return tree_ != nullptr ? tree_->At(index) : elements_.At(static_cast<uint32_t>(index));
  }
  // The elements [first, last).
  void ForEach(uint64_t first, uint64_t last, Visit fn) const;
  void ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const;
  // What Redis counts when it names the list: all elements in one listpack.
  uint64_t listpack_bytes() const;

 private:
  const ListTree* tree_ = nullptr;  // null: packed
  PackedElements elements_;
};

// Makes and changes lists. What it returns in place of an entry that was given replaces it; the old one is gone.
// Elements that it is given are no views of the entry.
class ListOps {
 public:
  using Free = absl::FunctionRef<void(Entry*)>;

  // An entry with an empty list; the caller owns it until it is in a table. `elements`: what it is about to take, for
  // which it has room if they are few.
  static Entry* New(std::string_view key, UnixMillis expire_at, uint32_t access,
                    std::span<const std::string_view> elements = {});
  // A list of these, built in one pass and without a key. Null unless they fit into the entry.
  static Entry* TryPack(std::span<const ListElement> elements);
  // One after the other, so that the last one stands at the end.
  static Entry* Push(Entry* entry, ListEnd end, std::span<const std::string_view> elements, const ListLimits& limits);
  // `index` <= size().
  static Entry* Insert(Entry* entry, uint64_t index, std::string_view element, const ListLimits& limits);
  static Entry* Set(Entry* entry, uint64_t index, std::string_view element, const ListLimits& limits);
  // The elements [first, last). `free` is given an entry with what is large of them, if there is anything.
  static Entry* Erase(Entry* entry, uint64_t first, uint64_t last, const ListLimits& limits, Free free);
  // Those that are equal to this one: the first `count`, or the last ones if it is below 0, or, at 0, all. *removed:
  // how many there were.
  static Entry* Remove(Entry* entry, int64_t count, std::string_view element, const ListLimits& limits, Free free,
                       uint64_t* removed);
  // One that was made under other limits.
  static Entry* ApplyLimits(Entry* entry, const ListLimits& limits);

  static const ValueTypeRow kRow;

 private:
  friend class List;

  static char* Value(const Entry* entry) { return const_cast<char*>(entry->value()); }
  static bool IsListpack(const Entry& entry);
  // Gives it this name.
  static void SetListpack(Entry* entry, bool listpack);
  // The names that it has before elements with texts of so many bytes come, and after some have gone.
  static void Grow(Entry* entry, uint64_t elements, uint64_t bytes, const ListLimits& limits);
  static void Shrink(Entry* entry, const ListLimits& limits);
  // An empty packed one, called a listpack, with at least `room` bytes for it.
  static Entry* NewPacked(std::string_view key, UnixMillis expire_at, uint32_t access, size_t room);
  // The same list with room for `bytes` more: in the entry, or in a tree.
  static Entry* MakeRoom(Entry* entry, size_t bytes);
  // The same in no more room than it needs; in the entry, if it has become small.
  static Entry* Compact(Entry* entry);
  static Entry* InsertElement(Entry* entry, uint64_t index, const ListElement& element);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_LIST_H_
