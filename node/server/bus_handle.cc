#include "node/server/bus_handle.h"

#include <utility>

#include "node/config/check.h"
#include "node/config/start.h"

namespace skein::node {

void BusHandle::Attach(std::unique_ptr<bus::Bus> bus) {
  const storage::MutexLock lock(&attach_mutex_);
  owned_ = std::move(bus);
  bus_.store(owned_.get(), std::memory_order_release);
  for (const std::function<void()>& fn : std::exchange(pending_, {})) fn();
}

void BusHandle::WhenAttached(std::function<void()> fn) {
  const storage::MutexLock lock(&attach_mutex_);
  if (get() != nullptr) return fn();
  pending_.push_back(std::move(fn));
}

void BusHandle::Reset() {
  std::unique_ptr<bus::Bus> stopped;  // destroyed after the lock is released
  const storage::MutexLock lock(&attach_mutex_);
  bus_.store(nullptr);
  stopped.swap(owned_);
}

bus::TopologyPtr BusHandle::topology() const {
  const storage::MutexLock lock(&topology_mutex_);
  return topology_;
}

void BusHandle::SetTopology(const bus::TopologyPtr& topology) {
  const storage::MutexLock lock(&topology_mutex_);
  topology_ = topology;
}

void BusHandle::Reconfigure(const Config& before, const Config& next) const {
  bus::Bus* const b = get();
  if (b == nullptr) return;
  b->Submit(bus::SettingsCommand{next.cluster_node_timeout, next.cluster_require_full_coverage, NeverPromoted(next),
                                 next.cluster_replica_validity_factor, next.cluster_migration_barrier,
                                 next.cluster_allow_replica_migration, ModeOf(next).governed, MinReplicas(next),
                                 QuorumTimeoutMs(next), ModeOf(next).unattended},
            [](const bus::OperatorReply&) {});
  if (next.bus_io_threads != before.bus_io_threads) b->SetIoThreads(next.bus_io_threads.value_or(bus::kAutoIoThreads));
  if (next.protected_mode != before.protected_mode) b->SetProtectedMode(next.protected_mode);
  if (next.cluster_link_sendbuf_limit != before.cluster_link_sendbuf_limit) {
    b->SetLinkBufferLimit(next.cluster_link_sendbuf_limit);
  }
  const bus::BusOptions o = BusOptionsOf(next), was = BusOptionsOf(before);
  if (o.announce_ip != was.announce_ip || o.announce_hostname != was.announce_hostname || o.port != was.port ||
      o.tls_port != was.tls_port || o.announce_bus_port != was.announce_bus_port ||
      o.announce_human_name != was.announce_human_name || o.preferred_endpoint != was.preferred_endpoint ||
      o.availability_zone != was.availability_zone || o.announce_client != was.announce_client ||
      o.announce_machine != was.announce_machine) {
    b->Submit(
        bus::AnnounceCommand{o.announce_ip, o.announce_hostname, o.port, o.tls_port,
                             o.announce_bus_port != 0 ? o.announce_bus_port : b->bus_port(), o.announce_human_name,
                             o.preferred_endpoint, o.availability_zone, o.announce_client, o.announce_machine},
        [](const bus::OperatorReply&) {});
  }
  if (o.seeds != was.seeds) b->Submit(bus::SeedsCommand{o.seeds}, [](const bus::OperatorReply&) {});
}

}  // namespace skein::node
