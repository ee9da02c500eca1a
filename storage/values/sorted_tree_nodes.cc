#include "storage/values/sorted_tree_nodes.h"

#include <algorithm>

namespace skein::storage {

SortedTree::Separator SortedTree::Separator::Between(const ScoredMember& before, const ScoredMember& behind) {
  if (before.score != behind.score) return Separator(std::bit_cast<uint64_t>(behind.score));
  const std::string_view a = before.member;
  const std::string_view b = behind.member;
  const size_t common = static_cast<size_t>(std::mismatch(a.begin(), a.end(), b.begin(), b.end()).second - b.begin());
  char score[sizeof(double)];
  std::memcpy(score, &behind.score, sizeof(score));
  return Separator(kText |
                   reinterpret_cast<uint64_t>(SharedBytes::New({score, sizeof(score)}, b.substr(0, common + 1))));
}

uint64_t SortedTree::CountOf(const Node* node) {
  if (node->level == 0) return static_cast<const Leaf*>(node)->piece().size();
  const auto* const inner = static_cast<const Inner*>(node);
  uint64_t count = 0;
  for (uint32_t i = 0; i < inner->count; ++i) count += inner->children[i].sum.members;
  return count;
}

void SortedTree::Show(const Node* node, uint64_t begin, uint64_t end, bool backwards, Visit fn) {
  if (node->level == 0) {
    const SortedBlock block = static_cast<const Leaf*>(node)->piece();
    return block.ForEach(static_cast<uint32_t>(begin), static_cast<uint32_t>(end), backwards, fn);
  }
  const auto* const inner = static_cast<const Inner*>(node);
  uint64_t rank = backwards ? end - 1 : begin;
  const uint64_t start = rank;
  uint32_t at = IndexOf(*inner, &rank);
  uint64_t first = start - rank;  // of the child's members
  while (true) {
    const Child& child = inner->children[at];
    Show(child.node, begin > first ? begin - first : 0, std::min(end - first, child.sum.members), backwards, fn);
    if (backwards) {
      if (first <= begin) return;
      first -= inner->children[--at].sum.members;
    } else {
      first += child.sum.members;
      if (first >= end) return;
      ++at;
    }
  }
}

}  // namespace skein::storage
