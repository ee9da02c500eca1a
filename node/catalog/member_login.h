// How replicas and migrations authenticate to a node whose users are shared. masterauth cannot be used, because
// passwords can change at any time and only their hashes are shared. This login allows only commands that also require
// a proof of cluster-secret, so replaying it gives an eavesdropper no data.
#ifndef SKEIN_NODE_CATALOG_MEMBER_LOGIN_H_
#define SKEIN_NODE_CATALOG_MEMBER_LOGIN_H_

#include <string>
#include <string_view>
#include <vector>

#include "bus/trust/trust.h"
#include "node/config/config.h"

namespace skein::node {

inline bool UsesMemberLogin(const Config& config) {
  return config.cluster_shared_state && (!config.cluster_secret.empty() || !config.cluster_secret_file.empty());
}

// Returns the AUTH command, or nothing if this node does not use the member login. `secrets` may be null.
std::vector<std::string> MemberLoginCommand(const Config& config, const bus::Secrets* secrets);
bool IsMemberPassword(const Config& config, const bus::Secrets* secrets, std::string_view password);

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_MEMBER_LOGIN_H_
