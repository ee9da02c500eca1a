// What an index remembers of a document's fields. It is enough to remove the document from every structure without
// the old value of its key, to match phrases and to sort.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_STORED_FIELDS_H_
#define SKEIN_STORAGE_SEARCH_INDEX_STORED_FIELDS_H_

#include <optional>
#include <string>
#include <string_view>

#include "storage/base/types.h"
#include "storage/search/index/packing.h"
#include "storage/search/schema/definition.h"

namespace skein::storage::search {

struct StoredField {
  // Removes the first field from a sequence of them.
  static StoredField Take(std::string_view* fields) {
    StoredField stored;
    const uint64_t head = packing::TakeVarint(fields);
    stored.field = static_cast<FieldId>(head >> kFlagBits);
    stored.truncated = (head & kTruncated) != 0;
    if ((head & kExpires) != 0) stored.expire_at = packing::TakeFixed<UnixMillis>(fields);
    if ((head & kHasValue) != 0) stored.first_value = packing::TakeSized(fields);
    stored.entries = packing::TakeSized(fields);
    return stored;
  }

  // Removes the fields up to `field` from a sequence, and returns that one if it is there.
  static std::optional<StoredField> TakeThrough(FieldId field, std::string_view* fields) {
    for (std::string_view rest = *fields; !rest.empty();) {
      const StoredField stored = Take(&rest);
      if (stored.field > field) break;
      *fields = rest;
      if (stored.field == field) return stored;
    }
    return std::nullopt;
  }

  // Fields must be appended in ascending order.
  void AppendTo(std::string* fields) const {
    const uint64_t flags =
        (truncated ? kTruncated : 0) | (expire_at != kNoExpiry ? kExpires : 0) | (first_value ? kHasValue : 0);
    packing::AppendVarint(uint64_t{field} << kFlagBits | flags, fields);
    if (expire_at != kNoExpiry) packing::AppendFixed(expire_at, fields);
    if (first_value) packing::AppendSized(*first_value, fields);
    packing::AppendSized(entries, fields);
  }

  FieldId field = 0;
  UnixMillis expire_at = kNoExpiry;
  std::optional<std::string_view> first_value;
  bool truncated = false;
  std::string_view entries;  // the words, tags or keys, as the index of the field's type has encoded them

 private:
  static constexpr uint64_t kTruncated = 1, kExpires = 2, kHasValue = 4, kFlagBits = 3;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_STORED_FIELDS_H_
