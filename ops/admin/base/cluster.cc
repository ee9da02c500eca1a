#include "ops/admin/base/cluster.h"

#include <vector>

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

absl::Status Cluster::ReadMap(const Address& address) {
  const absl::StatusOr<Reply> nodes = Call(address, {"CLUSTER", "NODES"});
  if (nodes.ok()) {
    ASSIGN_OR_RETURN(map_, ClusterMap::Parse(nodes->text, address));
  } else {
    if (!absl::IsAborted(nodes.status())) return nodes.status();
    const absl::StatusOr<Reply> info = Call(address, {"INFO", "cluster"});
    if (!info.ok() || InfoField(info->text, "cluster_enabled") != "0") return nodes.status();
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
