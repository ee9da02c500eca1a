// A place from which a graph can be restored. Its methods block, so no loop may call them.
#ifndef SKEIN_NODE_SEARCH_GRAPH_SOURCE_H_
#define SKEIN_NODE_SEARCH_GRAPH_SOURCE_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "storage/search/schema/definition.h"

namespace skein::node {

struct GraphName {
  std::string index;
  storage::search::FieldId field = 0;
};

class GraphSource {
 public:
  using Consumer = absl::FunctionRef<bool(std::string_view piece)>;

  virtual ~GraphSource() = default;
  // Passes the pieces of a graph to `consume`, until that returns false. NotFound means that the source lacks the
  // graph, and Aborted that it may have it soon.
  virtual absl::Status Read(const GraphName& name, Consumer consume) = 0;
};

// Returns this node's primary as a source, or null if there is none. The source stops waiting once `cancel` is set.
using PrimaryGraphsFactory = std::function<std::unique_ptr<GraphSource>(const std::atomic<bool>* cancel)>;

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_GRAPH_SOURCE_H_
