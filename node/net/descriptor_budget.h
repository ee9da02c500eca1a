// Divides the process's limit on open files among files, links and clients, in that order (docs/clients.md).
//
// Files have descriptor numbers of their own (bus/util/file_reserve.h). Links are all connections that maxclients does
// not count. They may use any other descriptor, and clients are refused early enough to leave them their share.
#ifndef SKEIN_NODE_NET_DESCRIPTOR_BUDGET_H_
#define SKEIN_NODE_NET_DESCRIPTOR_BUDGET_H_

#include <atomic>
#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "bus/api/topology.h"
#include "bus/link/socket.h"
#include "node/api/node.h"
#include "node/config/config.h"
#include "node/net/admission.h"
#include "storage/base/mutex.h"

namespace skein::node {

struct ClusterSize {
  // `topology` is null outside a cluster.
  static ClusterSize Of(const bus::Topology* topology);

  uint64_t members = 1, primaries = 1;
  uint64_t replicas = 0;  // in this node's shard
  bool searches = false;  // The cluster is sharded, and has a search index.
};

// The descriptors that a node sets aside before it admits clients.
struct DescriptorNeeds {
  static DescriptorNeeds Of(const Config& config, ClusterSize cluster);
  // How many clients fit under `limit`. A few always do, so that an operator can connect.
  uint64_t ClientsWithin(uint64_t limit) const;

  uint64_t files = 0, links = 0;
};

// At startup: raises the limit on open files, and lowers maxclients with a warning if it still does not fit. Fails if
// the limit is too low to run a node.
absl::Status FitMaxClients(Config* config);

// Raises the limit on open files for the maxclients of `config`. The error names the highest possible value.
absl::Status RaiseLimitForClients(const Config& config, ClusterSize cluster);

// Any thread.
class DescriptorBudget {
 public:
  // Sets the limit of `clients` from now on. Create it before the node opens its files, so that the spare descriptors
  // get the lowest numbers.
  DescriptorBudget(const ConfigPtr& config, ClientLimiter* clients);

  // Reads the limit on open files, and divides it again. Call it every second, and when the configuration changes.
  // `newest_config` is called under a lock, so that a concurrent review cannot bring back an older maxclients.
  void Review(absl::FunctionRef<ConfigPtr()> newest_config, ClusterSize cluster);
  // Moves a newly accepted connection out of the file reserve, which may change `*fd`. Returns an empty admission if
  // there is no room for another client. `is_member` is called only when there is no room, and returns whether the
  // connection may come from another node. With `tls`, a refused client may get an admission that is `refusing()`
  // instead.
  Admission Admit(int* fd, bool tls, absl::FunctionRef<bool()> is_member);
  // As of the last review.
  DescriptorFigures figures() const;

 private:
  // A client was refused with `clients` connected, because the descriptors below `used` were taken.
  void NoteExhaustion(uint64_t used, uint64_t clients);

  ClientLimiter* const clients_;
  std::atomic<uint64_t> limit_{0};

  mutable storage::Mutex mutex_;
  DescriptorFigures figures_ ABSL_GUARDED_BY(mutex_);
  // The number of descriptors that files and links were using when descriptors last ran out, which can exceed their
  // share. It is reported until `measured_until_ms_`.
  uint64_t measured_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t measured_until_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  // Spare descriptors. They are closed while the limit is lower than even the file reserve, so that the node can still
  // save nodes.conf and refuse clients.
  std::vector<bus::Fd> spares_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_DESCRIPTOR_BUDGET_H_
