#include "bus/engine/settings.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "bus/state/announced.h"

namespace skein::bus {

void EngineSettings::On(uint64_t request, const AnnounceCommand& c) {
  if (absl::Status good = CheckAnnounced(c); !good.ok())
    return out_.Fail(request, absl::StrCat("ERR ", good.message()));
  const bool freed = c.ip.empty() && own_.record().ip_fixed();
  const std::string ip = own_.record().ip();
  options_.ip = c.ip;
  options_.hostname = c.hostname;
  options_.name = c.name;
  options_.availability_zone = c.availability_zone;
  options_.machine = c.machine;
  options_.preferred_endpoint = c.preferred_endpoint;
  options_.client = c.client;
  options_.port = c.port;
  options_.tls_port = c.tls_port;
  if (c.bus_port != 0) options_.bus_port = c.bus_port;
  own_.Announce(options_);
  if (freed) own_.SetIp(ip);  // until others say how they see us
  own_.WaitDurable(request);
}

void EngineSettings::On(uint64_t request, const PlaceDatabasesCommand& c) {
  // The command may stem from a topology from before CLUSTER RESET.
  if (own_.cluster().empty()) return out_.Fail(request, "ERR This node is not a member of a cluster");
  DatabasePlacements placements = ReadPlacements(own_.record());
  if (!c.ApplyTo(&placements)) return out_.Reply(request);
  own_.SetPlacements(placements.Encode());
  own_.WaitDurable(request);
}

void EngineSettings::On(uint64_t request, const SettingsCommand& c) {
  if (c.node_timeout_ms <= 0) return out_.Fail(request, "ERR cluster-node-timeout must be positive");
  options_.node_timeout_ms = c.node_timeout_ms;
  options_.require_full_coverage = c.require_full_coverage;
  options_.replica_validity_factor = c.replica_validity_factor;
  options_.migration_barrier = c.migration_barrier;
  options_.min_replicas = c.min_replicas;
  options_.quorum_timeout_ms = c.quorum_timeout_ms;
  options_.quorum = c.quorum;
  options_.unattended = c.unattended;
  options_.allow_replica_migration = c.allow_replica_migration;
  dirty_.check_state = dirty_.lease = true;
  dirty_.Resample();
  heartbeats_.SweepSoon();
  pinger_.PingSoon();
  dirty_.confirm_now = true;
  lease_.LookSoon();
  for (const auto& node : table_.all()) pace_.Stir(*node);
  if (options_.no_failover == c.no_failover && own_.record().wants_quorum() == c.quorum &&
      own_.record().lease_ms() >= timeout())
    return out_.Reply(request);
  options_.no_failover = c.no_failover;
  own_.SetFailoverPolicy(c.quorum, c.no_failover);
  own_.SetLeaseDuration(std::max(own_.record().lease_ms(), static_cast<uint32_t>(timeout())));  // UpdateLease lowers it
  own_.WaitDurable(request);
}

}  // namespace skein::bus
