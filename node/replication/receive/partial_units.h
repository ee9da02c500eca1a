// Lets the operator accept a replica that has only part of a write across storage shards (a unit, storage/log/unit.h)
// when no node can send the rest. On any loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_PARTIAL_UNITS_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_PARTIAL_UNITS_H_

#include <functional>

namespace skein::node {

class Node;

// Whether all storage shards are loaded, parts are missing, and no flow is connected that could bring them.
bool IsLeftWithPartialUnits(Node& node);
// Gives up the missing parts, with a warning. `done` runs on a loop once the copy counts as complete.
void AcceptPartialUnits(Node& node, const std::function<void()>& done);

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_PARTIAL_UNITS_H_
