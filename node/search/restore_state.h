// After its data has been loaded or replaced, an index links no vectors until GraphKeeper has tried to restore its
// graphs. The lock of the LiveIndex guards this state.
#ifndef SKEIN_NODE_SEARCH_RESTORE_STATE_H_
#define SKEIN_NODE_SEARCH_RESTORE_STATE_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "storage/search/schema/definition.h"

namespace skein::node {

// A piece of a graph, and the result of loading it.
struct GraphLoad {
  storage::search::FieldId field = 0;
  std::string_view piece;
  size_t restored = 0;
  absl::Status status = {};
};

struct RestoreState {
  bool awaited = false;
  uint64_t attempt = 0;       // rises whenever the data is replaced, which ends the running attempt
  uint64_t last_batch = 0;    // the backfill's last batch; all vectors are present once it has been applied
  GraphLoad* load = nullptr;  // the piece that waits for the next write
  uint64_t restored_vectors = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_RESTORE_STATE_H_
