// Runs the balancer (node/balance) on this node's topology and migrations, and reports its state.
#ifndef SKEIN_NODE_SERVER_BALANCING_H_
#define SKEIN_NODE_SERVER_BALANCING_H_

#include <string>

#include "node/api/node.h"
#include "node/balance/balancer.h"
#include "node/runtime/loops.h"
#include "node/server/bus_handle.h"
#include "node/server/startup.h"

namespace skein::proto {
class NodeStatus;
}

namespace skein::node {

class MigrationControl;
class ShardSet;

class Balancing final : public BalanceStatus {
 public:
  Balancing(const Loops* loops, const ShardSet* shards, const BusHandle* bus, const Startup* startup,
            MigrationControl* migrations)
      : loops_(loops), shards_(shards), bus_(bus), startup_(startup), migrations_(migrations) {}

  // Loop 0. The arguments are those of Balancer::View.
  void Tick(bool has_data, bool linked);
  // Any loop.
  void AddMigrationStatus(proto::NodeStatus* status) const;

  // ---- BalanceStatus
  std::string DrainStatus() const override;
  std::string MigrationInfo() const override;

 private:
  const Loops* const loops_;
  const ShardSet* const shards_;
  const BusHandle* const bus_;
  const Startup* const startup_;
  MigrationControl* const migrations_;
  Balancer balancer_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_BALANCING_H_
