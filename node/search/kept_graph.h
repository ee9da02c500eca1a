// Restores one graph, decides when it must be saved, and saves it. The thread of GraphKeeper uses it.
#ifndef SKEIN_NODE_SEARCH_KEPT_GRAPH_H_
#define SKEIN_NODE_SEARCH_KEPT_GRAPH_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <utility>

#include "node/search/graph_files.h"
#include "node/search/live_index.h"

namespace skein::node {

class KeptGraph {
 public:
  KeptGraph(GraphName name, LiveIndexPtr index, SearchWorkers* workers)
      : name_(std::move(name)), index_(std::move(index)), workers_(*workers) {}

  const GraphName& name() const { return name_; }

  // Takes the links from `primary`, which may be null, or else from the file. Returns false if it should be called
  // again later, because the primary is still restoring its own graph.
  bool Restore(uint64_t attempt, GraphSource* primary, GraphFiles& files, const std::atomic<bool>& cancel);
  // Call it about once a second, because it compares the graph with that of the last call.
  bool NeedsSave(bool stopping);
  // Returns Cancelled if `give_up` says so, or if the index has been dropped or emptied.
  absl::Status Save(GraphFiles& files, absl::FunctionRef<bool()> give_up);

 private:
  struct Loaded {
    size_t vectors = 0;
    absl::Status status;
  };

  std::optional<search::VectorStats> Stats();
  Loaded LoadFrom(GraphSource& source, const char* origin, uint64_t attempt, const std::atomic<bool>& cancel);

  const GraphName name_;
  const LiveIndexPtr index_;
  SearchWorkers& workers_;
  uint64_t seen_changes_ = 0;  // VectorStats::graph_changes, as last read
  uint64_t unsaved_ = 0;       // the number of vectors in which the file differed from the graph at that read
  SearchClock::time_point last_save_ = SearchClock::now();
  std::optional<SearchClock::time_point> waiting_since_;  // for the primary
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_KEPT_GRAPH_H_
