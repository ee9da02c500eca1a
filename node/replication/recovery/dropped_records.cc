#include "node/replication/recovery/dropped_records.h"

#include <algorithm>

namespace skein::node {

bool NeverAcknowledged(const DroppedRecords& dropped, const std::vector<storage::Reign>& history,
                       const bus::IntactHistory& intact) {
  if (dropped.term == 0 || dropped.term != intact.term) return false;
  if (dropped.shard >= intact.from.size() || dropped.from < intact.from[dropped.shard]) return false;
  // A reign that no known election began, such as a run outside the cluster, acknowledged writes by itself.
  return std::ranges::all_of(history, [&](const storage::Reign& reign) {
    return reign.first_lsn < dropped.from || std::ranges::count(intact.epochs, reign.epoch) != 0;
  });
}

bool NeverAcknowledged(const DroppedRecords& dropped, const storage::Log* log, const bus::Topology* topology) {
  return log != nullptr && topology != nullptr &&
         NeverAcknowledged(dropped, log->history(), topology->quorum.intact_history);
}

}  // namespace skein::node
