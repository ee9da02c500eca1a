// Items on their way from a file into a shard's tables: copied, because the reader's views do not last, and put in
// some at a time, because the memory that they will touch can then be asked for beforehand.
#ifndef SKEIN_STORAGE_FOLDER_ITEM_BATCH_H_
#define SKEIN_STORAGE_FOLDER_ITEM_BATCH_H_

#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "storage/keyspace/entry_ops.h"
#include "storage/rdb/item.h"

namespace skein::storage {

// One thread at a time; may be handed on.
class ItemBatch {
 public:
  // Full with so many items or bytes of keys and values; a larger item goes alone.
  ItemBatch(size_t items, size_t bytes) : most_items_(items), least_bytes_(bytes) { items_.reserve(items); }

  // Copies the item. False, and nothing has been taken, if it is full.
  bool Add(const RdbItem& item);
  // Live until Clear.
  std::span<const RdbItem> items() const { return items_; }
  // The values of which it has a share, where the items are not wanted any more.
  std::vector<EntryPtr> TakeEntries() {
    std::vector<EntryPtr> entries = std::move(entries_);
    Clear();
    return entries;
  }
  void Clear() {
    items_.clear();
    entries_.clear();
    entry_bytes_ = 0;
    used_ = 0;
    if (capacity_ > least_bytes_) {  // a large item's
      bytes_.reset();
      capacity_ = 0;
    }
  }

 private:
  // Whoever takes it out of here only takes a share of it.
  bool AddLong(RdbItem item);

  size_t most_items_, least_bytes_;
  std::vector<RdbItem> items_;
  std::unique_ptr<char[]> bytes_;
  size_t used_ = 0, capacity_ = 0;
  std::vector<EntryPtr> entries_;  // the values of which a share is taken
  size_t entry_bytes_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_ITEM_BATCH_H_
