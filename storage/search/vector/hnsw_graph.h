// A hierarchical navigable small world graph (Malkov and Yashunin) over the nodes of a VectorStore. This class decides
// which links exist.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_HNSW_GRAPH_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_HNSW_GRAPH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "storage/search/vector/graph_walk.h"
#include "storage/search/vector/link_table.h"
#include "storage/search/vector/vector_index.h"
#include "storage/search/vector/vector_store.h"

namespace skein::storage::search::ann {

class HnswGraph {
 public:
  explicit HnswGraph(const VectorStore& store) : store_(store), links_(store.spec().m) {}

  size_t bytes() const { return links_.bytes() + BytesOf(unlinked_) + BytesOf(members_); }
  uint64_t changes() const { return changes_; }
  const LinkTable& links() const { return links_; }
  // The nodes that wait for a search for their neighbours. They may have links, but a walk cannot rely on finding them.
  const NumberSet& unlinked() const { return unlinked_; }
  // The node at which walks begin.
  std::optional<Node> Entry(std::optional<Node> except = {}) const;

  // Adds the nodes that the store has appended, as unlinked nodes.
  void AppendNewNodes();

  // As in VectorIndex.
  std::optional<VectorLinkPlan> PlanLinks(size_t lane) const;
  bool ApplyLinks(const VectorLinkPlan& plan);

  // Replaces a bounded number of the links to `node`. Returns true if no link is left. The last node has then taken the
  // number of `node`, and the caller must immediately free `node` in the store too.
  bool TryRemove(Node node);

  // Restores the valid links of an unlinked node from `levels`, which lists its saved targets by level. `saved` is the
  // original number of targets on level 0. The node stays unlinked if too few of those remain.
  void Restore(Node node, const std::vector<std::vector<Node>>& levels, size_t saved);
  // Working memory of LoadGraphBlock, which is freed when maintenance begins.
  std::vector<Node>* restore_hints() { return &restore_hints_; }
  // A restored node may have lost all its incoming links. Each call examines a bounded number of nodes, and marks such
  // nodes as unlinked.
  void CheckRestored();
  bool has_unchecked() const { return unchecked_ > 0; }

  void CheckInvariants() const;

 private:
  uint64_t MemberKey(Node node) const { return PairSet::Pack(links_.Levels(node), node); }
  std::vector<Neighbour> SortByDistance(Node from, std::span<const Node> nodes) const;
  bool IsCovered(Node from, const Neighbour& candidate, std::span<const Node> targets) const;
  std::vector<Node> SelectDiverse(Node from, std::span<const Neighbour> candidates, size_t limit) const;
  void Connect(Node from, Node to, size_t level);
  void Bypass(Node source, std::span<const Node> onward, size_t level);
  void EnsureSource(Node node, size_t level);

  const VectorStore& store_;
  LinkTable links_;
  std::vector<Node> restore_hints_;
  NumberSet unlinked_;
  NumberSet members_;       // the nodes that have ever been linked, ordered by their number of levels
  uint32_t unchecked_ = 0;  // CheckRestored has yet to examine the nodes below this number
  uint64_t epoch_ = 0;      // rises whenever existing plans become outdated
  uint64_t changes_ = 0;    // see VectorStats
};

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_HNSW_GRAPH_H_
