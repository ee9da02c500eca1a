// What the catalog protocol needs from the node, or from the simulator. No call may call back into the protocol.
#ifndef SKEIN_BUS_CATALOG_HOST_H_
#define SKEIN_BUS_CATALOG_HOST_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "bus/catalog/state.h"

namespace skein::bus::catalog {

// Digests of the users and function libraries that a node has before it starts sharing them.
struct Contents {
  uint64_t users = 0;
  uint64_t libraries = 0;  // 0 if this node's libraries do not matter, as on a witness
  bool operator==(const Contents&) const = default;
};

class Host {
 public:
  // Monotonic.
  virtual int64_t NowMs() = 0;
  // A serialized CatalogMessage. It may be lost, repeated or overtaken.
  virtual void Send(const std::string& node_id, std::string message) = 0;
  // Makes `saved` durable before it returns. `added`, unless null, is the only change since the last successful save.
  virtual absl::Status Save(const Saved& saved, const proto::CatalogRecord* added) = 0;
  // Puts a new state into effect. `first`: there was none before, so it replaces what the node had.
  virtual void Apply(const State& state, const Changes& changes, bool first) = 0;
  // Reports entries whose change may have been acknowledged to a client before it took effect on this node. In the
  // meantime, this node may have accepted logins that the new entries reject.
  virtual void OnLate(const std::vector<std::string>& keys) = 0;
  // Another node has named members that have missed a revocation. This node's answer confirms that it withholds them.
  virtual void OnAbsent() {}

  // These are called only while there is no state.
  virtual Contents OwnContents() = 0;
  virtual Entries OwnEntries() = 0;

 protected:
  ~Host() = default;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_HOST_H_
