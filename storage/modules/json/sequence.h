// A sequence of leaves: a B+ tree, given by the link to its root, which is null if it is empty.
// A position counts the units of Link::count from the start of the sequence.
#ifndef SKEIN_STORAGE_MODULES_JSON_SEQUENCE_H_
#define SKEIN_STORAGE_MODULES_JSON_SEQUENCE_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "storage/modules/json/node.h"

namespace skein::storage::json {

struct Leaf : Link {
  uint32_t end() const { return first + count; }

  uint32_t first = 0;  // its position
};

// The leaf with this position, or else the last one. The sequence is not empty.
Leaf LeafAt(const Link& root, uint32_t position);
// The last leaf whose label is not greater, or else the first one. The sequence is not empty.
Leaf LeafByLabel(const Link& root, uint64_t label);

// Takes over the leaves.
Link NewSequence(Links leaves);
// Lets `change` modify or replace the leaf that LeafAt finds. The leaf itself may still be shared.
void ChangeLeaf(Link* root, uint32_t position, absl::FunctionRef<void(Link*)> change);
// Replaces the leaves from position `first` up to `last`, which are boundaries of leaves. The shares in the removed
// subtrees go to `removed`.
void ReplaceLeaves(Link* root, uint32_t first, uint32_t last, Links leaves, Links* removed);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_SEQUENCE_H_
