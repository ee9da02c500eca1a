#include "storage/search/schema/prefix_trie.h"

#include <algorithm>
#include <utility>

namespace skein::storage::search {

void PrefixTrie::ForEachMatch(std::string_view key, absl::FunctionRef<void(uint64_t value)> visit) const {
  for (const Node* node = root_.get(); node != nullptr && key.starts_with(node->label);) {
    for (const uint64_t value : node->values) visit(value);
    key.remove_prefix(node->label.size());
    const size_t child = key.empty() ? std::string::npos : node->first_bytes.find(key[0]);
    node = child == std::string::npos ? nullptr : node->children[child].get();
  }
}

PrefixTrie::NodePtr PrefixTrie::With(const NodePtr& old, std::string_view prefix, uint64_t value) {
  auto node = old == nullptr ? std::make_shared<Node>() : std::make_shared<Node>(*old);
  if (old == nullptr) node->label = prefix;
  const size_t common =
      std::mismatch(prefix.begin(), prefix.end(), node->label.begin(), node->label.end()).first - prefix.begin();
  if (common < node->label.size()) {
    auto tail = std::exchange(node, std::make_shared<Node>());
    tail->label.erase(0, common);
    node->label = prefix.substr(0, common);
    node->first_bytes.push_back(tail->label[0]);
    node->children.push_back(std::move(tail));
  }
  prefix.remove_prefix(common);
  if (prefix.empty()) {
    node->values.push_back(value);
  } else if (const size_t child = node->first_bytes.find(prefix[0]); child != std::string::npos) {
    node->children[child] = With(node->children[child], prefix, value);
  } else {
    node->first_bytes.push_back(prefix[0]);
    node->children.push_back(With(nullptr, prefix, value));
  }
  return node;
}

PrefixTrie::NodePtr PrefixTrie::Without(const Node& old, std::string_view prefix, uint64_t value) {
  auto node = std::make_shared<Node>(old);
  prefix.remove_prefix(old.label.size());
  if (prefix.empty()) {
    std::erase(node->values, value);
  } else {
    const size_t child = old.first_bytes.find(prefix[0]);
    node->children[child] = Without(*old.children[child], prefix, value);
    if (std::erase(node->children, nullptr) != 0) node->first_bytes.erase(child, 1);
  }
  if (!node->values.empty() || node->children.size() > 1) return node;
  if (node->children.empty()) return nullptr;
  auto merged = std::make_shared<Node>(*node->children[0]);
  merged->label = old.label + merged->label;
  return merged;
}

}  // namespace skein::storage::search
