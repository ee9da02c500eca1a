// Joins the balancer (balance/) to the configuration, the bus and the migrations of this node.
#include <string>
#include <utility>

#include "node/config/check.h"
#include "node/replication/replication_service.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

BalanceSettings BalanceSettingsOf(const Config& config) {
  return {.scale = {config.cluster_primaries, config.cluster_replicas, config.cluster_auto_balance && Sharded(config),
                    config.cluster_replace_lost_shards},
          .delay_ms = config.cluster_auto_balance_delay,
          .bytes_per_second = config.cluster_balance_rate,
          .node_timeout_ms = config.cluster_node_timeout,
          .min_replicas = MinReplicas(config)};
}

}  // namespace

void NodeImpl::TendBalance() {
  const bus::TopologyPtr cluster = topology();
  if (bus() == nullptr || cluster == nullptr || stopping()) return;
  const Balancer::View view{*cluster, BalanceSettingsOf(*config()), ReadMonoMs(), replication_->data_age_ms() >= 0,
                            replication_->copy().linked()};
  for (bus::OperatorCommand& command : balancer_.Tick(view, *migrations())) {
    // The balancer sees in the topology what has come of it, and says it again if need be.
    bus()->Submit(std::move(command), [](const bus::OperatorReply&) {});
  }
}

std::string NodeImpl::DrainStatus() const { return balancer_.Status(*topology(), BalanceSettingsOf(*config())); }

}  // namespace skein::node
