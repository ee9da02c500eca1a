// The changes to which all write commands are reduced.
#ifndef SKEIN_STORAGE_MODULES_JSON_EDIT_H_
#define SKEIN_STORAGE_MODULES_JSON_EDIT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "storage/modules/json/value.h"

namespace skein::storage::json {

// The positions of the items that lead from the root to a value.
using Location = absl::InlinedVector<uint32_t, 6>;
using LocationView = std::span<const uint32_t>;

struct Edit {
  enum class Kind : char {
    kSet = 's',     // replaces the value by `text`
    kInsert = 'i',  // inserts the items of the container `text` at `position`; in an object, only at the end
    kErase = 'e',   // removes `count` items from `position` on
    kAppend = 'a',  // appends the content of the string `text`
  };

  bool replaces_root() const { return kind == Kind::kSet && location.empty(); }

  Kind kind = Kind::kSet;
  Location location = {};
  std::string_view text = {};  // canonical, and not a view of the document
  uint32_t position = 0, count = 0;
  // Saves a search: where the value starts in a document that is plain text, or 0 if unknown.
  uint32_t offset = 0;
};

std::optional<Value> Locate(Value root, LocationView location);
// The value in `to` that has the same member names and array indexes as `location` has in `from`, and its location.
std::optional<Value> LocateByNames(Value from, LocationView location, Value to, Location* found);
// Whether the edit fits the document and keeps it valid. The functions that apply an edit require this.
bool CanApply(const Value& root, const Edit& edit);

// An edit as a replacement of bytes.
struct TextChange {
  std::string_view erased;  // a view of the document
  std::string_view inserted;
};
// `target` is the value at the edit's location, and is not large. The result may refer to `buffer`.
TextChange ChangeOf(const Value& target, const Edit& edit, std::string* buffer);

// The logged form of an edit without its text (storage/FORMAT.md).
std::string EncodeEdit(const Edit& edit);
bool DecodeEdit(std::string_view word, Edit* edit);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_EDIT_H_
