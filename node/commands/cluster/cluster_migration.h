// The commands of atomic migration: Valkey's, Redis's, and the one between the two primaries.
#ifndef SKEIN_NODE_COMMANDS_CLUSTER_CLUSTER_MIGRATION_H_
#define SKEIN_NODE_COMMANDS_CLUSTER_CLUSTER_MIGRATION_H_

#include "node/api/call.h"

namespace skein::node {

void ClusterMigrateSlots(Call& call);
void ClusterGetSlotMigrations(Call& call);
void ClusterCancelSlotMigrations(Call& call);
void ClusterMigration(Call& call);
void ClusterSlotFlow(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_CLUSTER_CLUSTER_MIGRATION_H_
