// Finds the values whose prefix a key starts with, in a time that does not depend on the number of prefixes.
#ifndef SKEIN_STORAGE_SEARCH_SCHEMA_PREFIX_TRIE_H_
#define SKEIN_STORAGE_SEARCH_SCHEMA_PREFIX_TRIE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace skein::storage::search {

// Nodes are immutable and shared between copies. A copy therefore takes constant time, and other threads may read it
// while the original changes.
class PrefixTrie {
 public:
  bool empty() const { return root_ == nullptr; }
  // Visits a value once for each of its prefixes that matches, shortest first.
  void ForEachMatch(std::string_view key, absl::FunctionRef<void(uint64_t value)> visit) const;

  void Insert(std::string_view prefix, uint64_t value) { root_ = With(root_, prefix, value); }
  // The trie must have this value under this prefix.
  void Erase(std::string_view prefix, uint64_t value) { root_ = Without(*root_, prefix, value); }

 private:
  struct Node;
  using NodePtr = std::shared_ptr<const Node>;
  struct Node {
    std::string label;        // the bytes that this node adds to the prefix of its parent
    std::string first_bytes;  // the first byte of each child's label
    std::vector<NodePtr> children;
    std::vector<uint64_t> values;
  };

  static NodePtr With(const NodePtr& old, std::string_view prefix, uint64_t value);
  static NodePtr Without(const Node& old, std::string_view prefix, uint64_t value);

  NodePtr root_;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_SCHEMA_PREFIX_TRIE_H_
