// Builds and edits large values.
#ifndef SKEIN_STORAGE_MODULES_JSON_TREE_H_
#define SKEIN_STORAGE_MODULES_JSON_TREE_H_

#include <string_view>

#include "storage/modules/json/edit.h"
#include "storage/modules/json/node.h"

namespace skein::storage::json {

// Returns the head of a tree for canonical text of more than kBlockBytes.
Link NewTree(std::string_view text);
// The edit does not replace the root. The shares in subtrees that it removes go to `removed`.
void EditTree(Link* head, const Edit& edit, Links* removed);
// Whether an edit has left so little that the value must become plain text again.
inline bool HasShrunk(const Link& head) { return head.text_size <= kBlockBytes / 2; }

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_TREE_H_
