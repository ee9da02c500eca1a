// The sections of INFO that tell of replication: what Redis says, for the tools that read it, and what is ours.
#ifndef SKEIN_NODE_COMMANDS_SERVER_REPLICATION_INFO_H_
#define SKEIN_NODE_COMMANDS_SERVER_REPLICATION_INFO_H_

#include <cstdint>
#include <string>

#include "node/replication/replication.h"

namespace skein::node {

class Node;
struct Config;

// Lines of "field:value", with Redis's names, values and order. `own`: the sum of the ends of the shards' logs.
std::string ReplicationFields(const Node& node, const Config& config, const ReplicationInfo& info, uint64_t own);
// The replication offset in INFO and ROLE: `own`, or the position in the stream of a Redis or Valkey primary.
uint64_t ReportedOffset(const ReplicationInfo& info, uint64_t own);
// What Redis has no field for. No name begins as one that tools look for: "slave" and a digit, above all.
std::string FlowFields(const ReplicationInfo& info);
// Of all its flows, as ROLE says it: "connect", "connecting", "handshake", "sync" or "connected".
const char* LinkState(const ReplicationInfo& info);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_REPLICATION_INFO_H_
