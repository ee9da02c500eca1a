#include "ops/admin/base/cluster.h"

#include <vector>

#include "ops/admin/base/identities.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {

absl::StatusOr<Cluster> Cluster::Open(const Address& entry, const Access& access) {
  Cluster cluster(access, entry, {});
  RETURN_IF_ERROR(cluster.ReadMap(entry));
  return cluster;
}

absl::StatusOr<Cluster> Cluster::Open(std::string_view entry, const Arguments& arguments, Side side) {
  ASSIGN_OR_RETURN(const Address address, Address::Parse(entry));
  ASSIGN_OR_RETURN(const Access access, ReadAccess(arguments, side));
  return Open(address, access);
}

absl::Status Cluster::AdoptMap(std::string_view nodes, const Address& asked) {
  ASSIGN_OR_RETURN(ClusterMap map, ClusterMap::Parse(nodes, asked));
  const Node* const myself = map.Myself();
  if (myself == nullptr) return absl::InternalError(asked.Text() + ": CLUSTER NODES does not list the node itself");
  if (access_.identities == nullptr)
    access_.identities = std::make_shared<Identities>(/*clustered=*/true, asked, myself->id);
  // CLUSTER RESET HARD changes the ID behind an open connection.
  RETURN_IF_ERROR(access_.identities->Check(asked, myself->id));
  // A node that is alone may not know the address at which it is reached.
  if (map.nodes.size() == 1) map.nodes[0].address = asked;
  access_.identities->ExpectCluster(map);
  // A forwarded port can have the address that another member announces.
  if (!access_.identities->Check(asked, myself->id).ok()) connections_.erase(asked);
  map_ = std::move(map);
  return absl::OkStatus();
}

absl::Status Cluster::ReadMap(const Address& address) {
  const absl::StatusOr<Reply> nodes = Call(address, {"CLUSTER", "NODES"});
  if (nodes.ok()) {
    RETURN_IF_ERROR(AdoptMap(nodes->text, address));
  } else {
    if (ErrorOf(nodes.status()) == ServerError::kNone) return nodes.status();
    const absl::StatusOr<Reply> info = Call(address, {"INFO", "cluster"});
    if (!info.ok() || InfoField(info->text, "cluster_enabled") != "0") return nodes.status();
    if (InfoField(info->text, "cluster_proxied") == "yes") {
      return absl::FailedPreconditionError(address.Text() +
                                           " is a proxy-port, which hides the cluster: give a node's ordinary port");
    }
    if (InfoField(info->text, "cluster_sharding") == "no") return nodes.status();
    if (access_.identities == nullptr) {
      ASSIGN_OR_RETURN(const Reply server, Call(address, {"INFO", "server"}));
      access_.identities = std::make_shared<Identities>(/*clustered=*/false, address, InfoField(server.text, "run_id"));
    }
    map_ = ClusterMap::Single(address);
  }
  entry_ = address;
  return absl::OkStatus();
}

absl::Status Cluster::Refresh() {
  absl::Status first = ReadMap(entry_);
  if (first.ok()) return first;
  std::vector<Address> others;
  for (const Node& node : map_.nodes) {
    if (!node.failed && node.address != entry_) others.push_back(node.address);
  }
  for (const Address& address : others) {
    if (ReadMap(address).ok()) return absl::OkStatus();
  }
  return first;
}

absl::StatusOr<Connection*> Cluster::Connect(const Address& address) {
  std::unique_ptr<Connection>& connection = connections_[address];
  if (connection == nullptr || connection->broken()) {
    ASSIGN_OR_RETURN(connection, Connection::Open(address, access_));
  }
  return connection.get();
}

absl::StatusOr<Reply> Cluster::Call(const Address& address, const Words& words) {
  ASSIGN_OR_RETURN(Connection* const connection, Connect(address));
  return connection->Call(words);
}

absl::StatusOr<Reply> Cluster::Try(const Address& address, const Words& words) {
  ASSIGN_OR_RETURN(Connection* const connection, Connect(address));
  return connection->Try(words);
}

}  // namespace skein::admin
