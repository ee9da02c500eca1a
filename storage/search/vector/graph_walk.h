// Searches the levels of a graph for the nodes nearest to a point. All distances are estimates.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_GRAPH_WALK_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_GRAPH_WALK_H_

#include <cstddef>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "storage/search/vector/link_table.h"
#include "storage/search/vector/vector_store.h"

namespace skein::storage::search::ann {

struct Neighbour {
  double distance;
  Node node;

  bool operator<(const Neighbour& other) const { return distance < other.distance; }
  bool operator>(const Neighbour& other) const { return distance > other.distance; }
};

class GraphWalk {
 public:
  GraphWalk(const VectorStore& store, const LinkTable& links, Point point, Node entry)
      : store_(store),
        links_(links),
        point_(point),
        level_(links.Levels(entry) - 1),
        starts_{{store.Estimate(point, entry), entry}} {}

  // Returns up to `window` nodes of `level` that `accept` allows, nearest first. The walk passes through other nodes
  // too. `proceed` is told how many more distances are needed; if it returns false, the result is empty. Each call
  // continues from the previous result, so `level` must not rise.
  std::vector<Neighbour> Search(size_t level, size_t window, absl::FunctionRef<bool(Node)> accept,
                                absl::FunctionRef<bool(size_t)> proceed);

 private:
  void DescendTo(size_t level);

  const VectorStore& store_;
  const LinkTable& links_;
  const Point point_;
  size_t level_;  // the highest level that has not been searched
  std::vector<Neighbour> starts_;
};

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_GRAPH_WALK_H_
