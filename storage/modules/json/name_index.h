// Finds the leaf of a member in a large object.
//
// The object's leaves have ascending 32-bit labels. The index is a sequence of sorted keys, each of which combines the
// hash of a name with the label of its leaf.
#ifndef SKEIN_STORAGE_MODULES_JSON_NAME_INDEX_H_
#define SKEIN_STORAGE_MODULES_JSON_NAME_INDEX_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/modules/json/node.h"

namespace skein::storage::json {

Link NewNameIndex(std::span<const Link> leaves);
// For when the leaves `before` are replaced by `after`.
void UpdateNameIndex(Link* index, std::span<const Link> before, std::span<const Link> after);
// Visits the labels of the leaves that may have this escaped name, until `visit` returns false.
void ForEachLabel(const Link& index, std::string_view name, absl::FunctionRef<bool(uint32_t)> visit);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_NAME_INDEX_H_
