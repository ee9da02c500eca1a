#include "node/replication/send/database_check.h"

#include <algorithm>

#include "fmt/format.h"

namespace skein::node {

absl::Status CheckReplicaDatabases(const bus::Topology* topology, const LogsyncRequest& replica) {
  // A replica serves only its restarted primary, which may have fewer databases.
  if (topology == nullptr || !topology->me().primary || replica.kind == LogsyncRequest::Kind::kAsk) {
    return absl::OkStatus();
  }
  const uint32_t needed = topology->me().databases;
  const bus::TopologyNode* const member = topology->Find(replica.replica_id);
  const auto is_here = [topology](const bus::DatabasePlacement& placement) {
    return placement.whole && topology->Owns(storage::WholeSlot(placement.database));
  };
  if (member == nullptr && std::ranges::any_of(topology->databases.all(), is_here)) {
    return absl::FailedPreconditionError(
        "ERR LOGSYNC: the primary has a whole database, which only members of its cluster can replicate");
  }
  if (needed == 1 || (member != nullptr && member->databases >= needed)) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "ERR LOGSYNC: the primary has {} databases: set cluster-databases to at least that on the replica", needed));
}

}  // namespace skein::node
