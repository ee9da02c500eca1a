#include "node/config/tls_only.h"

namespace skein::node {

void ApplyTlsOnlyDefaults(const Config& ports, const DirectiveSet& given, Config* config) {
  if (ports.port != 0) return;
  const auto unset = [&given](const char* name) { return !given.contains(FindDirective(name)); };
  if (ports.http_port != 0 && unset("http-plain-logins")) config->http_plain_logins = false;
  if (ports.tls_port == 0) return;
  if (unset("tls-cluster")) config->tls_cluster = true;
  if (unset("tls-replication")) config->tls_replication = true;
}

absl::Status FollowClosedPort(const Config& before, const DirectiveSet& given, Config* config) {
  if (before.port == 0) return absl::OkStatus();
  const bool tls_cluster = config->tls_cluster, tls_replication = config->tls_replication;
  ApplyTlsOnlyDefaults(*config, given, config);
  if (config->cluster_enabled && config->tls_cluster != tls_cluster) {
    return absl::FailedPreconditionError(
        "the cluster bus would stay unencrypted; set tls-cluster yes on all nodes first, or add tls-cluster no to this "
        "command");
  }
  if (!config->replicaof.empty() && config->tls_replication != tls_replication) {
    return absl::FailedPreconditionError(
        "replication would stay unencrypted; set tls-replication yes and give REPLICAOF the primary's TLS port first, "
        "or add tls-replication no to this command");
  }
  return absl::OkStatus();
}

}  // namespace skein::node
