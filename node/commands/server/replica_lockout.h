// Warnings for changes of passwords and users that lock replicas out. A connected replica stays logged in, so the
// failure would otherwise appear only at its next connection.
#ifndef SKEIN_NODE_COMMANDS_SERVER_REPLICA_LOCKOUT_H_
#define SKEIN_NODE_COMMANDS_SERVER_REPLICA_LOCKOUT_H_

#include <string>

#include "node/acl/user.h"
#include "node/api/node.h"

namespace skein::node {

// Created before a change. The replicas' credentials are unknown, so it tries the node's own masteruser and masterauth,
// which are normally the same throughout a shard.
class ReplicaLockoutCheck {
 public:
  explicit ReplicaLockoutCheck(const Node* node) : node_(node), before_(Obstacle()) {}

  // Call it after the change. Logs a warning if the shard has replicas and the change locks them out.
  void Finish() const;

 private:
  std::string Obstacle() const;

  const Node* node_;
  std::string before_;
};

// For a connected replica that has logged in as `user`, which need not be the node's own masteruser.
void WarnIfReplicaUserRevoked(const Node& node, const User& user);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_REPLICA_LOCKOUT_H_
