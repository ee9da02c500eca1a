// Measures the whole databases of a node for its status, from which the doctor and the balancer read them.
#ifndef SKEIN_NODE_SERVER_DATABASE_SIZES_H_
#define SKEIN_NODE_SERVER_DATABASE_SIZES_H_

#include "node/shards/home_shards.h"
#include "proto/bus.pb.h"

namespace skein::node {

// Runs on the loop of `home`, without its locks. It skips storage shards that are loading or busy. The results of all
// loops are combined with MergeFrom.
proto::NodeStatus::Databases MeasureDatabases(HomeShards& home);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_DATABASE_SIZES_H_
