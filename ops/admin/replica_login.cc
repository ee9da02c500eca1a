#include "ops/admin/replica_login.h"

#include <algorithm>

#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/manifest.h"

namespace skein::admin {
namespace {

bool ListHas(const Reply& list, const std::string& text) {
  return std::ranges::count(list.elements, text, &Reply::text) != 0;
}

// A cluster replica does after a failover. `presumed`: a primary counts even if none is connected.
absl::StatusOr<bool> ServesReplicas(Connection& connection, bool presumed) {
  ASSIGN_OR_RETURN(const Reply info, connection.Call({"INFO", "replication", "cluster"}));
  const bool member =
      InfoField(info.text, "cluster_enabled") == "1" || InfoField(info.text, "cluster_sharding") == "no";
  return InfoNumber(info.text, "connected_slaves") > 0 || !InfoField(info.text, "sync_replica0").empty() ||
         (InfoField(info.text, "role") == "master" ? presumed : member);
}

// `suffix` follows "master", or its alias "primary".
absl::StatusOr<std::string> ReadCredential(Connection& connection, const Settings& assumed, const std::string& suffix) {
  for (const char* const prefix : {"master", "primary"}) {
    if (const auto found = assumed.find(prefix + suffix); found != assumed.end()) return found->second;
  }
  ASSIGN_OR_RETURN(const Reply reply, connection.Call({"CONFIG", "GET", "master" + suffix}));
  return reply.At(1).text;
}

}  // namespace

absl::StatusOr<std::string> FindReplicaLockout(Connection& connection, const Settings& assumed) {
  ASSIGN_OR_RETURN(const std::string password, ReadCredential(connection, assumed, "auth"));
  ASSIGN_OR_RETURN(const std::string masteruser, ReadCredential(connection, assumed, "user"));
  // Deleting the replication user has already disconnected its replicas.
  ASSIGN_OR_RETURN(const bool in_use, ServesReplicas(connection, /*presumed=*/!masteruser.empty()));
  if (!in_use) return std::string();
  const std::string name = password.empty() || masteruser.empty() ? "default" : masteruser;
  const std::string subject = "the user " + Quote(name);
  ASSIGN_OR_RETURN(const Reply user, connection.Call({"ACL", "GETUSER", name}));
  if (user.is_null()) return subject + " does not exist";
  if (!ListHas(user.Field("flags"), "on")) return subject + " is disabled";
  bool nopass = ListHas(user.Field("flags"), "nopass");
  bool accepted = ListHas(user.Field("passwords"), Sha256().Add(password).Finish());
  if (const auto required = assumed.find("requirepass"); required != assumed.end() && name == "default") {
    nopass = required->second.empty();
    accepted = required->second == password;
  }
  if (nopass && masteruser.empty() && !password.empty()) return subject + " has no password, but masterauth is set";
  if (!nopass && password.empty()) return subject + " needs a password, but masterauth is not set";
  if (!nopass && !accepted) return subject + " does not accept masterauth";
  ASSIGN_OR_RETURN(const Reply verdict, connection.Call({"ACL", "DRYRUN", name, "PSYNC", "?", "-1"}));
  if (verdict.text.find("all keys") != std::string::npos) return subject + " may read only some keys";
  return verdict.text == "OK" ? std::string() : subject + " lacks the permission +psync";
}

}  // namespace skein::admin
