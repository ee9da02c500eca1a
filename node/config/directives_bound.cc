// The directives that set a field of Config.
#include <array>
#include <charconv>
#include <cstdlib>

#include "node/config/check.h"
#include "node/config/directives.h"
#include "node/config/keyspace_events.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

using Type = Directive::Type;
using Words = std::vector<std::string>;
constexpr int64_t kMaxInt = std::numeric_limits<int32_t>::max();
constexpr uint32_t kImmutable = Directive::kImmutable;

absl::Status Refused(std::string_view why) { return absl::InvalidArgumentError(std::string(why)); }

Directive Bool(std::string_view name, bool Config::*field, uint32_t flags, std::string_view help) {
  return {.name = name, .type = Type::kBool, .flags = flags, .field = field, .help = help};
}
Directive Integer(std::string_view name, Directive::Field field, int64_t min, int64_t max, uint32_t flags,
                  std::string_view help) {
  return {.name = name, .type = Type::kInteger, .flags = flags, .field = field, .min = min, .max = max, .help = help};
}
Directive Memory(std::string_view name, Directive::Field field, int64_t min, uint32_t flags, std::string_view help) {
  return {.name = name, .type = Type::kMemory, .flags = flags, .field = field, .min = min, .help = help};
}
Directive String(std::string_view name, std::string Config::*field, uint32_t flags, std::string_view help) {
  return {.name = name, .type = Type::kString, .flags = flags, .field = field, .help = help};
}
Directive Enum(std::string_view name, std::string Config::*field, std::vector<std::string_view> choices, uint32_t flags,
               std::string_view help) {
  return {
      .name = name, .type = Type::kEnum, .flags = flags, .field = field, .choices = std::move(choices), .help = help};
}
Directive Custom(std::string_view name, uint32_t flags, Directive::Parse parse, Directive::Format format,
                 std::string_view help) {
  return {.name = name, .type = Type::kCustom, .flags = flags, .help = help, .parse = parse, .format = format};
}

// An enumeration with a type of its own: the words stand in the order of its values.
template <auto Field, const auto& kNames>
absl::Status ParseNamed(const Words& words, Config* config) {
  if (words.size() != 1) return Refused("wrong number of arguments");
  const std::string word = Lower(words[0]);
  for (size_t i = 0; i < kNames.size(); ++i) {
    if (word != kNames[i]) continue;
    config->*Field = static_cast<std::remove_reference_t<decltype(config->*Field)>>(i);
    return absl::OkStatus();
  }
  return Refused(Cat("argument(s) must be one of the following: ", Join({kNames.begin(), kNames.end()}, ", ")));
}
template <auto Field, const auto& kNames>
Words FormatNamed(const Config& config) {
  return {std::string(kNames[static_cast<size_t>(config.*Field)])};
}
absl::Status ParsePercentiles(const Words& words, Config* config) {
  std::vector<double> percentiles;
  for (const std::string& word : SplitBlanks(Join(words, " "))) {
    char* end = nullptr;
    const double percent = std::strtod(word.c_str(), &end);
    if (*end != 0 || !(percent >= 0 && percent <= 100)) {
      return Refused("latency-tracking-info-percentiles should be between 0.0 and 100.0");
    }
    percentiles.push_back(percent);
  }
  config->latency_percentiles = std::move(percentiles);
  return absl::OkStatus();
}
Words FormatPercentiles(const Config& config) {
  std::string all;
  for (const double percent : config.latency_percentiles) {
    char text[32];
    const char* const end = std::to_chars(text, text + sizeof(text), percent).ptr;
    all.append(all.empty() ? "" : " ").append(text, static_cast<size_t>(end - text));
  }
  return {all};
}
absl::Status ParseEvents(const Words& words, Config* config) {
  if (words.size() != 1) return Refused("wrong number of arguments");
  const std::optional<uint32_t> events = ParseKeyspaceEvents(words[0]);
  if (!events) return Refused("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
  config->notify_keyspace_events = *events;
  return absl::OkStatus();
}
Words FormatEvents(const Config& config) { return {FormatKeyspaceEvents(config.notify_keyspace_events)}; }

constexpr std::array<std::string_view, 3> kFsyncNames = {"always", "everysec", "no"};
constexpr std::array<std::string_view, 4> kCommitNames = {"memory", "disk", "quorum", "replica"};

// Pairs of seconds and changes; "" forgets those said before.
absl::Status ParseSave(const Words& words, Config* config) {
  const Words list = SplitBlanks(Join(words, " "));
  if (list.empty()) {
    config->save = "";
    return absl::OkStatus();
  }
  if (list.size() % 2 != 0) return Refused("Invalid save parameters");
  for (size_t i = 0; i < list.size(); i += 2) {
    const std::optional<int64_t> seconds = ParseInteger(list[i]), changes = ParseInteger(list[i + 1]);
    if (!seconds || !changes || *seconds < 1 || *changes < 0) return Refused("Invalid save parameters");
  }
  std::string& save = config->save.has_value() ? *config->save : config->save.emplace();
  Append(&save, save.empty() ? "" : " ", Join(list, " "));
  return absl::OkStatus();
}
Words FormatSave(const Config& config) { return {EffectiveSave(config)}; }

OutputLimit* LimitOf(std::string_view name, Config* config) {
  const std::string lower = Lower(name);
  if (lower == "normal") return &config->output_normal;
  if (lower == "slave" || lower == "replica") return &config->output_replica;
  if (lower == "pubsub") return &config->output_pubsub;
  return nullptr;
}

absl::Status ParseOutputLimits(const Words& words, Config* config) {
  const Words list = SplitBlanks(Join(words, " "));
  if (list.empty() || list.size() % 4 != 0) {
    return Refused("Wrong number of arguments in buffer limit configuration.");
  }
  for (size_t i = 0; i < list.size(); i += 4) {
    OutputLimit* const limit = LimitOf(list[i], config);
    if (limit == nullptr) return Refused("Invalid client class specified in buffer limit configuration.");
    const std::optional<uint64_t> hard = ParseMemory(list[i + 1]), soft = ParseMemory(list[i + 2]);
    const std::optional<int64_t> seconds = ParseInteger(list[i + 3]);
    if (!hard || !soft || !seconds || *seconds < 0 || *seconds > kMaxInt) {
      return Refused("Error in hard, soft or soft_seconds setting in buffer limit configuration.");
    }
    *limit = {*hard, *soft, static_cast<uint32_t>(*seconds)};
  }
  return absl::OkStatus();
}

Words FormatOutputLimits(const Config& config) {
  const auto line = [](std::string_view name, const OutputLimit& limit) {
    return Cat(name, " ", limit.hard, " ", limit.soft, " ", limit.soft_seconds);
  };
  // Redis shows the replicas' class by its older name.
  return {line("normal", config.output_normal), line("slave", config.output_replica),
          line("pubsub", config.output_pubsub)};
}

absl::Status ParseClientMemory(const Words& words, Config* config) {
  if (words.size() != 1) return Refused("wrong number of arguments");
  std::string_view word = words[0];
  const bool percent = word.ends_with('%');
  if (percent) word.remove_suffix(1);
  const std::optional<uint64_t> value = ParseMemory(word);
  if (!value || (percent && !ParseInteger(word))) return Refused("argument must be a memory or percent value");
  if (percent && *value > 100) return Refused("percentage argument must be less or equal to 100");
  config->maxmemory_clients = *value;
  config->maxmemory_clients_percent = percent && *value != 0;
  return absl::OkStatus();
}

Words FormatClientMemory(const Config& config) {
  return {Cat(config.maxmemory_clients, config.maxmemory_clients_percent ? "%" : "")};
}

absl::Status ParseSecrets(const Words& words, Config* config) {
  const Words list = SplitBlanks(Join(words, " "));
  for (const std::string& secret : list) {
    // CONFIG REWRITE must be able to write it, and a person to read it back.
    for (const char c : secret) {
      if (c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '\\' || c == '#') {
        return Refused("a secret consists of visible ASCII characters other than quotes, '\\' and '#'");
      }
    }
  }
  config->cluster_secret = list;
  return absl::OkStatus();
}

Words FormatSecrets(const Config& config) { return {Join(config.cluster_secret, " ")}; }

absl::Status ParseIoThreads(const Words& words, Config* config) {
  if (words.size() != 1) return Refused("wrong number of arguments");
  if (SameName(words[0], "auto")) {
    config->bus_io_threads.reset();
    return absl::OkStatus();
  }
  const std::optional<int64_t> number = ParseInteger(words[0]);
  if (!number || *number < 0 || *number > 64) return Refused("argument must be 'auto' or between 0 and 64 inclusive");
  config->bus_io_threads = static_cast<uint32_t>(*number);
  return absl::OkStatus();
}

Words FormatIoThreads(const Config& config) {
  return {config.bus_io_threads ? Cat(*config.bus_io_threads) : std::string("auto")};
}

void AddNetwork(std::vector<Directive>* rows) {
  rows->insert(
      rows->end(),
      {
          Integer("port", &Config::port, 0, 65535, 0, "TCP port for clients; 0: none."),
          Integer("http-port", &Config::http_port, 0, 65535, kImmutable,
                  "TCP port for the console at /, and for /livez, /readyz and /metrics (Prometheus); 0: none."),
          {.name = "bind",
           .type = Type::kWords,
           .field = &Config::bind,
           .help = "Addresses to listen on; one that begins with '-' may be missing on this machine."},
          Integer("tcp-backlog", &Config::tcp_backlog, 0, kMaxInt, kImmutable, "Length of the queue of accepts."),
          Integer("tcp-keepalive", &Config::tcp_keepalive, 0, kMaxInt, 0, "Seconds between TCP keep-alives; 0: none."),
          Integer("timeout", &Config::timeout, 0, kMaxInt, 0,
                  "Seconds after which an idle client is closed; 0: never."),
          Bool("protected-mode", &Config::protected_mode, 0,
               "Without a password and a bind address, serve this machine only."),
          Integer("maxclients", &Config::maxclients, 1, std::numeric_limits<uint32_t>::max(), 0,
                  "Clients that may be connected at once."),
          String("requirepass", &Config::requirepass, Directive::kSensitive,
                 "Password of the default user; empty: none."),
          Memory("proto-max-bulk-len", &Config::proto_max_bulk_len, 1 << 20, 0, "Longest single argument."),
          {.name = "busy-reply-threshold",
           .alias = "lua-time-limit",
           .type = Type::kInteger,
           .field = &Config::busy_reply_threshold,
           .help = "Milliseconds of a script after which its loop answers others with BUSY; 0: they wait."},
          Memory("script-memory-limit", &Config::script_memory_limit, 1 << 20, 0,
                 "Memory of the scripts of one loop, and as much for its functions."),
          Memory("client-query-buffer-limit", &Config::client_query_buffer_limit, 1 << 20, 0,
                 "Bytes a client may have sent without completing a command."),
          Custom("maxmemory-clients", 0, ParseClientMemory, FormatClientMemory,
                 "Memory of all clients, in bytes or as a percentage of maxmemory, above which the largest are closed; "
                 "0: a third of the available memory."),
          Custom("client-output-buffer-limit", Directive::kMultiLine, ParseOutputLimits, FormatOutputLimits,
                 "<class> <hard> <soft> <seconds>: replies a client may leave unread; class is normal, replica or "
                 "pubsub."),
      });
}

void AddData(std::vector<Directive>* rows) {
  rows->insert(
      rows->end(),
      {
          Integer("client-loops", &Config::client_loops, 0, 256, kImmutable,
                  "Threads that serve clients; 0: one per available CPU (affinity mask and cgroup quota), at most 8."),
          Integer("clients-per-loop", &Config::clients_per_loop, 1, 1'000'000, 0,
                  "Clients that a lightly loaded loop takes before the next loop gets any; 1 spreads them evenly."),
          Bool("io-uring", &Config::io_uring, kImmutable,
               "Read from several clients with one system call, and answer them with one, if the kernel offers "
               "io_uring."),
          Integer(
              "storage-shards", &Config::storage_shards, 0, 256, kImmutable,
              "Storage shards of an empty data folder; 0: as many as loops. Fixed for the life of the data, but that a "
              "replica takes over the number that its primary has, whatever is configured."),
          Integer("databases", &Config::databases, 1, 1024, kImmutable, "Databases that SELECT can choose."),
          Integer("cluster-databases", &Config::cluster_databases, 1, 1024, kImmutable,
                  "The same with cluster-enabled yes. A replica needs at least as many as its primary."),
          String("dir", &Config::dir, Directive::kProtected,
                 "Folder of everything the node writes. Set at run time (enable-protected-configs), it is where RDB "
                 "files go from then on; the log and nodes.conf stay."),
          Bool("appendonly", &Config::appendonly, 0, "Keep the log on disk."),
          Custom(
              "save", Directive::kAppends, ParseSave, FormatSave,
              "<seconds> <changes> ...: save dbfilename in the background once so much has changed in so long; \"\": "
              "never. Default: 3600 1 300 100 60 10000, as in Redis, with appendonly no, where nothing else outlives "
              "the process; none with appendonly yes, as the log keeps every change and a second copy of all data "
              "would only be work for the disk."),
          {.name = "dbfilename",
           .type = Type::kString,
           .flags = Directive::kProtected,
           .field = &Config::dbfilename,
           .help = "File of BGSAVE, SAVE and the save points, inside dir."},
          Bool("rdbcompression", &Config::rdbcompression, 0, "Compress long strings in RDB files and bases (LZF)."),
          Bool("rdbchecksum", &Config::rdbchecksum, kImmutable,
               "Put a checksum at the end of RDB files (bases always have one)."),
          Enum("rdb-dialect", &Config::rdb_dialect, {"redis", "valkey"}, 0,
               "Whom RDB files and DUMP are for where the two differ: fields of hashes with a time to live are read by "
               "Redis from 7.4 on, or by Valkey from 9 on."),
          Bool("rdb-save-incremental-fsync", &Config::rdb_save_incremental_fsync, 0,
               "Sync an RDB file every 4 MB while it is written."),
          Bool("aof-rewrite-incremental-fsync", &Config::aof_rewrite_incremental_fsync, 0,
               "Sync a base every 4 MB while it is written."),
          Bool("stop-writes-on-bgsave-error", &Config::stop_writes_on_bgsave_error, 0,
               "With save points, refuse writes after a failed background save, until one succeeds."),
          Integer("auto-aof-rewrite-percentage", &Config::auto_aof_rewrite_percentage, 0, kMaxInt, 0,
                  "Rewrite the log of a shard when its files have grown by so much since the last time; 0: never."),
          Memory("auto-aof-rewrite-min-size", &Config::auto_aof_rewrite_min_size, 0, 0,
                 "The log of a shard is not rewritten by growth before its files have this size."),
          Memory("snapshot-buffer-limit", &Config::snapshot_buffer_limit, 64 << 10, 0,
                 "Bytes a shard may have on their way to the file of a save or rewrite; at twice this, writes that "
                 "would add to them wait."),
          Memory("snapshot-max-rate", &Config::snapshot_max_rate, 0, 0,
                 "Bytes a second that saves and rewrites may write; 0: no limit."),
          String("appenddirname", &Config::appenddirname, kImmutable, "Folder of the log, inside dir."),
          String("appendfilename", &Config::appendfilename, kImmutable,
                 "What Redis or Valkey called its append-only files: looked for on first start, and converted."),
          Bool("aof-load-truncated", &Config::aof_load_truncated, 0,
               "Cut the torn tail of a log at start, and report it; no: refuse to start."),
          Bool("skip-unsupported-keys", &Config::skip_unsupported_keys, 0,
               "In data from Redis or Valkey, skip and log keys of types that Skein lacks; no: refuse the data."),
          Custom("appendfsync", 0, ParseNamed<&Config::appendfsync, kFsyncNames>,
                 FormatNamed<&Config::appendfsync, kFsyncNames>,
                 "When the log is synced: always (before the reply), everysec, or no."),
          Custom("write-commit", 0, ParseNamed<&Config::write_commit, kCommitNames>,
                 FormatNamed<&Config::write_commit, kCommitNames>,
                 "What a reply to a write waits for: memory (the log has it here), disk (durable here), replica (the "
                 "replicas have it; where none is there, as memory), quorum (durable on every in-sync copy, so that no "
                 "failover loses it; set it on all nodes)."),
          Bool("lazyfree-lazy-user-del", &Config::lazyfree_lazy_user_del, 0, "DEL frees in the background, as UNLINK."),
          Bool("lazyfree-lazy-user-flush", &Config::lazyfree_lazy_user_flush, 0,
               "FLUSHALL and FLUSHDB without a word free in the background."),
          Bool("lazyfree-lazy-expire", &Config::lazyfree_lazy_expire, 0, "Expired values are freed in the background."),
          Memory("maxmemory", &Config::maxmemory, 0, 0,
                 "Bytes of data past which maxmemory-policy makes room, or writes are refused; 0: no limit."),
          Enum("maxmemory-policy", &Config::maxmemory_policy,
               {"noeviction", "allkeys-lru", "volatile-lru", "allkeys-lfu", "volatile-lfu", "allkeys-random",
                "volatile-random", "volatile-ttl"},
               0,
               "Which keys go first: the least recently (lru) or least often used (lfu), any, or those that expire "
               "soonest; volatile: only keys that expire."),
          Integer("maxmemory-samples", &Config::maxmemory_samples, 1, 64, 0,
                  "Keys that are looked at to choose one that goes."),
          Integer("lfu-log-factor", &Config::lfu_log_factor, 0, kMaxInt, 0,
                  "How slowly the count of a key's uses grows."),
          Integer("lfu-decay-time", &Config::lfu_decay_time, 0, kMaxInt, 0,
                  "Minutes without a use in which its count falls by one; 0: it does not."),
          Integer("hz", &Config::hz, 1, 500, 0, "Rounds of background work a second."),
      });
}

void AddCluster(std::vector<Directive>* rows) {
  rows->insert(
      rows->end(),
      {
          Bool("cluster-enabled", &Config::cluster_enabled, kImmutable, "Be a node of a cluster."),
          Bool("cluster-bootstrap", &Config::cluster_bootstrap, kImmutable,
               "On an empty folder take all slots: a cluster of one node."),
          Integer("cluster-primaries", &Config::cluster_primaries, 0, 500, 0,
                  "Form a cluster with so many primaries, and cluster-replicas of each, as soon as that many new nodes "
                  "have found each other by cluster-seeds; a node that comes later becomes a replica where one is "
                  "missing. The same on all nodes; 0: only CLUSTER commands do that."),
          Integer("cluster-replicas", &Config::cluster_replicas, 0, 10, 0,
                  "Replicas of each primary, with cluster-primaries."),
          Bool("cluster-auto-balance", &Config::cluster_auto_balance, 0,
               "Move an equal share of the slots to primaries that join. With cluster-primaries, new nodes start "
               "replica groups until there are so many. With availability-zone, spread the primaries over the zones by "
               "planned failovers. The same on all nodes."),
          Bool("cluster-replace-lost-shards", &Config::cluster_replace_lost_shards, 0,
               "With cluster-primaries: when empty nodes have replaced every node of a shard, one of them takes over "
               "its slots without the keys. The same on all nodes."),
          Integer("cluster-auto-balance-delay", &Config::cluster_auto_balance_delay, 0, kMaxInt, 0,
                  "Milliseconds that cluster-auto-balance waits after a primary has joined or an operator has moved "
                  "slots."),
          Memory("cluster-balance-rate", &Config::cluster_balance_rate, 0, 0,
                 "Bytes a second that this node sends for cluster-auto-balance and CLUSTER DRAIN; 0: no limit."),
          String("cluster-config-file", &Config::cluster_config_file, kImmutable,
                 "File of the node's identity and view of the cluster, inside dir; written by the node."),
          Integer("cluster-node-timeout", &Config::cluster_node_timeout, 1, kMaxInt, 0,
                  "Milliseconds of silence after which a node is suspected."),
          Integer("cluster-port", &Config::cluster_port, 0, 65535, kImmutable, "Port of the bus; 0: port + 10000."),
          String("cluster-announce-ip", &Config::cluster_announce_ip, 0,
                 "Address that other nodes and clients are told."),
          String("cluster-announce-hostname", &Config::cluster_announce_hostname, 0, "Host name that they are told."),
          String("cluster-announce-human-nodename", &Config::cluster_announce_human_nodename, 0,
                 "Name of the node for people, in the log and in CLUSTER EVENTS."),
          String(
              "availability-zone", &Config::availability_zone, 0,
              "Where the node stands. Clients are told (HELLO, INFO, CLUSTER SHARDS and SLOTS), and nodes that share "
              "slots and replicas among themselves spread them over the zones."),
          {.name = "cluster-seeds",
           .type = Type::kWords,
           .field = &Config::cluster_seeds,
           .help = "Names or addresses, host[:bus-port], under which nodes of the cluster may be found: resolved again "
                   "and again while no known address answers."},
          Integer("cluster-announce-port", &Config::cluster_announce_port, 0, 65535, 0,
                  "Client port that they are told; 0: port."),
          Integer("cluster-announce-bus-port", &Config::cluster_announce_bus_port, 0, 65535, 0,
                  "Bus port that they are told; 0: the bus port."),
          String("cluster-announce-client-ipv4", &Config::cluster_announce_client_ipv4, 0,
                 "Address that IPv4 clients are told, if it differs from the one that nodes use."),
          String("cluster-announce-client-ipv6", &Config::cluster_announce_client_ipv6, 0,
                 "The same for IPv6 clients."),
          Integer("cluster-announce-client-port", &Config::cluster_announce_client_port, 0, 65535, 0,
                  "Port that clients are told; 0: the one that nodes use."),
          Integer("cluster-announce-client-tls-port", &Config::cluster_announce_client_tls_port, 0, 65535, 0,
                  "The same for TLS clients."),
          Enum("cluster-preferred-endpoint-type", &Config::cluster_preferred_endpoint_type,
               {"ip", "hostname", "unknown-endpoint"}, 0, "What CLUSTER SLOTS and MOVED show of a node."),
          Bool("cluster-require-full-coverage", &Config::cluster_require_full_coverage, 0,
               "Serve nothing while any slot has no owner."),
          Bool("cluster-slot-stats-enabled", &Config::cluster_slot_stats_enabled, 0,
               "Count what each slot costs, for CLUSTER SLOT-STATS."),
          Bool("cluster-allow-reads-when-down", &Config::cluster_allow_reads_when_down, 0,
               "Serve reads of own slots while the cluster is down."),
          Bool("latency-tracking", &Config::latency_tracking, 0,
               "Count how long each command takes, for INFO latencystats and LATENCY HISTOGRAM."),
          Custom("latency-tracking-info-percentiles", 0, ParsePercentiles, FormatPercentiles,
                 "Which percentiles INFO latencystats shows."),
          Custom("notify-keyspace-events", 0, ParseEvents, FormatEvents,
                 "Which changes of keys are published: K (by key) or E (by event), and classes of g$lshzxetd, or A for "
                 "all; \"\": none."),
          Bool("cluster-allow-pubsubshard-when-down", &Config::cluster_allow_pubsubshard_when_down, 0,
               "Serve shard channels while the cluster is down."),
          {.name = "cluster-replica-no-failover",
           .alias = "cluster-slave-no-failover",
           .type = Type::kBool,
           .field = &Config::cluster_replica_no_failover,
           .help = "Never become primary by itself."},
          {.name = "cluster-replica-validity-factor",
           .alias = "cluster-slave-validity-factor",
           .type = Type::kInteger,
           .field = &Config::cluster_replica_validity_factor,
           .min = 0,
           .max = kMaxInt,
           .help = "Node timeouts without news of its primary after which a replica does not take over; 0: it always "
                   "does."},
          Integer("cluster-migration-barrier", &Config::cluster_migration_barrier, 0, kMaxInt, 0,
                  "Replicas that a primary keeps before one of them moves to a primary that has none."),
          Integer("cluster-slot-migration-log-max-len", &Config::cluster_slot_migration_log_max_len, 0, kMaxInt, 0,
                  "Finished migrations that CLUSTER GETSLOTMIGRATIONS still lists."),
          Integer("cluster-slot-migration-write-pause-timeout", &Config::cluster_slot_migration_write_pause_timeout, 0,
                  INT64_MAX, 0, "Milliseconds that the source of a migration may pause its slots before it gives up."),
          Bool("cluster-allow-replica-migration", &Config::cluster_allow_replica_migration, 0,
               "Move to a primary that has lost its last replica."),
          Memory("cluster-link-sendbuf-limit", &Config::cluster_link_sendbuf_limit, 0, 0,
                 "Bytes that may wait on one link of the bus; 0: 1gb."),
          Custom("cluster-secret", Directive::kSensitive, ParseSecrets, FormatSecrets,
                 "What a peer must know to speak on the bus, 16 to 1024 characters; of several, newest first, any is "
                 "accepted and the first is used (to change it without a pause)."),
          Bool("tls-cluster", &Config::tls_cluster, 0,
               "The bus speaks TLS; peers need a certificate of tls-ca-cert-file's authority."),
          String("cluster-secret-file", &Config::cluster_secret_file, 0,
                 "File that holds cluster-secret, one a line, newest first; read again when it is set again."),
          Custom("bus-io-threads", 0, ParseIoThreads, FormatIoThreads,
                 "Threads for the bus's socket work and TLS handshakes: 0 to 64; auto: they come when they pay and go "
                 "when not."),
      });
}

void AddDiagnostics(std::vector<Directive>* rows) {
  rows->insert(
      rows->end(),
      {
          Bool("debug-active-expire", &Config::debug_active_expire, Directive::kHidden,
               "Whether expired keys are looked for unasked (DEBUG SET-ACTIVE-EXPIRE)."),
          Enum("loglevel", &Config::loglevel, {"debug", "verbose", "notice", "warning", "nothing"}, 0,
               "How much is logged."),
          String("logfile", &Config::logfile, kImmutable,
                 "File of the log, made again when it has been moved away; empty: standard error."),
          Bool("syslog-enabled", &Config::syslog_enabled, kImmutable, "Log to the system's log as well."),
          String("syslog-ident", &Config::syslog_ident, kImmutable, "Name under which the system's log has the node."),
          Enum("syslog-facility", &Config::syslog_facility,
               {"user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"}, kImmutable,
               "Facility of the system's log."),
          {.name = "slowlog-log-slower-than",
           .alias = "commandlog-execution-slower-than",
           .type = Type::kInteger,
           .field = &Config::slowlog_log_slower_than,
           .min = -1,
           .help = "Microseconds past which a command is logged as slow; negative: none, 0: all."},
          {.name = "slowlog-max-len",
           .alias = "commandlog-slow-execution-max-len",
           .type = Type::kInteger,
           .field = &Config::slowlog_max_len,
           .min = 0,
           .max = 1 << 20,
           .help = "Entries the slow log holds."},
          Integer("slowlog-entry-max-argc", &Config::slowlog_entry_max_argc, 2, kMaxInt, 0,
                  "Maximum number of arguments in an entry of SLOWLOG or COMMANDLOG."),
          Integer("slowlog-entry-max-string-len", &Config::slowlog_entry_max_string_len, 1, INT64_MAX, 0,
                  "Maximum bytes of one argument in an entry of SLOWLOG or COMMANDLOG."),
          Integer("commandlog-request-larger-than", &Config::commandlog_request_larger_than, -1, INT64_MAX, 0,
                  "Minimum bytes of a request that COMMANDLOG records; -1 disables that log."),
          Integer("commandlog-large-request-max-len", &Config::commandlog_large_request_max_len, 0, INT64_MAX, 0,
                  "Maximum number of entries in the log of large requests."),
          Integer("commandlog-reply-larger-than", &Config::commandlog_reply_larger_than, -1, INT64_MAX, 0,
                  "Minimum bytes of a reply that COMMANDLOG records; -1 disables that log."),
          Integer("commandlog-large-reply-max-len", &Config::commandlog_large_reply_max_len, 0, INT64_MAX, 0,
                  "Maximum number of entries in the log of large replies."),
          {.name = "latency-monitor-threshold",
           .type = Type::kInteger,
           .field = &Config::latency_monitor_threshold,
           .min = 0,
           .help = "Milliseconds from which on the LATENCY monitor remembers what took so long; 0: it is off."},
          Enum("enable-debug-command", &Config::enable_debug_command, {"no", "yes", "local"}, kImmutable,
               "Who may call DEBUG: nobody, everybody, or clients on this machine."),
          Enum("enable-protected-configs", &Config::enable_protected_configs, {"no", "yes", "local"}, kImmutable,
               "Who may set dir and dbfilename at run time: nobody, everybody, or clients on this machine."),
          Integer("shutdown-timeout", &Config::shutdown_timeout, 0, kMaxInt, 0, "Seconds that a clean stop may wait."),
      });
}

void AddProcess(std::vector<Directive>* rows) {
  rows->insert(
      rows->end(),
      {
          Bool(
              "daemonize", &Config::daemonize, kImmutable,
              "Run in the background: the command returns once the node serves, or says why it does not start. Without "
              "effect where a service manager supervises the process."),
          Enum("supervised", &Config::supervised, {"no", "upstart", "systemd", "auto"}, kImmutable,
               "What service manager is told when the node serves (systemd: Type=notify); auto: by the environment."),
          String("pidfile", &Config::pidfile, kImmutable,
                 "File that holds the process id while it runs; empty: none, or /var/run/skein-node.pid with daemonize "
                 "yes."),
      });
}

}  // namespace

namespace internal {

std::vector<Directive> BoundDirectives() {
  std::vector<Directive> rows;
  AddNetwork(&rows);
  AddData(&rows);
  AddCluster(&rows);
  AddDiagnostics(&rows);
  AddProcess(&rows);
  return rows;
}

}  // namespace internal
}  // namespace skein::node
