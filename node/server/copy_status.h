// The parts of a node's status from which CLUSTER DOCTOR judges its copy of the data (bus/diagnosis).
#ifndef SKEIN_NODE_SERVER_COPY_STATUS_H_
#define SKEIN_NODE_SERVER_COPY_STATUS_H_

#include <cstdint>
#include <map>

#include "node/api/node.h"
#include "node/shards/home_shards.h"
#include "proto/bus.pb.h"
#include "storage/data_set.h"

namespace skein::node {

// By storage shard.
using LogSummaries = std::map<uint32_t, proto::DataCopy::Log>;

// On the loop of `home`. Omits storage shards that a script blocks.
LogSummaries SummarizeLogs(HomeShards& home, uint32_t shard_count);

// Any thread.
void AddDiskErrors(storage::DataSet& data, const DiskStatus& disk, proto::NodeStatus* status);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_COPY_STATUS_H_
