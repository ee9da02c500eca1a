// The private types of SortedTree, shared by its source files.
#ifndef SKEIN_STORAGE_VALUES_SORTED_TREE_NODES_H_
#define SKEIN_STORAGE_VALUES_SORTED_TREE_NODES_H_

#include <atomic>
#include <bit>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "storage/values/shared_bytes.h"
#include "storage/values/sorted_block.h"
#include "storage/values/sorted_tree.h"

namespace skein::storage {

// The boundary between two children: a score and, if that does not separate them, a prefix of a member. The node that
// stores it owns it.
class SortedTree::Separator {
 public:
  Separator() = default;
  // Between two members that follow each other.
  static Separator Between(const ScoredMember& before, const ScoredMember& behind);

  // Whether the bound belongs after this separator.
  bool IsBefore(const SortedBound& bound) const {
    if (!has_text()) [[likely]] {
      return bound.IsAtOrBehind(std::bit_cast<double>(bits_), [] { return std::string_view(); });
    }
    const std::string_view all = text()->view();
    double score;
    std::memcpy(&score, all.data(), sizeof(score));
    return bound.IsAtOrBehind(score, [all] { return all.substr(sizeof(double)); });
  }
  void Share() const {
    if (has_text()) text()->Share();
  }
  void Drop() const {
    if (has_text()) SharedBytes::Drop(text());
  }
  void Relocate(Relocator* relocator) {
    if (has_text()) bits_ = kText | reinterpret_cast<uint64_t>(text()->Relocate(relocator));
  }
  size_t bytes() const { return has_text() ? SharedBytes::Allocated(text()->view().size()) : 0; }

 private:
  // Scores are never NaN, so this NaN pattern tags a 48-bit pointer to a score and a prefix.
  static constexpr uint64_t kText = uint64_t{0xffff} << 48;

  explicit Separator(uint64_t bits) : bits_(bits) {}
  bool has_text() const { return (bits_ & kText) == kText; }
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the pointer's upper bits are the tag's.
  SharedBytes* text() const { return reinterpret_cast<SharedBytes*>(bits_ & ~kText); }

  uint64_t bits_ = 0;
};

// The summary that an inner node stores for each child.
struct SortedTree::Sum {
  void Share() const { begin.Share(); }
  void Drop() const { begin.Drop(); }
  void Relocate(Relocator* relocator) { begin.Relocate(relocator); }

  Separator begin;  // unset for the first child, which holds everything before the second
  uint64_t members = 0;
};

inline uint32_t SortedTree::IndexOf(const Inner& inner, const SortedBound& bound) {
  uint32_t low = 0;
  for (uint32_t high = inner.count; high - low > 1;) {
    const uint32_t middle = (low + high) / 2;
    (inner.children[middle].sum.begin.IsBefore(bound) ? low : high) = middle;
  }
  return low;
}

inline uint32_t SortedTree::IndexOf(const Inner& inner, uint64_t* rank) {
  uint32_t at = 0;
  for (; *rank >= inner.children[at].sum.members; ++at) *rank -= inner.children[at].sum.members;
  return at;
}

// The way from the root to a leaf.
struct SortedTree::Path {
  static constexpr size_t kMostLevels = 16;
  Inner* nodes[kMostLevels];
  uint32_t indexes[kMostLevels];
  size_t depth = 0;
  Leaf* leaf = nullptr;
  bool is_first = true, is_last = true;  // of all leaves
};

inline SortedTree::Node* SortedTree::OwnNode(Node** place) {
  // Pairs with the release in another thread's drop, so that its reads happen before the node changes.
  if ((*place)->owners.load(std::memory_order_acquire) == 1) return *place;
  Node* const node = Nodes::Own(place);
  if (node->level == 0) SetLeaf(static_cast<Leaf*>(node));
  return node;
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SORTED_TREE_NODES_H_
