// The directives of replication, as Redis has them.
#include "node/config/directives.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

using Type = Directive::Type;
using Words = std::vector<std::string>;
constexpr int64_t kMaxNumber = std::numeric_limits<int32_t>::max();

Directive ReplicationRow(std::string_view name, std::string_view alias, Type type, Directive::Field field,
                         std::string_view help, int64_t min = 0, int64_t max = kMaxNumber, uint32_t flags = 0) {
  return {
      .name = name, .alias = alias, .type = type, .flags = flags, .field = field, .min = min, .max = max, .help = help};
}

absl::Status ParseReplicaof(const Words& words, Config* config) {
  const Words list = SplitBlanks(Join(words, " "));
  if (list.empty() || (list.size() == 2 && SameName(list[0], "no") && SameName(list[1], "one"))) {
    config->replicaof.clear();
    return absl::OkStatus();
  }
  if (list.size() != 2) return absl::InvalidArgumentError("wrong number of arguments");
  const std::optional<int64_t> port = ParseInteger(list[1]);
  if (!port || *port < 0 || *port > 65535) return absl::InvalidArgumentError("Invalid master port");
  if (*port == 0) {
    config->replicaof.clear();
  } else {
    config->replicaof = {list[0], std::to_string(*port)};
  }
  return absl::OkStatus();
}
Words FormatReplicaof(const Config& config) { return {Join(config.replicaof, " ")}; }

}  // namespace

namespace internal {

std::vector<Directive> ReplicationDirectives() {
  return {
      {.name = "replicaof",
       .alias = "slaveof",
       .type = Type::kCustom,
       .flags = Directive::kImmutable,
       .help =
           "<host> <port> of the primary to replicate from; 'no one': run as a primary. Not allowed in cluster mode.",
       .parse = ParseReplicaof,
       .format = FormatReplicaof},
      ReplicationRow("masterauth", "primaryauth", Type::kString, &Config::masterauth,
                     "Password with which this node logs in to its primary.", 0, 0, Directive::kSensitive),
      ReplicationRow("masteruser", "primaryuser", Type::kString, &Config::masteruser,
                     "User name with which this node logs in to its primary."),
      ReplicationRow("min-replicas-to-write", "min-slaves-to-write", Type::kInteger, &Config::min_replicas_to_write,
                     "Refuse writes unless this many replicas are connected and within min-replicas-max-lag. With "
                     "write-commit replica, they must also have a write before it is acknowledged; 0: disabled."),
      ReplicationRow("min-replicas-max-lag", "min-slaves-max-lag", Type::kInteger, &Config::min_replicas_max_lag,
                     "Seconds without an acknowledgement after which a replica does not count for "
                     "min-replicas-to-write; 0: disables the check."),
      ReplicationRow("repl-backlog-size", "", Type::kMemory, &Config::repl_backlog_size,
                     "Bytes of each storage shard's newest records that are kept in memory for replicas. With "
                     "maxmemory, all shards together keep at most this or maxmemory / 16, whichever is more.",
                     1, std::numeric_limits<int64_t>::max()),
      ReplicationRow("repl-backlog-ttl", "", Type::kInteger, &Config::repl_backlog_ttl,
                     "Seconds without a connected replica after which the backlog is freed; 0: never."),
      ReplicationRow("repl-ping-replica-period", "repl-ping-slave-period", Type::kInteger,
                     &Config::repl_ping_replica_period,
                     "Idle seconds after which a primary pings its replicas; in a cluster, at most a quarter of "
                     "cluster-node-timeout.",
                     1),
      ReplicationRow("repl-timeout", "", Type::kInteger, &Config::repl_timeout,
                     "Seconds without data after which either side closes a replication link.", 1),
      ReplicationRow("replica-announce-ip", "slave-announce-ip", Type::kString, &Config::replica_announce_ip,
                     "Address that a replica reports to its primary, for INFO and ROLE."),
      ReplicationRow("replica-announce-port", "slave-announce-port", Type::kInteger, &Config::replica_announce_port,
                     "Port that a replica reports to its primary; 0: its listening port.", 0, 65535),
      ReplicationRow("replica-announced", "", Type::kBool, &Config::replica_announced,
                     "Whether SENTINEL REPLICAS lists this replica (replica_announced in INFO)."),
      {.name = "replica-read-only",
       .alias = "slave-read-only",
       .type = Type::kBool,
       .role = Directive::Role::kFixed,
       .standard = "yes",
       .why = "writable replicas are not supported, because a replica's log is an exact copy of its primary's"},
      {.name = "repl-diskless-load",
       .type = Type::kEnum,
       .field = &Config::repl_diskless_load,
       .choices = {"disabled", "on-empty-db", "swapdb", "flushdb", "flush-before-load"},
       .standard = "disabled",
       .help = "Where a replica that has keys receives a snapshot: in a temporary file (disabled, on-empty-db), in "
               "memory next to its keys (swapdb), or in memory after deleting them (flushdb, flush-before-load). "
               "Unless it is set, a replica without an AOF uses memory if the file cannot be written."},
      ReplicationRow("replica-serve-stale-data", "slave-serve-stale-data", Type::kBool,
                     &Config::replica_serve_stale_data,
                     "Whether a replica without a connection to its primary serves reads."),
      ReplicationRow("replica-priority", "slave-priority", Type::kInteger, &Config::replica_priority,
                     "Of equally up-to-date replicas, the one with the lowest value is promoted (slave_priority in "
                     "INFO); 0: last, or never in an unsharded cluster."),
      ReplicationRow("tls-replication", "", Type::kBool, &Config::tls_replication,
                     "Connect to the primary with TLS, presenting tls-client-cert-file if it asks for a certificate. "
                     "With port 0 and a tls-port, the default is yes."),
  };
}

}  // namespace internal
}  // namespace skein::node
