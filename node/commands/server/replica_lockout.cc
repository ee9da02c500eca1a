#include "node/commands/server/replica_lockout.h"

#include <algorithm>
#include <string_view>

#include "glog/logging.h"
#include "node/acl/access_control.h"
#include "node/catalog/member_login.h"
#include "node/commands/table.h"
#include "node/config/text.h"
#include "node/replication/replication.h"

namespace skein::node {
namespace {

std::string_view ReplicationUser(const Config& config) {
  return config.masterauth.empty() || config.masteruser.empty() ? kDefaultUser : config.masteruser;
}

// Apart from its password. Empty if it can.
std::string_view WhyUserCannotReplicate(const UserPtr& user) {
  if (user == nullptr) return "does not exist";
  if (!user->rules().enabled) return "is disabled";
  constexpr std::string_view kCommand[] = {"logsync"};
  const Denial denial = user->Check(*FindCommand(kCommand), kCommand, 0);
  return !denial                                 ? ""
         : denial.reason == Denial::Reason::kKey ? "may read only some keys"
                                                 : "lacks the permission +psync";
}

}  // namespace

std::string ReplicaLockoutCheck::Obstacle() const {
  if (node_->acl() == nullptr || node_->replication() == nullptr) return "";
  const ConfigPtr config = node_->config();
  const bus::TopologyPtr topology = node_->topology();
  const auto needs_no_password = [&](const bus::TopologyNode& node) {
    return node.handshake || UsesMemberLogin(*config, node);
  };
  if (topology != nullptr && std::ranges::all_of(topology->nodes, needs_no_password)) return "";
  const std::string_view name = ReplicationUser(*config);
  const UserPtr user = node_->acl()->Find(name);
  std::string_view why = WhyUserCannotReplicate(user);
  if (why.empty() && !user->AcceptsPassword(config->masterauth)) {
    why = config->masterauth.empty() ? "needs a password, but masterauth is not set" : "does not accept masterauth";
  } else if (why.empty() && user->rules().nopass && config->masteruser.empty() && !config->masterauth.empty()) {
    why = "has no password, but masterauth is set";
  }
  return why.empty() ? "" : Cat("the user '", name, "' ", why);
}

void ReplicaLockoutCheck::Finish() const {
  const std::string obstacle = Obstacle();
  if (obstacle.empty() || obstacle == before_) return;
  const ReplicationInfo info = node_->replication()->Info();
  const bool cluster_replica = node_->bus() != nullptr && node_->replication()->following();
  LOG_IF(WARNING, cluster_replica || !info.replicas.empty() || !info.sync_replicas.empty())
      << "replicas that are configured like this node will be refused at their next connection: " << obstacle
      << ". Correct the user, or masteruser and masterauth, on every node";
}

void WarnIfReplicaUserRevoked(const Node& node, const User& user) {
  if (!user.outdated() || user.name() == ReplicationUser(*node.config())) return;
  const UserPtr now = node.acl()->Find(user.name());
  std::string_view why = WhyUserCannotReplicate(now);
  if (why.empty() && !now->rules().nopass &&
      std::ranges::find_first_of(now->rules().passwords, user.rules().passwords) == now->rules().passwords.end()) {
    why = "has a new password";
  }
  LOG_IF(WARNING, !why.empty())
      << "a replica is logged in as the user '" << user.name() << "', which now " << why
      << ". Unless its masteruser and masterauth have been updated, it will be refused at its next connection";
}

}  // namespace skein::node
