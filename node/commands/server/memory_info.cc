// The memory section of INFO.
#include <iterator>
#include <optional>
#include <string>

#include "fmt/format.h"
#include "node/commands/server/info_view.h"
#include "node/commands/server/memory_use.h"
#include "node/search/search_service.h"
#include "node/util/available_memory.h"

namespace skein::node {
namespace {

// "1.04M", as Redis shortens sizes.
std::string Human(uint64_t bytes) {
  constexpr const char* kUnits[] = {"K", "M", "G", "T", "P"};
  if (bytes < 1024) return fmt::format("{}B", bytes);
  double size = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  for (; size >= 1024 && unit + 1 < std::size(kUnits); ++unit) size /= 1024;
  return fmt::format("{:.2f}{}", size, kUnits[unit]);
}

// With "_human" beside it.
void Bytes(const InfoView& v, const std::string& field, uint64_t bytes) {
  v.Line(field, bytes);
  v.Line(field + "_human", Human(bytes));
}

void ScriptMemory(const InfoView& v) {
  const ScriptFigures f = v.figures->Scripts();
  Bytes(v, "used_memory_lua", f.script_machine_bytes);
  v.Line("used_memory_vm_eval", f.script_machine_bytes);
  v.Line("used_memory_scripts_eval", f.script_bytes);
  v.Line("number_of_cached_scripts", f.scripts);
  v.Line("number_of_functions", f.functions);
  v.Line("number_of_libraries", f.libraries);
  v.Line("used_memory_vm_functions", f.function_machine_bytes);
  Bytes(v, "used_memory_vm_total", f.script_machine_bytes + f.function_machine_bytes);
  v.Line("used_memory_functions", f.library_bytes);
  Bytes(v, "used_memory_scripts", f.script_bytes + f.library_bytes);
}

void AccountedMemory(const InfoView& v) {
  const MemoryAccount account = v.figures->memory();
  const ScriptFigures scripts = v.figures->Scripts();
  const uint64_t indexes = v.node->search()->counted_bytes();
  v.Line("mem_counted_for_evict", account.counted() + indexes + scripts.script_bytes + scripts.library_bytes);
  v.Line("mem_not_counted_for_evict", account.transient());
  v.Line("mem_search_indexes", indexes);
  v.Line("mem_replication_backlog", account.backlog);
  v.Line("mem_total_replication_buffers", account.backlog + account.replica_lag);
  v.Line("mem_clients_slaves", account.replica_lag);
  v.Line("mem_aof_buffer", account.aof_buffer);
  v.Line("mem_snapshot_buffer", account.snapshot_buffer);
  v.Line("mem_snapshot_retained", account.snapshot_retained);
  v.Line("mem_lazyfree_pending", account.lazy_free);
  v.Line("mem_transient_limit", MemoryAccount::TransientLimit(v.config->maxmemory));
}

}  // namespace

void WriteMemoryInfo(const InfoView& v) {
  const MemoryUse m(*v.figures);
  const std::optional<AllocatorFigures>& allocator = m.allocator;
  Bytes(v, "used_memory", m.used);
  Bytes(v, "used_memory_rss", m.rss);
  Bytes(v, "used_memory_peak", m.peak);
  v.Line("used_memory_peak_perc", fmt::format("{:.2f}%", m.peak_percent()));
  v.Line("used_memory_overhead", m.overhead());
  v.Line("used_memory_startup", m.startup);
  v.Line("used_memory_dataset", m.data);
  v.Line("used_memory_dataset_perc", fmt::format("{:.2f}%", m.data_percent()));
  if (allocator) {
    v.Line("allocator_allocated", allocator->allocated);
    v.Line("allocator_active", allocator->active);
    v.Line("allocator_resident", allocator->resident);
    v.Line("allocator_muzzy", allocator->muzzy);
  }
  Bytes(v, "total_system_memory", SystemMemory());
  ScriptMemory(v);
  Bytes(v, "maxmemory", v.config->maxmemory);
  v.Line("maxmemory_policy", v.config->maxmemory_policy);
  if (allocator) {
    v.Decimal("allocator_frag_ratio", RatioOf(allocator->active, allocator->allocated));
    v.Line("allocator_frag_bytes", allocator->active - allocator->allocated);
    v.Decimal("allocator_rss_ratio", RatioOf(allocator->resident, allocator->active));
    v.Line("allocator_rss_bytes", Difference(allocator->resident, allocator->active));
    v.Decimal("rss_overhead_ratio", RatioOf(m.rss, allocator->resident));
    v.Line("rss_overhead_bytes", Difference(m.rss, allocator->resident));
  }
  v.Decimal("mem_fragmentation_ratio", RatioOf(m.rss, m.used));
  v.Line("mem_fragmentation_bytes", Difference(m.rss, m.used));
  AccountedMemory(v);
  v.Line("mem_clients_normal", v.figures->client_bytes());
  v.Line("mem_cluster_links", v.figures->Recent().bus_link_bytes);
  v.Line("mem_allocator", AllocatorName());
  v.Line("mem_overhead_db_hashtable_rehashing", 0);  // tables grow one bucket at a time, without a second copy
  v.Line("active_defrag_running", v.total.defrag_cpu_percent);
  v.Line("lazyfree_pending_objects", v.figures->Sum(&ShardFigures::lazyfree_pending));
  v.Line("lazyfreed_objects", v.figures->Sum(&ShardFigures::lazyfreed));
}

}  // namespace skein::node
