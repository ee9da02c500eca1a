// The directives of Redis 6.2 to 8 and Valkey 7.2 to 9 that set nothing here: kept (accepted, without effect, and why)
// or fixed (only the default can be had, and why). So an ordinary redis.conf starts a node, or is refused at the line
// that asks for what is not there. A directive about security or durability is kept only if Skein is always strict.
#include <locale.h>

#include <bit>

#include "absl/strings/str_replace.h"
#include "node/config/directives.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

using Type = Directive::Type;
using Role = Directive::Role;

struct CompatRow {
  std::string_view name, alias, standard;
  Type type;
  int64_t min = 0, max = std::numeric_limits<int64_t>::max();
  uint32_t flags = 0;
  std::vector<std::string_view> choices = {};  // of kEnum
  Directive::Check check = nullptr;
};

constexpr int64_t kMin32 = std::numeric_limits<int32_t>::min(), kMax32 = std::numeric_limits<int32_t>::max();

absl::Status CheckSliceSize(const std::string& value) {
  if (std::has_single_bit(*ParseMemory(value))) return absl::OkStatus();
  return absl::InvalidArgumentError("array-slice-size must be a power of two");
}

absl::Status CheckTitleTemplate(const std::string& value) {
  std::string rest = absl::StrReplaceAll(value, {{"{{", "x"}});
  for (const char* name : {"title", "listen-addr", "server-mode", "config-file", "port", "tls-port", "unixsocket"}) {
    rest = absl::StrReplaceAll(rest, {{Cat("{", name, "}"), "x"}});
  }
  if (!SplitBlanks(rest).empty() && rest.find('{') == std::string::npos) return absl::OkStatus();
  return absl::InvalidArgumentError("template format is invalid or contains unknown variables");
}

absl::Status CheckLocale(const std::string& value) {
  if (value.empty()) return absl::OkStatus();
  const locale_t locale = newlocale(LC_COLLATE_MASK, value.c_str(), nullptr);
  if (locale == nullptr) return absl::InvalidArgumentError("Invalid locale name");
  freelocale(locale);
  return absl::OkStatus();
}

absl::Status CheckSizeOrUnlimited(const std::string& value) {
  if (value == "-1" || ParseMemory(value).value_or(UINT64_MAX) <= INT64_MAX) return absl::OkStatus();
  return absl::InvalidArgumentError("argument must be a memory value");
}

// Each group shares one reason.
struct Group {
  Role role;
  std::string_view why;
  std::vector<CompatRow> rows;
};

std::vector<Group> ValueGroups() {
  return {
      {Role::kKept,
       "lists are limited only by list-max-listpack-size, and are not compressed",
       {{"list-max-ziplist-entries", "", "512", Type::kInteger},  // of Redis 3, and still in many files
        {"list-max-ziplist-value", "", "64", Type::kMemory},
        {"list-compress-depth", "", "0", Type::kInteger, 0, kMax32}}},
      {Role::kKept,
       "arrays and vector sets are not supported",
       {{"array-slice-size", "", "4096", Type::kInteger, 256, 65536, 0, {}, CheckSliceSize},
        {"array-sparse-kmax", "", "10", Type::kInteger, 0, 256},
        {"array-sparse-kmin", "", "5", Type::kInteger, 0, 256},
        {"vset-force-single-threaded-execution", "", "no", Type::kBool}}},
      {Role::kKept, "key size histograms are not supported", {{"key-memory-histograms", "", "no", Type::kBool}}},
      {Role::kKept,
       "tables grow and shrink automatically, and the allocator's settings are fixed",
       {{"activerehashing", "", "yes", Type::kBool}, {"jemalloc-bg-thread", "", "yes", Type::kBool}}},
      {Role::kKept,
       "a value of any size is defragmented in steps",
       {{"active-defrag-max-scan-fields", "", "1000", Type::kInteger, 1}}},
      {Role::kKept,
       "the search for expired keys is bounded by time",
       {{"active-expire-effort", "", "1", Type::kInteger, 1, 10}}},
      {Role::kKept,
       "a value that a command replaces is freed at once",
       {{"lazyfree-lazy-server-del", "", "no", Type::kBool}}},
      {Role::kKept,
       "eviction takes half a millisecond at a time at most, and frees large values in the background",
       {{"maxmemory-eviction-tenacity", "", "10", Type::kInteger, 0, 100},
        {"lazyfree-lazy-eviction", "", "no", Type::kBool}}},
      {Role::kKept,
       "the frequency of background tasks does not depend on the number of clients",
       {{"dynamic-hz", "", "yes", Type::kBool}}},
  };
}

std::vector<Group> FileGroups() {
  return {
      {Role::kKept, "temporary replication files are always deleted", {{"rdb-del-sync-files", "", "no", Type::kBool}}},
      {Role::kKept,
       "every RESTORE payload and RDB file is fully validated",
       {{"sanitize-dump-payload", "", "no", Type::kEnum, 0, 0, 0, {"no", "yes", "clients"}}}},
      {Role::kKept,
       "saving and loading have no artificial delays",
       {{"rdb-key-save-delay", "", "0", Type::kInteger, kMin32, kMax32},
        {"key-load-delay", "", "0", Type::kInteger, kMin32, kMax32}}},
      {Role::kKept,
       "appendfsync also applies during a rewrite, and base files are always in RDB format",
       {{"no-appendfsync-on-rewrite", "", "no", Type::kBool}, {"aof-use-rdb-preamble", "", "yes", Type::kBool}}},
      {Role::kKept, "every AOF record has a timestamp", {{"aof-timestamp-enabled", "", "no", Type::kBool}}},
      {Role::kKept,
       "aof-load-truncated handles an incomplete last record, and other damage requires 'skein-aof repair'",
       {{"aof-load-corrupt-tail-max-size", "", "0", Type::kInteger}}},
      {Role::kKept,
       "RDB files of unknown versions are always rejected",
       {{"rdb-version-check", "", "strict", Type::kEnum, 0, 0, 0, {"strict", "relaxed"}}}},
      {Role::kFixed,
       "the hash seed is chosen randomly at each start",
       {{"hash-seed", "", "", Type::kString, 0, 0, Directive::kImmutable}}},
  };
}

std::vector<Group> ReplicationGroups() {
  return {
      {Role::kKept,
       "a full synchronization always streams a separate snapshot to each replica, without delay",
       {{"repl-diskless-sync", "", "yes", Type::kBool},
        {"repl-diskless-sync-delay", "", "5", Type::kInteger, 0, kMax32},
        {"repl-diskless-sync-max-replicas", "", "0", Type::kInteger, 0, kMax32},
        {"dual-channel-replication-enabled", "", "no", Type::kBool},
        {"repl-rdb-channel", "", "no", Type::kBool},
        {"replica-full-sync-buffer-limit", "", "0", Type::kMemory}}},
      {Role::kKept,
       "replication data is always sent after each batch of commands",
       {{"repl-disable-tcp-nodelay", "", "no", Type::kBool}}},
      {Role::kKept,
       "a replica that cannot write its AOF pauses replication until it can, and keeps serving reads",
       {{"replica-ignore-disk-write-errors", "", "no", Type::kBool}}},
      {Role::kKept,
       "a replica never evicts",
       {{"replica-ignore-maxmemory", "slave-ignore-maxmemory", "yes", Type::kBool}}},
      {Role::kKept,
       "data replaced by a full synchronization is always freed in the background",
       {{"replica-lazy-flush", "slave-lazy-flush", "no", Type::kBool}}},
      {Role::kKept,
       "replicas are read-only, and never continue past a write that they fail to apply",
       {{"close-on-replica-write", "", "yes", Type::kBool},
        {"propagation-error-behavior", "", "ignore", Type::kEnum, 0, 0, 0, {"ignore", "panic", "panic-on-replicas"}}}},
  };
}

std::vector<Group> SecurityGroups() {
  constexpr uint32_t kHidden = Directive::kHidden | Directive::kMultiLine;
  return {
      {Role::kFixed,
       "modules are not supported; JSON and Bloom filters are built in",
       {{"loadmodule", "", "", Type::kWords, 0, 0, kHidden}}},
      {Role::kKept,
       "modules are not supported",
       {{"enable-module-command", "", "no", Type::kEnum, 0, 0, Directive::kImmutable, {"no", "yes", "local"}}}},
      {Role::kFixed, "the Gopher protocol is not supported", {{"gopher-enabled", "", "no", Type::kBool}}},
      {Role::kFixed,
       "RDMA is not available",
       {{"rdma-port", "", "0", Type::kInteger, 0, 65535}, {"rdma-bind", "", "", Type::kWords}}},
      {Role::kKept,
       "connections use plain TCP, to which Multipath TCP peers fall back",
       {{"mptcp", "", "no", Type::kBool, 0, 0, Directive::kImmutable},
        {"repl-mptcp", "", "no", Type::kBool, 0, 0, Directive::kImmutable}}},
      {Role::kKept,
       "RDMA is not available",
       {{"rdma-rx-size", "", "1048576", Type::kMemory, 65536, 16777216, Directive::kImmutable},
        {"rdma-completion-vector", "", "-1", Type::kInteger, -1, 1024, Directive::kImmutable}}},
  };
}

std::vector<Group> ProcessGroups() {
  constexpr uint32_t kImmutable = Directive::kImmutable;
  return {
      {Role::kKept,
       "the process title is not changed and no logo is shown",
       {{"always-show-logo", "", "no", Type::kBool, 0, 0, kImmutable},
        {"set-proc-title", "", "yes", Type::kBool, 0, 0, kImmutable},
        {"proc-title-template",
         "",
         "{title} {listen-addr} {server-mode}",
         Type::kString,
         0,
         0,
         0,
         {},
         CheckTitleTemplate}}},
      {Role::kKept,
       "client-loops sets the number of threads that serve clients",
       {{"io-threads", "", "1", Type::kInteger, 1, 256},
        {"io-threads-do-reads", "", "no", Type::kBool, 0, 0, kImmutable},
        {"io-threads-always-active", "", "no", Type::kBool},
        {"events-per-io-thread", "", "2", Type::kInteger},
        {"min-io-threads-avoid-copy-reply", "", "7", Type::kInteger, 0, kMax32},
        {"min-string-size-avoid-copy-reply", "", "16384", Type::kInteger, 0, kMax32},
        {"min-string-size-avoid-copy-reply-threaded", "", "65536", Type::kInteger, 0, kMax32}}},
      {Role::kKept,
       "each event loop iteration is limited by time",
       {{"prefetch-batch-max-size", "", "16", Type::kInteger, 0, 128},
        {"lookahead", "", "16", Type::kInteger, 1, kMax32},
        {"max-new-connections-per-cycle", "", "10", Type::kInteger, 1, 1000},
        {"max-new-tls-connections-per-cycle", "", "1", Type::kInteger, 1, 1000},
        {"loading-process-events-interval-bytes", "", "2097152", Type::kInteger, 1024, kMax32}}},
      {Role::kKept,
       "threads are not pinned to CPUs; use taskset or a cpuset",
       {{"server-cpulist", "server_cpulist", "", Type::kString, 0, 0, kImmutable},
        {"bio-cpulist", "bio_cpulist", "", Type::kString, 0, 0, kImmutable},
        {"aof-rewrite-cpulist", "aof_rewrite_cpulist", "", Type::kString, 0, 0, kImmutable},
        {"bgsave-cpulist", "bgsave_cpulist", "", Type::kString, 0, 0, kImmutable}}},
      {Role::kKept,
       "a crash always ends the process with its signal, without a memory test",
       {{"crash-memcheck-enabled", "", "yes", Type::kBool}, {"use-exit-on-panic", "", "no", Type::kBool}}},
      {Role::kKept, "warnings never prevent startup", {{"ignore-warnings", "", "", Type::kString}}},
      {Role::kKept,
       "the routing table chooses the source address, except that the bus, replication and proxy links of a cluster "
       "use the bind address if there is only one",
       {{"bind-source-addr", "", "", Type::kString}}},
      {Role::kFixed, "socket marks are not supported", {{"socket-mark-id", "", "0", Type::kInteger, 0, UINT32_MAX}}},
      {Role::kKept,
       "SORT and scripts compare strings byte by byte",
       {{"locale-collate", "", "", Type::kString, 0, 0, 0, {}, CheckLocale}}},
  };
}

std::vector<Group> FeatureGroups() {
  return {
      {Role::kKept,
       "scripts are always replicated by their effects",
       {{"lua-replicate-commands", "", "yes", Type::kBool}}},
      {Role::kKept,
       "getfenv, setfenv and newproxy are never available to scripts",
       {{"lua-enable-insecure-api", "lua-enable-deprecated-api", "no", Type::kBool}}},
      {Role::kKept,
       "the node always identifies itself to clients as Redis",
       {{"extended-redis-compatibility", "", "no", Type::kBool}}},
      {Role::kFixed, "import mode is not supported; use skein-admin import", {{"import-mode", "", "no", Type::kBool}}},
  };
}

std::vector<Group> ClusterGroups() {
  return {
      {Role::kKept,
       "a migration pauses its slots once the target is within a few milliseconds of the source",
       {{"slot-migration-max-failover-repl-bytes", "", "0", Type::kString, 0, 0, 0, {}, CheckSizeOrUnlimited},
        {"cluster-slot-migration-handoff-max-lag-bytes", "", "1048576", Type::kMemory}}},
      {Role::kKept,
       "these cluster settings are fixed or derived from cluster-node-timeout",
       {{"cluster-ping-interval", "", "0", Type::kInteger},
        {"cluster-message-gossip-perc", "", "10", Type::kInteger, 1, 100},
        {"cluster-manual-failover-timeout", "", "5000", Type::kInteger, 1, kMax32},
        {"cluster-blacklist-ttl", "", "60", Type::kInteger}}},
      {Role::kKept,
       "cluster state is always synced to disk before other nodes rely on it",
       {{"cluster-config-save-behavior", "", "sync", Type::kEnum, 0, 0, 0, {"sync", "best-effort"}}}},
      {Role::kKept,
       "commands are not sampled for cluster compatibility",
       {{"cluster-compatibility-sample-ratio", "", "0", Type::kInteger, 0, 100}}},
  };
}

}  // namespace

namespace internal {

std::vector<Directive> CompatDirectives() {
  std::vector<Directive> table;
  for (const auto& make :
       {ValueGroups, FileGroups, ReplicationGroups, SecurityGroups, ProcessGroups, FeatureGroups, ClusterGroups}) {
    for (const Group& group : make()) {
      for (const CompatRow& row : group.rows) {
        // A row that sets flags had to write bounds too; an integer never has 0..0.
        const int64_t max = row.max == 0 ? std::numeric_limits<int64_t>::max() : row.max;
        table.push_back({.name = row.name,
                         .alias = row.alias,
                         .type = row.type,
                         .role = group.role,
                         .flags = row.flags,
                         .min = row.min,
                         .max = max,
                         .choices = row.choices,
                         .standard = row.standard,
                         .why = group.why,
                         .check = row.check});
      }
    }
  }
  return table;
}

}  // namespace internal
}  // namespace skein::node
