// How replicas and migrations authenticate to a node whose users are shared. masterauth cannot be used, because
// passwords can change at any time and only their hashes are shared. This login allows only commands that also require
// a proof of cluster-secret or of a member key, so replaying it gives an eavesdropper no data.
#ifndef SKEIN_NODE_CATALOG_MEMBER_LOGIN_H_
#define SKEIN_NODE_CATALOG_MEMBER_LOGIN_H_

#include <string>
#include <string_view>
#include <vector>

#include "bus/api/topology.h"
#include "bus/trust/trust.h"
#include "node/config/config.h"

namespace skein::node {

// Whether this node and `peer` need no masterauth to connect to each other.
bool UsesMemberLogin(const Config& config, const bus::TopologyNode& peer);

// Returns the AUTH command, or nothing if this node does not use the member login. `secrets` are those of
// NodeCredentials::SecretsWith, and may be null.
std::vector<std::string> MemberLoginCommand(const Config& config, const bus::Secrets* secrets, std::string_view own_id);
// Returns the node ID that such a password claims. It is empty if the sender has a cluster-secret.
std::string_view MemberIdIn(std::string_view password);
bool IsMemberPassword(const Config& config, const bus::Secrets* secrets, std::string_view password);

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_MEMBER_LOGIN_H_
