// The subcommands of CLUSTER that stand in files of their own.
#ifndef SKEIN_NODE_COMMANDS_CLUSTER_CLUSTER_H_
#define SKEIN_NODE_COMMANDS_CLUSTER_CLUSTER_H_

#include "node/api/call.h"

namespace skein::node {

// cluster_doctor.cc
void ClusterCanStop(Call& call);
void ClusterPlanRestart(Call& call);
void ClusterDoctor(Call& call);

// cluster_drain.cc
void ClusterDrain(Call& call);

// cluster_shared_state.cc
void ClusterDatabase(Call& call);
void ClusterSharedState(Call& call);

// cluster_diagnostics.cc
void ClusterInfo(Call& call);
void ClusterLinks(Call& call);
void ClusterEvents(Call& call);
void ClusterTimeline(Call& call);

// cluster_keys.cc. `shard` is null if the slot is invalid.
void ClusterCountKeysInSlot(Call& call);
void ClusterGetKeysInSlot(Call& call);
void ClusterFlushSlot(Call& call);

// cluster_scan.cc
void ClusterScan(Call& call);

// cluster_slot_stats.cc
void ClusterSlotStats(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_CLUSTER_CLUSTER_H_
