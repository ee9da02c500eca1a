// The directed links of a graph with several levels. It also knows the sources of a node, which are the nodes that link
// to it, so removing or renumbering a node touches only its neighbours.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_LINK_TABLE_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_LINK_TABLE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include "storage/search/vector/pair_set.h"
#include "storage/search/vector/row_array.h"
#include "storage/search/vector/vector_store.h"

namespace skein::storage::search::ann {

class LinkTable {
 public:
  static constexpr size_t kMaxLevels = 16;

  explicit LinkTable(uint32_t m) : m_(m), bottom_((2 + Capacity(0)) * sizeof(Node)) {}

  uint32_t size() const { return bottom_.size(); }
  size_t bytes() const;
  size_t Capacity(size_t level) const { return level == 0 ? 2 * m_ : m_; }

  // Adds a node without links, which exists on the levels from 0 to `levels` - 1.
  void Append(size_t levels);
  // Removes a node that has neither targets nor sources, and gives its number to the last node.
  void SwapRemove(Node node);
  size_t Levels(Node node) const { return Row(node)[0]; }

  // The span is valid until the next change.
  std::span<const Node> Targets(Node node, size_t level) const {
    const uint32_t* const list = List(node, level);
    return {list + 1, list[0]};
  }
  std::vector<Node> CopyTargets(Node node, size_t level) const;
  // Returns at most `limit` sources.
  std::vector<Node> Sources(Node node, size_t level, size_t limit = SIZE_MAX) const;
  bool Has(Node from, Node to, size_t level) const;
  bool IsFull(Node node, size_t level) const { return Targets(node, level).size() == Capacity(level); }
  void Prefetch(Node node) const { bottom_.Prefetch(node); }

  // The link must be new, and `from` must not be full.
  void Add(Node from, Node to, size_t level);
  // The link must exist.
  void Remove(Node from, Node to, size_t level);

  void CheckInvariants() const;

 private:
  // A list is a count followed by room for the targets. A row is the number of levels and the list of level 0.
  uint32_t* Row(Node node) const { return reinterpret_cast<uint32_t*>(bottom_[node]); }
  uint32_t* List(Node node, size_t level) const { return level == 0 ? Row(node) + 1 : UpperList(node, level); }
  uint32_t* UpperList(Node node, size_t level) const;
  size_t UpperBytes(size_t levels) const;
  void Renumber(Node from, Node to, size_t level);

  const size_t m_;
  RowArray bottom_;
  std::map<Node, std::unique_ptr<uint32_t[]>> upper_;  // the lists of the other levels
  size_t upper_bytes_ = 0;
  // Most links are mutual, so most sources of a node are also among its targets. These sets hold the remaining sources
  // of each node.
  std::array<PairSet, kMaxLevels> one_way_;
};

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_LINK_TABLE_H_
