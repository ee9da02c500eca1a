// MEMORY. What a key takes is asked of its shard; everything else is about the process.
#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "fmt/format.h"
#include "node/api/node.h"
#include "node/commands/help.h"
#include "node/commands/key_specs.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/commands/server/memory_use.h"
#include "node/commands/server/server.h"
#include "node/commands/server/server_figures.h"
#include "node/config/config.h"
#include "node/util/allocator.h"

namespace skein::node {
namespace {

void MemoryUsage(Call& call) {
  for (size_t i = 3; i < call.argv.size(); i += 2) {
    if (!IsWord(call.argv[i], "SAMPLES") || i + 1 >= call.argv.size()) return call.reply->SyntaxError();
    int64_t samples;
    if (!ParseInt64(call.argv[i + 1], &samples)) return call.reply->NotAnInteger();
    // The size of a value is known, not estimated: the number is checked and not needed.
    if (samples < 0) return call.reply->SyntaxError();
  }
  const storage::Entry* const entry = call.shard->Find(call.caller.db, call.key(2), storage::Shard::Touch::kNo);
  if (entry == nullptr) return call.reply->Null();
  call.reply->Integer(static_cast<int64_t>(entry->memory_usage()));
}

struct Field {
  std::string name;
  std::variant<int64_t, double, DatabaseFigures> value;
};

std::vector<Field> Describe(const Figures& figures) {
  const MemoryUse m(figures);
  const ScriptFigures scripts = figures.Scripts();
  std::vector<Field> fields;
  const auto whole = [&](std::string name, auto n) { fields.push_back({std::move(name), static_cast<int64_t>(n)}); };
  const auto real = [&](std::string name, double x) { fields.push_back({std::move(name), x}); };
  whole("peak.allocated", m.peak);
  whole("total.allocated", m.used);
  whole("startup.allocated", m.startup);
  whole("replication.backlog", figures.memory().backlog);
  whole("clients.slaves", figures.memory().replica_lag);
  whole("clients.normal", figures.client_bytes());
  whole("cluster.links", figures.Recent().bus_link_bytes);
  whole("aof.buffer", figures.memory().aof_buffer);
  whole("lua.caches", scripts.script_bytes);
  whole("functions.caches", scripts.library_bytes);
  const std::vector<DatabaseFigures> databases = figures.Databases();
  uint64_t tables = 0;
  for (size_t db = 0; db < databases.size(); ++db) {
    if (databases[db].keys != 0) fields.push_back({fmt::format("db.{}", db), databases[db]});
    tables += databases[db].table_bytes + databases[db].expiry_index_bytes;
  }
  whole("overhead.db.hashtable.lut", tables);
  whole("overhead.db.hashtable.rehashing", 0);  // tables grow one bucket at a time, without a second copy
  whole("overhead.total", m.overhead());
  whole("db.dict.rehashing.count", 0);
  whole("keys.count", figures.keys());
  whole("keys.bytes-per-key", RatioOf(m.data, figures.keys()));
  whole("dataset.bytes", m.data);
  real("dataset.percentage", m.data_percent());
  real("peak.percentage", m.peak_percent());
  if (const std::optional<AllocatorFigures>& allocator = m.allocator) {
    whole("allocator.allocated", allocator->allocated);
    whole("allocator.active", allocator->active);
    whole("allocator.resident", allocator->resident);
    whole("allocator.muzzy", allocator->muzzy);
    real("allocator-fragmentation.ratio", RatioOf(allocator->active, allocator->allocated));
    whole("allocator-fragmentation.bytes", allocator->active - allocator->allocated);
    real("allocator-rss.ratio", RatioOf(allocator->resident, allocator->active));
    whole("allocator-rss.bytes", Difference(allocator->resident, allocator->active));
    real("rss-overhead.ratio", RatioOf(m.rss, allocator->resident));
    whole("rss-overhead.bytes", Difference(m.rss, allocator->resident));
  }
  real("fragmentation", RatioOf(m.rss, m.used));
  whole("fragmentation.bytes", Difference(m.rss, m.used));
  return fields;
}

void WriteStat(ReplyWriter& reply, int64_t value) { reply.Integer(value); }

void WriteStat(ReplyWriter& reply, double value) { reply.Double(value); }

void WriteStat(ReplyWriter& reply, const DatabaseFigures& database) {
  reply.Map(2);
  reply.Bulk("overhead.hashtable.main");
  reply.Integer(static_cast<int64_t>(database.table_bytes));
  reply.Bulk("overhead.hashtable.expires");
  reply.Integer(static_cast<int64_t>(database.expiry_index_bytes));
}

void MemoryStats(Call& call) {
  GatherFigures(call, [](ReplyWriter& reply, const Figures& figures) {
    const std::vector<Field> fields = Describe(figures);
    reply.Map(fields.size());
    for (const Field& field : fields) {
      reply.Bulk(field.name);
      std::visit([&reply](const auto& value) { WriteStat(reply, value); }, field.value);
    }
  });
}

std::string Diagnose(const Figures& figures, const Config& config) {
  constexpr uint64_t kSmall = 5u << 20;
  const uint64_t data = figures.memory().data, clients = figures.client_bytes(), rss = ResidentBytes();
  const std::optional<AllocatorFigures> allocator = ReadAllocator();
  const uint64_t used = allocator ? allocator->allocated : data;
  if (used < kSmall) return "There is too little data for an analysis: the node uses less than 5 MiB.";
  std::string found;
  if (allocator && static_cast<double>(rss) > 1.4 * static_cast<double>(used) && rss - used > 64u << 20) {
    found += fmt::format(
        "* Fragmentation: the process holds {} bytes of physical memory for {} that are in use. MEMORY PURGE returns "
        "free pages, and activedefrag yes empties sparsely used ones.\n",
        rss, used);
  }
  if (clients > used / 4) {
    found += fmt::format(
        "* Clients: {} bytes wait in the buffers of clients. CLIENT LIST (qbuf, omem) shows whose; "
        "client-output-buffer-limit bounds them.\n",
        clients);
  }
  if (config.maxmemory != 0 && data > config.maxmemory / 10 * 9) {
    found +=
        fmt::format("* Limit: {} of the {} bytes of maxmemory are used; above the limit, {}.\n", data, config.maxmemory,
                    config.eviction_rule().first == storage::EvictionRule::First::kNone ? "writes are refused"
                                                                                        : "keys are evicted");
  }
  return found.empty() ? "No memory problem was found." : "Found:\n\n" + found;
}

void MemoryDoctor(Call& call) {
  GatherFigures(call, [config = call.node->config()](ReplyWriter& reply, const Figures& figures) {
    reply.Verbatim("txt", Diagnose(figures, *config));
  });
}

void MemoryMallocStats(Call& call) {
  const std::string report = AllocatorReport();
  if (report.empty()) return call.reply->Bulk("Stats not supported for the current allocator");
  call.reply->Verbatim("txt", report);
}

void MemoryPurge(Call& call) {
  if (!PurgeAllocator()) return call.reply->Error("ERR Error purging dirty pages");
  call.reply->Ok();
}

void MemoryHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "DOCTOR",
      "    Check for fragmentation, large client buffers and a nearly reached maxmemory.",
      "MALLOC-STATS",
      "    Print jemalloc's own report.",
      "PURGE",
      "    Give unused pages back to the operating system.",
      "STATS",
      "    Break allocated memory down into data and kinds of overhead.",
      "USAGE <key> [SAMPLES <count>]",
      "    Measure how many bytes a key occupies; SAMPLES has no effect.",
  };
  ReplyHelp(call, "MEMORY", kLines);
}

constexpr CommandSpec kMemoryRows[] = {
    OnSession("doctor", 2, 0, 0, MemoryDoctor),
    OnSession("help", 2, kFlagLoading | kFlagStale, 0, MemoryHelp),
    OnSession("malloc-stats", 2, 0, 0, MemoryMallocStats),
    OnSession("purge", 2, 0, 0, MemoryPurge),
    OnSession("stats", 2, 0, 0, MemoryStats),
    OnKeys("usage", -3, kFlagReadonly, 0, MemoryUsage, kSubcommandKeyRo),
};
constexpr auto kMemorySubcommands = SubcommandsOf("memory", kMemoryRows);

}  // namespace

std::span<const CommandSpec> MemorySubcommands() { return kMemorySubcommands; }

}  // namespace skein::node
