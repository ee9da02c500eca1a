// A cluster or single server: its map, and a connection to each node that is opened on demand.
#ifndef SKEIN_OPS_ADMIN_BASE_CLUSTER_H_
#define SKEIN_OPS_ADMIN_BASE_CLUSTER_H_

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ops/admin/base/cluster_map.h"
#include "ops/admin/base/connection.h"

namespace skein::admin {

// Used by one thread at a time. Give each thread its own: Cluster(other.access(), other.entry(), other.map()).
class Cluster {
 public:
  // Reads the map from `entry`. From then on, access() admits only the nodes of that cluster.
  static absl::StatusOr<Cluster> Open(const Address& entry, const Access& access);
  // The same from the first seed whose cluster has slots. FailedPrecondition if the seeds lead to several clusters.
  // With a `cluster_id`, only seeds of that cluster count, and the error is NotFound if all lead to other clusters.
  static absl::StatusOr<Cluster> OpenAny(const std::vector<Address>& seeds, const Access& access,
                                         const std::string& cluster_id = "");
  // The same from an operand HOST:PORT[,HOST:PORT...] and the options of that side.
  static absl::StatusOr<Cluster> Open(std::string_view entry, const Arguments& arguments, Side side = Side::kTarget);
  Cluster(Access access, Address entry, ClusterMap map)
      : access_(std::move(access)), entry_(std::move(entry)), map_(std::move(map)) {}

  // Reads the map again, from the node that answered last, or else from any other member or seed. It never takes the
  // map of a node that has left the cluster. Invalidates pointers to nodes.
  absl::Status Refresh();
  // A node that is cut off or forgotten still answers, with an outdated map. If the map is from a node that reports the
  // cluster as down, this asks one other member, in turn, and changes to it if it reports the cluster as up.
  void SeekHealthyEntry();
  // Repeats the identity check of a new connection, because a node can change clusters while a connection is open.
  absl::Status Verify(const Address& address);
  void set_seeds(std::vector<Address> seeds) { seeds_ = std::move(seeds); }

  // Replaces a broken connection. The pointer is valid until the next call for the same address.
  absl::StatusOr<Connection*> Connect(const Address& address);
  // As in Connection. Neither repeats a command nor follows redirections.
  absl::StatusOr<Reply> Call(const Address& address, const Words& words);
  absl::StatusOr<Reply> Try(const Address& address, const Words& words);

  const ClusterMap& map() const { return map_; }
  const Access& access() const { return access_; }
  // The node that the map is from.
  const Address& entry() const { return entry_; }
  // The cluster ID. Empty if the servers have none, or the user may not run CLUSTER INFO.
  std::string id() const;

 private:
  absl::Status ReadMap(const Address& address);
  absl::Status ReadMapOfSeed(const Address& seed);
  absl::StatusOr<std::string> ReadClusterInfo(const Address& address);
  absl::Status AdoptMap(std::string_view nodes, const Address& asked);

  Access access_;
  Address entry_;
  ClusterMap map_;
  std::vector<Address> seeds_;
  bool reports_id_ = true;  // false once CLUSTER INFO has proved useless
  bool entry_is_down_ = false;
  size_t next_member_ = 0;  // for SeekHealthyEntry
  std::map<Address, std::unique_ptr<Connection>> connections_;
};

// Whether OpenAny has failed because all seeds lead to other clusters.
bool IsOtherCluster(const absl::Status& status);
// Whether Open has failed because the address is a proxy-port.
bool IsProxyPort(const absl::Status& status);

// The refusal of a command that needs cluster mode.
inline absl::Status NotClustered(const Address& address) {
  return absl::FailedPreconditionError(address.Text() + " is a single server: it has cluster support disabled");
}

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_CLUSTER_H_
