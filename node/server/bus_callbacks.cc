#include "node/server/bus_callbacks.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/api/client_ids.h"
#include "node/catalog/catalog_service.h"
#include "node/migration/migration_control.h"
#include "node/replication/replication_service.h"
#include "node/server/bus_handle.h"
#include "node/server/data_host.h"
#include "node/server/database_placer.h"
#include "node/server/health.h"
#include "node/server/loop_group.h"
#include "node/server/node_status.h"
#include "node/server/shared_parts.h"

namespace skein::node {
namespace {

void DistributeTopology(const BusReceivers& node, const bus::TopologyPtr& topology) {
  if (!topology->unsharded) node.shared->loops.SetFirstClientId(FirstClientId(topology->me().id()));
  const bus::TopologyPtr before = node.bus->topology();
  const bool refresh = before != nullptr && bus::IsRefreshOf(*before, *topology);
  node.replication->BeforeTopology(*topology);
  node.bus->SetTopology(topology);
  // The last loop to apply it tells the bus that no older topology is in use.
  const auto left = std::make_shared<std::atomic<uint32_t>>(node.loops->count());
  const auto apply = [node, topology, left, refresh,
                      pending = refresh ? nullptr : node.shared->shards.BeginGateChange()](LoopImpl& loop) {
    loop.home().ApplyTopology(topology, refresh);
    if (loop.index() == 0 && !loop.home().gate().starting) node.replication->OnTopology(topology);
    if (left->fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    node.bus->get()->TopologyApplied(topology->version);
    ReviewPlacements(topology, node.shared->shards, node.loops, node.bus);
  };
  node.loops->PostToAll(apply, refresh ? MessageKind::kBackground : MessageKind::kControl);
  node.migrations->OnTopology(topology);
  node.catalog->Wake();
}

void FreezeForFailover(const BusReceivers& node, int64_t until_mono_ms) {
  if (until_mono_ms == 0) return node.replication->Unfreeze();
  node.replication->Freeze(until_mono_ms, [node](std::vector<uint64_t> positions) {
    node.loops->Post(0, [node, positions = std::move(positions)](LoopImpl&) mutable {
      node.bus->get()->Frozen(std::move(positions));
    });
  });
}

void DescribeDataPlane(const BusReceivers& node, bus::DataPlane* data_plane) {
  const storage::MutexLock same_data(&node.data->swap_mutex());
  node.replication->Describe(data_plane);
  if (!node.loops->running()) return;
  const ConfigPtr config = node.shared->loops.config();
  // Longer than normal work. The bus measures how long a stall lasts, and other nodes act on that duration.
  const int64_t stall_ms = std::max<int64_t>(100, config->cluster_node_timeout / 4);
  node.loops->ReportHealth(stall_ms, data_plane);
  // Redis Sentinel replaces a primary that replies BUSY. Redis Cluster does not.
  if (Unsharded(*config) && node.shared->shards.AnyBusy() != nullptr) data_plane->healthy = false;
  if (node.startup->starting()) return;
  data_plane->unserved_keys = node.shared->shards.has_unserved_keys();
  const bus::TopologyPtr cluster = node.bus->topology();
  const bool has_in_sync_replica = cluster != nullptr && cluster->quorum.good_replicas != 0;
  ReportDiskHealth(node.data->disk_status(), stall_ms, has_in_sync_replica, data_plane);
}

// An orderly shutdown would hand over slots that belong to the other process. The files are left as after a crash.
[[noreturn]] void ExitAsDuplicate(const std::string& reason) {
  LOG(ERROR) << "stopping: " << reason;
  google::FlushLogFiles(google::GLOG_INFO);
  std::quick_exit(2);
}

}  // namespace

bus::BusCallbacks MakeBusCallbacks(const BusReceivers& node) {
  bus::BusCallbacks callbacks;
  callbacks.publish = [node](bus::TopologyPtr topology) {
    node.bus->WhenAttached([node, topology = std::move(topology)] { DistributeTopology(node, topology); });
  };
  callbacks.stop = ExitAsDuplicate;
  callbacks.passwords = [node] { return node.shared->acl.administrators().passwords(); };
  callbacks.pubsub = &node.shared->broker.exchange();
  callbacks.promote = [node](uint64_t epoch, bool in_sync) {
    node.bus->WhenAttached([=] { node.replication->OnElected(epoch, in_sync); });
  };
  callbacks.freeze = [node](int64_t until_mono_ms) {
    node.bus->WhenAttached([=] { FreezeForFailover(node, until_mono_ms); });
  };
  callbacks.describe = [node](bool details, StatusReporter::Done done) {
    node.status->Describe(details, std::move(done));
  };
  callbacks.catalog = [node](std::string from, std::string message) {
    node.catalog->Receive(std::move(from), std::move(message));
  };
  callbacks.data_plane = [node](bus::DataPlane* data_plane) { DescribeDataPlane(node, data_plane); };
  callbacks.lease_promise = [node] { node.replication->OnLeasePromise(); };
  callbacks.probe_answered = [node](uint64_t term, uint64_t copy, uint64_t probe, bool promise) {
    const storage::MutexLock same_data(&node.data->swap_mutex());
    node.shared->shards.copies().OnProbeAnswer(term, copy, probe, promise);
    node.loops->OnAcks(/*on_loop=*/UINT32_MAX);
  };
  return callbacks;
}

}  // namespace skein::node
