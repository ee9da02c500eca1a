// The node's configuration: plain data. Loops read an immutable snapshot; CONFIG SET makes a new one and hands it
// round.
//
// Every field is a directive: the one table in node/config/directives.cc binds names to fields and generates the
// command line, the configuration file, CONFIG GET/SET/REWRITE, --help and --check-config.
#ifndef SKEIN_NODE_CONFIG_CONFIG_H_
#define SKEIN_NODE_CONFIG_CONFIG_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/config/shutdown_options.h"
#include "storage/keyspace/access.h"
#include "storage/keyspace/limits.h"
#include "storage/log/log.h"

namespace skein::node {

struct ConfigSource;  // node/config/load.h

// See commit_modes.h.
enum class WriteCommit : uint8_t { kMemory, kDisk, kQuorum, kReplica, kQuorumMemory, kInSync };
enum class QuorumReads : uint8_t { kLinearizable, kLocal, kLease };

struct OutputLimit {  // client-output-buffer-limit <class> <hard> <soft> <seconds>
  uint64_t hard = 0, soft = 0;
  uint32_t soft_seconds = 0;
};

// As Redis has it: after an hour if a key has changed, after five minutes with 100 changes, after one with 10000.
inline constexpr char kDefaultSave[] = "3600 1 300 100 60 10000";

// Of the data set.
struct DataShape {
  uint32_t shards = 0, databases = 0;
  bool operator==(const DataShape&) const = default;
};

struct Config {
  // network
  uint16_t port = 6379;
  uint16_t tls_port = 0;
  uint16_t http_port = 0, https_port = 0;  // 0: none
  bool http_plain_logins = true;
  std::string http_data_access = "auto";          // no | auto | yes
  std::vector<std::string> bind = {"*", "-::*"};  // as Redis: a leading '-' makes an address optional
  std::string unixsocket, unixsocketgroup;
  uint32_t unixsocketperm = 0;  // 0: as the umask allows
  uint32_t tcp_backlog = 511;
  uint32_t tcp_keepalive = 300;  // seconds, 0 off
  uint32_t timeout = 0;          // seconds of idleness, 0 off
  bool protected_mode = true;
  uint32_t maxclients = 10000;
  std::string requirepass;
  // access control
  std::map<std::string, std::vector<std::string>> users;  // the rules of `user` lines; ACL SETUSER does not change them
  std::string aclfile;
  std::string acl_pubsub_default = "resetchannels";
  uint64_t acllog_max_len = 128;
  std::string tls_auth_clients_user = "off";  // off | CN | URI
  std::vector<std::pair<std::string, std::string>> renamed_commands;
  // client-side caching
  uint64_t tracking_table_max_keys = 1'000'000;  // 0: no limit
  // TLS: for clients (tls-port), and for the bus where it uses it
  std::string tls_cert_file, tls_key_file, tls_key_file_pass;
  std::string tls_client_cert_file, tls_client_key_file, tls_client_key_file_pass;
  std::string tls_ca_cert_file, tls_ca_cert_dir, tls_dh_params_file;
  std::string tls_auth_clients = "yes";  // no | yes | optional
  std::string tls_protocols, tls_ciphers, tls_ciphersuites;
  bool tls_prefer_server_ciphers = false;
  bool tls_session_caching = true;
  bool tls_verify_addresses = true;
  int64_t tls_session_cache_size = 20480, tls_session_cache_timeout = 300;  // sessions, seconds
  uint32_t tls_handshake_timeout = 10;                                      // seconds
  uint32_t tls_auto_reload_interval = 0;                                    // seconds; 0: never
  // limits of the protocol
  uint64_t proto_max_bulk_len = 512ull << 20;
  uint64_t client_query_buffer_limit = 1ull << 30;
  OutputLimit output_normal, output_replica{256u << 20, 64u << 20, 60}, output_pubsub{32u << 20, 8u << 20, 60};
  uint64_t maxmemory_clients = 0;  // see ClientMemoryLimit
  bool maxmemory_clients_percent = false;
  // threads and data
  uint32_t clients_per_loop = 64;
  uint32_t client_loops = 0;  // 0: one per available CPU, at least 1, at most 8
  bool io_uring = true;
  bool slot_locks = true;
  uint32_t storage_shards = 0;  // 0: see ShardCount
  uint32_t databases = 16, cluster_databases = 1;
  std::string dir = ".";
  bool appendonly = false, appendonly_given = false;
  bool aof_implied = false;      // The node has started with an AOF because appendonly was not set; see implied_aof.h.
  bool aof_lacks_space = false;  // The disk had no room for that AOF.
  // "900 1 300 10". If it is not set: kDefaultSave, but none with an explicit appendonly yes (EffectiveSave).
  std::optional<std::string> save;
  std::string dbfilename = "dump.rdb";
  bool rdbcompression = true, rdbchecksum = true;
  std::string rdb_dialect = "redis";
  std::string rdb_listpack_backlen = "auto";
  bool rdb_save_incremental_fsync = true, aof_rewrite_incremental_fsync = true;
  bool stop_writes_on_bgsave_error = true;
  uint32_t auto_aof_rewrite_percentage = 100;
  uint64_t auto_aof_rewrite_min_size = 64u << 20;
  bool aof_disable_auto_gc = false;
  uint32_t aof_retention_seconds = 0;
  uint64_t aof_retention_max_size = 0;
  uint64_t snapshot_buffer_limit = 8u << 20;  // bytes a shard on their way to a file
  uint64_t snapshot_max_rate = 0;             // bytes a second written by saves and rewrites; 0: no limit
  std::string appenddirname = "appendonlydir";
  std::string appendfilename = "appendonly.aof";  // of a folder that is imported
  bool aof_load_truncated = true;
  bool skip_unsupported_keys = false;
  storage::AppendFsync appendfsync = storage::AppendFsync::kEverySec;
  WriteCommit write_commit = WriteCommit::kMemory;
  bool write_commit_given = false;
  QuorumReads quorum_reads = QuorumReads::kLinearizable;  // see QuorumReadsOf
  bool quorum_reads_given = false;
  bool lazyfree_lazy_user_del = false, lazyfree_lazy_user_flush = false, lazyfree_lazy_expire = false;
  uint64_t hash_max_listpack_entries = 512, hash_max_listpack_value = 64;
  uint64_t set_max_intset_entries = 512, set_max_listpack_entries = 128, set_max_listpack_value = 64;
  uint64_t zset_max_listpack_entries = 128, zset_max_listpack_value = 64;
  int64_t list_max_listpack_size = -2;
  uint64_t stream_node_max_entries = 100;
  uint64_t stream_node_max_bytes = 4096;
  uint64_t stream_idmp_duration = 100, stream_idmp_maxsize = 100;
  uint64_t hll_sparse_max_bytes = 3000;
  uint64_t bf_initial_size = 100;
  uint64_t bf_expansion_factor = 2;
  double bf_error_rate = 0.01;
  bool bf_strict_error_rate = true;
  storage::ValueLimits value_limits() const {
    return {{hash_max_listpack_entries, hash_max_listpack_value},
            {set_max_intset_entries, set_max_listpack_entries, set_max_listpack_value},
            {zset_max_listpack_entries, zset_max_listpack_value},
            {list_max_listpack_size}};
  }
  uint64_t maxmemory = 0;         // see MemoryAccount; 0: no limit
  bool maxmemory_given = false;   // the directive has been set, even if to 0
  uint64_t container_memory = 0;  // see SetContainerMemory
  bool files_in_memory = false;   // The node saves to a tmpfs, whose files count against container_memory.
  // Such a limit refuses writes, but never evicts keys and is never saved.
  bool maxmemory_derived() const { return !maxmemory_given && container_memory != 0; }
  std::string maxmemory_policy = "noeviction";
  uint32_t maxmemory_samples = 5;
  uint32_t lfu_log_factor = 10, lfu_decay_time = 1;
  storage::EvictionRule eviction_rule() const;
  storage::AccessRule access_rule() const {
    const bool lfu = maxmemory_policy.ends_with("lfu");
    return {lfu, lfu_log_factor, lfu_decay_time, lfu || maxmemory_policy.ends_with("lru")};
  }
  bool activedefrag = true;
  uint64_t active_defrag_ignore_bytes = 32u << 20;
  uint32_t active_defrag_threshold_lower = 10, active_defrag_threshold_upper = 100;
  uint32_t active_defrag_cycle_min = 1, active_defrag_cycle_max = 25, active_defrag_cycle_us = 500;
  uint32_t hz = 10;
  int64_t backup_max_age = 0, archive_max_lag = 0;  // seconds; 0: not expected
  bool latency_tracking = true;
  std::vector<double> latency_percentiles = {50, 99, 99.9};
  bool debug_active_expire = true;  // DEBUG SET-ACTIVE-EXPIRE: whether expired keys are looked for unasked
  // cluster
  bool cluster_enabled = true;
  bool cluster_sharding = true;
  bool cluster_bootstrap = false;
  uint32_t cluster_primaries = 0, cluster_replicas = 1;  // 0 primaries: an operator makes the cluster
  bool cluster_witness = false;
  bool cluster_replace_lost_shards = false;
  bool cluster_auto_balance = false;
  int64_t cluster_auto_balance_delay = 30000;  // milliseconds
  uint64_t cluster_balance_rate = 16u << 20;   // bytes a second; 0: no limit
  std::string cluster_config_file = "nodes.conf";
  int64_t cluster_node_timeout = 15000;  // milliseconds
  int64_t cluster_quorum_timeout = 0;    // milliseconds; 0: see QuorumTimeoutMs
  uint16_t cluster_port = 0;             // 0: port + 10000
  std::string cluster_announce_ip, cluster_announce_hostname, cluster_announce_human_nodename;
  std::string availability_zone;
  std::string cluster_announce_machine;
  std::vector<std::string> cluster_seeds;  // host[:bus-port]
  uint16_t cluster_announce_port = 0, cluster_announce_tls_port = 0, cluster_announce_bus_port = 0;
  std::string cluster_announce_client_ipv4, cluster_announce_client_ipv6;
  uint16_t cluster_announce_client_port = 0, cluster_announce_client_tls_port = 0;
  uint16_t sentinel_port = 0, sentinel_announce_port = 0;  // 0: none
  std::string sentinel_primary_name = "mymaster";
  std::string sentinel_tls = "auto";
  bool sentinel_auth = true;
  uint16_t proxy_port = 0;          // 0: none
  int64_t proxy_retry_timeout = 0;  // milliseconds; 0: derived from cluster-node-timeout
  std::string proxy_tls = "auto";
  bool proxy_count_all_receivers = false;
  bool proxy_tunnels = false;
  bool search_partial_results = false, search_use_replicas = false;
  uint32_t search_workers = 0;
  uint32_t search_timeout = 10'000;
  uint64_t search_query_memory = uint64_t{256} << 20;
  bool proxy_split_transactions = false;
  std::string cluster_preferred_endpoint_type = "ip";  // ip | hostname | unknown-endpoint
  bool cluster_require_full_coverage = true;
  bool cluster_slot_stats_enabled = false;
  uint32_t notify_keyspace_events = 0;  // node/config/keyspace_events.h
  bool cluster_allow_reads_when_down = false, cluster_allow_pubsubshard_when_down = true;
  bool cluster_replica_no_failover = false;
  uint32_t cluster_replica_validity_factor = 10, cluster_migration_barrier = 1;
  uint32_t cluster_slot_migration_log_max_len = 1000;
  int64_t cluster_slot_migration_write_pause_timeout = 10000;  // milliseconds
  bool cluster_slot_migration_allow_eviction = false;
  bool cluster_allow_replica_migration = true;
  uint64_t cluster_link_sendbuf_limit = 0;
  std::vector<std::string> cluster_secret;  // newest first
  std::string cluster_secret_file;
  bool cluster_shared_state = false, cluster_shared_state_given = false;
  std::vector<std::string> cluster_local_state;  // user/NAME or setting/NAME
  bool tls_cluster = false;
  std::optional<uint32_t> bus_io_threads;  // none: auto
  // replication
  std::vector<std::string> replicaof;                             // host and port; empty: a primary
  std::string masteruser, masterauth;                             // of the primary
  uint32_t min_replicas_to_write = 0, min_replicas_max_lag = 10;  // seconds
  uint64_t repl_backlog_size = 1u << 20;                          // bytes; see BacklogOfShard
  uint32_t repl_backlog_ttl = 3600;                               // seconds
  uint32_t repl_ping_replica_period = 10, repl_timeout = 60;      // seconds
  std::string replica_announce_ip;
  uint16_t replica_announce_port = 0;
  bool replica_announced = true;
  bool replica_serve_stale_data = true;
  std::string repl_diskless_load;  // empty: not set
  uint32_t replica_priority = 100;
  bool tls_replication = false;
  // log and diagnostics
  std::string loglevel = "notice";  // debug verbose notice warning nothing
  std::string logfile;              // empty: standard error
  std::string pidfile;
  std::string log_format = "legacy", log_timestamp_format = "legacy";
  bool hide_user_data_from_log = false, crash_log_enabled = true;
  bool syslog_enabled = false;  // the system's log as well
  std::string syslog_ident = "redis", syslog_facility = "local0";
  // the process
  ShutdownOptions shutdown_on_sigterm, shutdown_on_sigint;
  std::string oom_score_adj = "no";                         // no | yes | relative | absolute
  std::array<int, 3> oom_score_adj_values = {0, 200, 800};  // primary, replica, and one that is unused
  bool disable_thp = true;
  bool daemonize = false;
  std::string supervised = "no";        // no | upstart | systemd | auto
  int64_t busy_reply_threshold = 5000;  // milliseconds; 0: never
  uint64_t script_memory_limit = 1ull << 30;
  int64_t slowlog_log_slower_than = 10000;  // microseconds; negative: off, 0: all
  uint64_t slowlog_max_len = 128;
  uint64_t slowlog_entry_max_argc = 32, slowlog_entry_max_string_len = 128;
  int64_t commandlog_request_larger_than = 1 << 20, commandlog_reply_larger_than = 1 << 20;  // bytes; negative: off
  uint64_t commandlog_large_request_max_len = 128, commandlog_large_reply_max_len = 128;
  int64_t latency_monitor_threshold = 0;                                     // milliseconds; 0: off
  std::string enable_debug_command = "no", enable_protected_configs = "no";  // no | yes | local
  uint32_t shutdown_timeout = 10;                                            // seconds
  // as read: for CONFIG REWRITE and INFO
  std::optional<DataShape> said_shape;  // where storage_shards and databases tell what the data set is like instead
  std::string config_file;              // absolute path, empty if none
  std::string home;  // dir as it was at start: where the log and nodes.conf stay when dir is set at run time
  // Values of directives that are known for compatibility and have no effect here, by name; absent: the default.
  std::map<std::string, std::string> kept;
  // Directives that asked for what cannot be had here, by name, with the whole refusal; a later word takes it back.
  std::vector<std::pair<std::string, std::string>> refusals;
  // One line each, for the log at start: directives that were given and have no effect here, and why.
  std::vector<std::string> notes;
  std::shared_ptr<const ConfigSource> source;  // null unless LoadConfig has made this configuration
};

// What CONFIG REWRITE writes: shards 0 where nothing was said.
inline DataShape ConfiguredShape(const Config& config) {
  return config.said_shape.value_or(DataShape{config.storage_shards, config.databases});
}

// The bytes that the backlog of one storage shard keeps. Any shard may get all the writes, so each keeps
// repl-backlog-size, unless the backlogs would then displace much of the data.
inline uint64_t BacklogOfShard(const Config& config) {
  const uint64_t size = config.repl_backlog_size, shards = std::max(config.storage_shards, 1u);
  if (config.maxmemory == 0) return size;
  return std::min(size, (std::max(size, config.maxmemory / 16) + shards - 1) / shards);
}

// Whether clients see a cluster: slots, redirections and their restrictions. `cluster_enabled` says only that the node
// runs the bus.
inline bool Sharded(const Config& config) { return config.cluster_enabled && config.cluster_sharding; }
// Whether the node runs the bus, but clients see a standalone server.
inline bool Unsharded(const Config& config) { return config.cluster_enabled && !config.cluster_sharding; }

// How many databases clients can select. In a sharded cluster, the data set may have more.
inline uint32_t UsableDatabases(const Config& config) {
  return Sharded(config) ? config.cluster_databases : config.databases;
}

using ConfigPtr = std::shared_ptr<const Config>;

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_CONFIG_H_
