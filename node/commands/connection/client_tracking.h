// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO. Source: the Redis documentation, "Client-side caching
// reference".
#ifndef SKEIN_NODE_COMMANDS_CONNECTION_CLIENT_TRACKING_H_
#define SKEIN_NODE_COMMANDS_CONNECTION_CLIENT_TRACKING_H_

#include "node/api/call.h"

namespace skein::node {

void ClientTracking(Call& call);
void ClientCaching(Call& call);
void ClientGetRedir(Call& call);
void ClientTrackingInfo(Call& call);

// Turns tracking off for the calling client.
void StopTracking(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_CONNECTION_CLIENT_TRACKING_H_
