// Which node is expected at which address. From this host, an announced address may lead to an unrelated server, and
// any address may lead to another one after a reconnection.
#ifndef SKEIN_OPS_ADMIN_BASE_IDENTITIES_H_
#define SKEIN_OPS_ADMIN_BASE_IDENTITIES_H_

#include <map>
#include <set>
#include <string>

#include "ops/admin/base/cluster_map.h"
#include "ops/admin/base/connection.h"
#include "storage/base/mutex.h"

namespace skein::admin {

// A cluster node is identified by its node ID, and a single server by its run_id. Thread-safe.
class Identities {
 public:
  // `id` is that of the node which has answered at the address that the user gave.
  Identities(bool clustered, Address entry, std::string id);

  // Each replaces what was expected before.
  void ExpectCluster(const ClusterMap& map);
  void ExpectServer(const Address& address, const std::string& run_id);

  // Asks the server for its ID, and checks it.
  absl::Status Verify(Connection& connection) const;
  // Unavailable for a wrong node, because a newer map may explain it. Any member is accepted at an address that the map
  // does not list, such as a host name in a redirection.
  absl::Status Check(const Address& address, const std::string& id) const;

  bool clustered() const { return clustered_; }

 private:
  const bool clustered_;
  const Address entry_;
  const std::string entry_id_;
  mutable storage::Mutex mutex_;
  // A node that has been replaced shares its address with its successor.
  std::map<Address, std::set<std::string>> expected_ ABSL_GUARDED_BY(mutex_);
};

bool IsWrongNode(const absl::Status& status);

// The server's own line of CLUSTER NODES. The ID is empty without cluster mode. Unavailable while it is loading or
// busy.
absl::StatusOr<Node> AskIdentity(Connection& connection);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_IDENTITIES_H_
