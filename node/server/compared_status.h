// The part of a node's status that is compared with that of other nodes: users, libraries and settings.
#ifndef SKEIN_NODE_SERVER_COMPARED_STATUS_H_
#define SKEIN_NODE_SERVER_COMPARED_STATUS_H_

#include "node/acl/access_control.h"
#include "node/catalog/catalog_service.h"
#include "node/config/config.h"
#include "node/scripting/sources.h"
#include "proto/bus.pb.h"

namespace skein::node {

// Any thread.
void AddComparedStatus(const AccessControl& acl, const LibrarySources& libraries, const Config& config,
                       proto::NodeStatus* status);
void AddSharedStateStatus(const CatalogService& catalog, proto::NodeStatus* status);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_COMPARED_STATUS_H_
