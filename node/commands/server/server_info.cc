// INFO: sections of "field:value" lines, with Redis' names where the meaning is the same, so that tools read them.
// A figure that this node does not keep is left out, not made up.
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "node/acl/visibility.h"
#include "node/api/command_words.h"
#include "node/api/node.h"
#include "node/api/peer_answers.h"
#include "node/commands/module_list.h"
#include "node/commands/parse.h"
#include "node/commands/server/info_value.h"
#include "node/commands/server/info_view.h"
#include "node/commands/server/persistence_info.h"
#include "node/commands/server/replication_info.h"
#include "node/commands/server/server.h"
#include "node/commands/server/server_figures.h"
#include "node/config/check.h"
#include "node/config/config.h"
#include "node/pubsub/trackers.h"
#include "node/search/search_service.h"
#include "node/service/supervisor.h"
#include "node/stats/secrets.h"
#include "node/util/clock.h"
#include "node/util/version.h"

namespace skein::node {
namespace {

int64_t UnixMicros() {
  using std::chrono::duration_cast, std::chrono::microseconds, std::chrono::system_clock;
  return duration_cast<microseconds>(system_clock::now().time_since_epoch()).count();
}

// ---- Sections ------------------------------------------------------------------------------------------------------

uint64_t BuildId() {
  return std::hash<std::string>()(
      fmt::format("{} {} {} {}", kSkeinVersion, BuildCommit(), BuildIsDirty(), __VERSION__));
}

// Numbered as in Redis: 0 is TCP, 1 the Unix socket, and 2 TLS.
void TcpListener(const InfoView& v, int number, std::string_view name, uint16_t port) {
  if (port == 0) return;
  std::string addresses;
  for (const std::string& address : v.config->bind) addresses += ",bind=" + InfoValue(address);
  v.Line(fmt::format("listener{}", number), fmt::format("name={}{},port={}", name, addresses, port));
}

void Server(const InfoView& v) {
  utsname os{};
  uname(&os);
  char program[4096];
  const ssize_t n = readlink("/proc/self/exe", program, sizeof program);
  const int64_t now = UnixMicros();
  const int64_t up = std::max<int64_t>(0, now / 1000 - v.node->process().start_time_ms) / 1000;
  v.Line("redis_version", kRedisVersion);
  v.Line("skein_version", kSkeinVersion);
  v.Line("redis_git_sha1", BuildCommit());
  v.Line("redis_git_dirty", BuildIsDirty() ? 1 : 0);
  v.Line("redis_build_id", fmt::format("{:016x}", BuildId()));
  v.Line("redis_mode", Sharded(*v.config) && !v.proxied ? "cluster" : "standalone");
  v.Line("os", fmt::format("{} {} {}", os.sysname, os.release, os.machine));
  v.Line("arch_bits", sizeof(void*) * 8);
  v.Line("monotonic_clock", "POSIX clock_gettime");
  v.Line("multiplexing_api", "epoll");
  v.Line("gcc_version", fmt::format("{}.{}.{}", __GNUC__, __GNUC_MINOR__, __GNUC_PATCHLEVEL__));
  v.Line("process_id", getpid());
  v.Line("process_supervised", SupervisedBy());
  v.Line("run_id", v.node->process().run_id);
  v.Line("tcp_port", v.config->port != 0 ? v.config->port : v.config->tls_port);
  v.Line("server_time_usec", now);
  v.Line("uptime_in_seconds", up);
  v.Line("uptime_in_days", up / 86400);
  v.Line("hz", v.config->hz);
  v.Line("configured_hz", v.config->hz);
  v.Line("lru_clock", (now / 1000000) & 0xffffff);
  v.Line("executable", InfoValue(std::string(program, n > 0 ? static_cast<size_t>(n) : 0)));
  v.Line("config_file", InfoValue(v.config->config_file));
  v.Line("io_threads_active", 0);
  if (const int64_t since_ms = v.node->shutdown().waiting_since_ms(); since_ms != 0) {
    const int64_t until_ms = since_ms + int64_t{v.config->shutdown_timeout} * 1000;
    v.Line("shutdown_in_milliseconds", std::max<int64_t>(0, until_ms - ReadMonoMs()));
  }
  TcpListener(v, 0, "tcp", v.config->port);
  if (!v.config->unixsocket.empty()) v.Line("listener1", "name=unix,bind=" + InfoValue(v.config->unixsocket));
  TcpListener(v, 2, "tls", v.config->tls_port);
  v.Line("availability_zone", v.config->availability_zone);
  v.Line("client_loops", v.node->loop_count());
  v.Line("storage_shards", v.node->shard_count());
}

void Clients(const InfoView& v) {
  const WatchFigures watched = v.figures->watched();
  const RecentFigures recent = v.figures->Recent();
  v.Line("connected_clients", v.node->connected_clients());
  v.Line("cluster_connections", recent.bus_links);
  v.Line("maxclients", v.config->maxclients);
  const DescriptorFigures descriptors = v.node->descriptors();
  v.Line("descriptor_limit", descriptors.limit);
  v.Line("descriptors_needed", descriptors.needed);
  v.Line("client_recent_max_input_buffer", recent.largest_input);
  v.Line("client_recent_max_output_buffer", recent.largest_output);
  v.Line("blocked_clients", v.total.blocked + watched.paused);
  v.Line("tracking_clients", v.node->trackers()->count());
  v.Line("pubsub_clients", v.total.subscribers);
  v.Line("watching_clients", watched.clients);
  v.Line("clients_in_timeout_table", watched.timeouts);
  v.Line("total_watched_keys", v.figures->watched_keys());
  v.Line("total_blocking_keys", v.figures->awaited_keys());
  v.Line("total_blocking_keys_on_nokey", v.figures->Sum(&ShardFigures::awaited_for_any_change));
}

void Persistence(const InfoView& v) {
  *v.out += PersistenceFields(*v.node, v.figures->changes(), v.figures->snapshot_kept_bytes(), v.proxied);
  *v.out += fmt::format("last_backup_time:{}\r\n", v.replication.last_backup_time);
  *v.out += fmt::format("last_archived_time:{}\r\n", v.replication.last_archived_time);
}

void ReplicationSection(const InfoView& v) {
  *v.out += ReplicationFields(*v.node, *v.config, v.replication, v.figures->offset());
}

void FlowsSection(const InfoView& v) { *v.out += FlowFields(v.replication); }

void Cpu(const InfoView& v) {
  rusage self{}, children{};
  getrusage(RUSAGE_SELF, &self);
  getrusage(RUSAGE_CHILDREN, &children);
  v.Seconds("used_cpu_sys", Micros(self.ru_stime));
  v.Seconds("used_cpu_user", Micros(self.ru_utime));
  v.Seconds("used_cpu_sys_children", Micros(children.ru_stime));
  v.Seconds("used_cpu_user_children", Micros(children.ru_utime));
  // The process's first thread runs no commands. Loop 0 is the one that gets clients first.
  v.Seconds("used_cpu_sys_main_thread", v.figures->loops.front().cpu_system_micros);
  v.Seconds("used_cpu_user_main_thread", v.figures->loops.front().cpu_user_micros);
}

void Modules(const InfoView& v) {
  for (const std::string_view name : ModuleNames(*v.config)) {
    v.Line("module", fmt::format("name={},ver={},api=1,filters=0,usedby=[],using=[],options=[]", name, kModuleVersion));
  }
}

void SearchSection(const InfoView& v) {
  const SearchFigures f = v.node->search()->Figures();
  v.Line("search_number_of_indexes", f.indexes);
  v.Line("search_documents", f.documents);
  v.Line("search_used_memory_indexes", f.bytes);
  v.Line("search_indexing_backlog", f.backlog);
  v.Line("search_vector_backlog", f.vector_backlog);
  v.Line("search_vectors_restored", f.restored_vectors);
  v.Line("search_graph_saves", f.graph_saves);
  v.Line("search_graph_save_failures", f.failed_graph_saves);
  v.Line("search_backfills_running", f.backfills_running);
  v.Line("search_backfills_paused", f.backfills_paused);
  v.Line("search_backfill_progress", fmt::format("{}", f.backfill_progress));
  v.Line("search_indexing_failures", f.failures);
  v.Line("search_cursors", f.cursors);
  v.Line("search_workers", f.threads);
  v.Line("search_total_queries_processed", f.queries);
  v.Line("search_query_timeouts", f.timeouts);
}

void Cluster(const InfoView& v) {
  v.Line("cluster_enabled", Sharded(*v.config) && !v.proxied ? 1 : 0);
  if (Unsharded(*v.config)) v.Line("cluster_sharding", "no");
  if (v.proxied) v.Line("cluster_proxied", "yes");
  const bus::TopologyPtr topology = Sharded(*v.config) ? v.node->topology() : nullptr;
  if (topology == nullptr) return;
  std::vector<uint32_t> whole;
  for (const bus::DatabasePlacement& placement : topology->databases.all()) {
    if (placement.whole) whole.push_back(placement.database);
  }
  if (!whole.empty()) v.Line("whole_databases", fmt::format("{}", fmt::join(whole, ",")));
}

// The shards whose keys a client of proxy-port expects in the keyspace section, but does not find there.
uint32_t UncountedShards(const InfoView& v) {
  if (v.peers != nullptr) return v.peers->missing;
  const bus::TopologyPtr topology = v.proxied ? v.node->topology() : nullptr;
  if (topology == nullptr || topology->size == 0) return 0;
  return topology->size - (topology->me().slot_count != 0 || !topology->me().primary ? 1 : 0);
}

void Keyspace(const InfoView& v) {
  std::map<uint64_t, DatabaseFigures> databases;
  if (v.peers != nullptr) databases = v.peers->databases;
  const std::vector<DatabaseFigures> own = v.figures->Databases();
  for (size_t db = 0; db < own.size(); ++db) {
    if (own[db].keys == 0 || (v.peers != nullptr && !v.peers->entry_has_slots)) continue;
    DatabaseFigures& sum = databases[db];
    sum.keys += own[db].keys;
    sum.expires += own[db].expires;
    sum.ttl_weight += own[db].ttl_weight;
    sum.partly_expires += own[db].partly_expires;
  }
  for (const auto& [db, d] : databases) {
    v.Line(fmt::format("db{}", db), fmt::format("keys={},expires={},avg_ttl={},subexpiry={}", d.keys, d.expires,
                                                d.AverageTtl(), d.partly_expires));
  }
  if (const uint32_t missing = UncountedShards(v); missing != 0) v.Line("keyspace_shards_missing", missing);
}

void ClientLoops(const InfoView& v) {
  for (size_t i = 0; i < v.figures->loops.size(); ++i) {
    const LoopFigures& l = v.figures->loops[i];
    v.Line(
        fmt::format("loop{}", i),
        fmt::format("clients={},commands={},handed_over={},shards={},cpu_user_usec={},cpu_sys_usec={}", l.stats.clients,
                    l.stats.commands, l.stats.handed_over, l.shards.size(), l.cpu_user_micros, l.cpu_system_micros));
  }
}

void Shards(const InfoView& v) {
  for (const ShardFigures& s : v.figures->Shards()) {
    v.Line(fmt::format("shard{}", s.index),
           fmt::format("keys={},used_bytes={},lsn={},durable_lsn={},pending_bytes={},expired_keys={}", s.keys,
                       s.used_bytes, s.end, s.durable, s.memory.aof_buffer, s.expired_keys));
  }
}

struct Section {
  std::string_view name, title;
  bool standard;  // in the answer to INFO without arguments
  void (*write)(const InfoView&);
};

constexpr Section kSections[] = {
    {"server", "Server", true, Server},
    {"clients", "Clients", true, Clients},
    {"memory", "Memory", true, WriteMemoryInfo},
    {"persistence", "Persistence", true, Persistence},
    {"stats", "Stats", true, WriteStatsInfo},
    {"replication", "Replication", true, ReplicationSection},
    {"flows", "Flows", true, FlowsSection},
    {"cpu", "CPU", true, Cpu},
    {"modules", "Modules", true, Modules},
    {"search", "Search", true, SearchSection},
    {"commandstats", "Commandstats", false, WriteCommandStats},
    {"errorstats", "Errorstats", true, WriteErrorStats},
    {"latencystats", "Latencystats", false, WriteLatencyStats},
    {"latencyhistograms", "Latencyhistograms", false, WriteLatencyHistograms},
    {"cluster", "Cluster", true, Cluster},
    {"keyspace", "Keyspace", true, Keyspace},
    {"loops", "Loops", true, ClientLoops},
    {"shards", "Shards", true, Shards},
};

std::set<std::string_view> Wanted(Args words) {
  std::set<std::string_view> wanted;
  for (const Section& section : kSections) {
    bool want = words.empty() && section.standard;
    for (const std::string_view word : words) {
      if (IsWord(word, section.name) || IsWord(word, "all") || IsWord(word, "everything")) want = true;
      // Who asks for replication wants to know this as well.
      if (IsWord(word, "replication") && section.name == "flows") want = true;
      if (IsWord(word, "default") && section.standard) want = true;
    }
    if (want) wanted.insert(section.name);
  }
  return wanted;
}

// The errors of replication can name any key.
ReplicationInfo VisibleReplicationInfo(Node& node, bool all_keys) {
  if (node.replication() == nullptr) return {};
  ReplicationInfo info = node.replication()->Info();
  if (all_keys) return info;
  if (!info.sync_refusal.empty()) info.sync_refusal = kRedacted;
  for (ReplicationInfo::Flow& flow : info.flows) {
    if (!flow.error.empty()) flow.error = kRedacted;
  }
  return info;
}

}  // namespace

void RunInfo(Call& call) {
  const bool proxied = IsForProxyPort(call);
  GatherFigures(call, [node = call.node, wanted = Wanted(call.argv.subspan(1)), proxied, peers = PeerAnswersOf(call),
                       all_keys = Visibility::Of(call).all_keys()](ReplyWriter& reply, const Figures& f) {
    std::string text;
    const InfoView view{node,
                        node->config(),
                        &f,
                        f.Total(),
                        proxied ? ReplicationInfo() : VisibleReplicationInfo(*node, all_keys),
                        &text,
                        proxied,
                        peers.get()};
    for (const Section& section : kSections) {
      if (!wanted.contains(section.name)) continue;
      text += fmt::format("{}# {}\r\n", text.empty() ? "" : "\r\n", section.title);
      section.write(view);
    }
    reply.Verbatim("txt", text);
  });
}

}  // namespace skein::node
