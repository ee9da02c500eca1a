#include "storage/folder/item_batch.h"

#include <algorithm>

#include "storage/keyspace/value_type.h"

namespace skein::storage {
namespace {

// Whether it is a collection with nothing outside of its entry. A packed copy of it needs no EntryOps::Unpack.
bool IsSelfContained(const Entry& entry) {
  const ValueType type = entry.type();
  return type != ValueType::kString && type != ValueType::kStream && type != ValueType::kModule &&
         RowOf(type).outside_bytes(entry) == 0;
}

}  // namespace

bool ItemBatch::Add(const RdbItem& item) {
  if (item.string.size() > kBlobLimit) return AddLong(item);
  const size_t packed = item.entry != nullptr && IsSelfContained(*item.entry) ? EntryOps::PackedSize(item.entry) : 0;
  const bool shares = item.entry != nullptr && packed == 0;
  const size_t size = (packed + item.key.size() + item.string.size() + alignof(Entry) - 1) & ~(alignof(Entry) - 1);
  if (items_.size() == most_items_ || (!items_.empty() && size > capacity_ - used_)) return false;
  if (shares && entry_bytes_ > least_bytes_) return false;
  if (size > capacity_ - used_ || bytes_ == nullptr) {
    capacity_ = std::max(least_bytes_, size);
    bytes_ = std::make_unique_for_overwrite<char[]>(capacity_);
    used_ = 0;
  }
  char* const at = bytes_.get() + used_;
  used_ += size;
  RdbItem& copy = items_.emplace_back(item);
  char* const key = at + packed;
  char* const string = std::copy(item.key.begin(), item.key.end(), key);
  copy.key = {key, string};
  copy.string = {string, std::copy(item.string.begin(), item.string.end(), string)};
  if (shares) {
    copy.entry = entries_.emplace_back(EntryOps::CopyAs(item.entry, {})).get();
    entry_bytes_ += copy.entry->memory_usage();
  } else if (packed != 0) {
    EntryOps::Pack(item.entry, at);
    copy.entry = reinterpret_cast<const Entry*>(at);
  }
  return true;
}

bool ItemBatch::AddLong(RdbItem item) {
  if (!items_.empty()) return false;
  const EntryPtr entry(EntryOps::NewString({}, StringValue::Of(item.string), kNoExpiry, 0));
  item.string = {};
  item.entry = entry.get();
  return Add(item);
}

}  // namespace skein::storage
