// The nodes of a large document (see README.md). They count their owners, and a shared node never changes.
//
// One thread changes a document. A share may be read and dropped on any other.
#ifndef SKEIN_STORAGE_MODULES_JSON_NODE_H_
#define SKEIN_STORAGE_MODULES_JSON_NODE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string_view>
#include <vector>

#include "storage/base/relocator.h"

namespace skein::storage::json {

struct Node;

// A counted reference to a node, with the totals of its subtree. Copying a Link does not increment the count.
struct Link {
  Node* node = nullptr;
  uint64_t label = 0;      // of the first leaf, in a sequence that is searched by label
  uint64_t memory = 0;     // allocated bytes
  uint32_t count = 0;      // items, unescaped bytes of a string, or keys of an index
  uint32_t text_size = 0;  // with a comma after each item
};
using Links = std::vector<Link>;

enum class NodeKind : uint8_t {
  // The head of a large value. Its links are a sequence and, for an object, an index.
  kArray,
  kObject,
  kString,
  // An inner node of a sequence.
  kBranch,
  // The leaves of a sequence.
  kBlock,      // only bytes: items that each end in a comma, part of a string, or keys
  kLargeItem,  // one item: `"name":` or nothing, and a link to the head of its value
};

// Followed by its links, and then by its bytes.
struct alignas(Link) Node {
  std::span<Link> links() { return {reinterpret_cast<Link*>(this + 1), width}; }
  char* data() { return reinterpret_cast<char*>(this + 1) + width * sizeof(Link); }
  std::string_view bytes() { return {data(), size}; }
  bool unique() const { return owners.load(std::memory_order_acquire) == 1; }

  std::atomic<uint32_t> owners;
  uint32_t width, size;
  NodeKind kind;
};

// The text of a block, and of the largest value that is stored as plain text. Only a long member name exceeds it.
inline constexpr size_t kBlockBytes = 4096 - sizeof(Node);

// Takes over the shares in `links`.
Link NewNode(NodeKind kind, std::span<const Link> links, std::initializer_list<std::string_view> bytes = {});
Link NewBlock(uint32_t count, std::initializer_list<std::string_view> bytes, uint64_t label = 0);
// Replaces `erased` bytes of a block, in place if possible.
void SpliceBlock(Link* block, size_t offset, size_t erased, std::string_view inserted);
// Recomputes the totals after a change to the node. The label of a leaf and the count of a block remain.
void Refresh(Link* link);
// Replaces a shared node by a copy, so that it may be changed.
Node* Own(Link* link);
// Exchanges the share in a node for shares in its links.
void TakeLinks(const Link& link, Links* out);

void Share(const Link& link);
void Drop(const Link& link);
// Drops up to *budget nodes. If it returns true, more are left, in a tree that can only be dropped further.
bool DropSome(const Link& link, size_t* budget);
// Relocates unshared nodes until the budget is spent. Returns the next cursor, which is 0 at the start and the end.
uint64_t Relocate(Link* link, uint64_t cursor, Relocator* relocator);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_NODE_H_
