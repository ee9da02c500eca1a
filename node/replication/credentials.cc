#include "node/replication/credentials.h"

#include <algorithm>

#include "node/acl/access_control.h"

namespace skein::node {

bus::SecretsPtr NodeCredentials::SecretsWith(const bus::Topology* topology, std::string_view node_id) const {
  if (bus::SecretsPtr configured = secrets()) return configured;
  const bus::MemberKeyPtr key = member_key();
  if (key == nullptr || topology == nullptr) return nullptr;
  const bus::TopologyNode* const member = topology->Find(node_id);
  return member == nullptr ? nullptr : key->SharedWith(member->identity->member_key);
}

absl::StatusOr<bus::SecretsPtr> NodeCredentials::SecretsToDemand(const User& user, const bus::Topology* topology,
                                                                 std::string_view node_id) const {
  if (user.name() != kMemberUser) return secrets();
  if (bus::SecretsPtr shared = SecretsWith(topology, node_id)) return shared;
  return absl::PermissionDeniedError("NOPERM this node knows no member with that ID and a key");
}

}  // namespace skein::node
