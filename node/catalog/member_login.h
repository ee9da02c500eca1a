// How replicas and migrations log in to a node whose users are shared. Its passwords can change at any time, and only
// their hashes are shared, so masterauth could not follow. The login allows only commands that go on to demand a proof
// of cluster-secret; an eavesdropper gains no data by repeating it.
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

// AUTH with its arguments. Empty if this node does not log in like that. `secrets` may be null.
std::vector<std::string> MemberLoginCommand(const Config& config, const bus::Secrets* secrets);
bool IsMemberPassword(const Config& config, const bus::Secrets* secrets, std::string_view password);

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_MEMBER_LOGIN_H_
