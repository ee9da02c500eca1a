#include "node/commands/server/server_figures.h"

#include <sys/resource.h>

#include <algorithm>
#include <memory>

#include "node/api/loop.h"
#include "node/commands/server/memory_peak.h"
#include "storage/shard/shard.h"

namespace skein::node {
namespace {

LoopFigures OfLoop(Loop& loop) {
  TrackPeakMemory(loop.now_mono_ms());
  LoopFigures f;
  f.stats = loop.stats();
  f.scripts = loop.scripts().Figures();
  f.shards = loop.shard_figures();
  loop.ForEachCommandStats([&f](const CommandStats& stats) { f.commands.push_back(stats); });
  f.errors = loop.error_stats();
  f.published_dropped = loop.published_dropped();
  f.migrate_cached_sockets = loop.migrate_cached_sockets();
  f.watched = loop.watched();
  f.recent = loop.recent();
  f.busy_nanos = loop.NanosOf(f.stats.busy_cycles);
  for (const CommandStats& command : f.commands) f.command_nanos += static_cast<double>(command.nanos);
  f.command_nanos = std::max(0.0, f.command_nanos - loop.NanosOf(f.stats.nested_cycles));
  rusage usage;
  if (getrusage(RUSAGE_THREAD, &usage) == 0) {
    f.cpu_user_micros = Micros(usage.ru_utime);
    f.cpu_system_micros = Micros(usage.ru_stime);
  }
  return f;
}

template <typename Get>
uint64_t SumOfShards(const Figures& figures, Get get) {
  uint64_t sum = 0;
  for (const LoopFigures& loop : figures.loops) {
    for (const ShardFigures& shard : loop.shards) sum += get(shard);
  }
  return sum;
}

}  // namespace

LoopStats Figures::Total() const {
  LoopStats sum;
  for (const LoopFigures& loop : loops) {
    const LoopStats& s = loop.stats;
    sum.commands += s.commands;
    sum.connections += s.connections;
    sum.rejected += s.rejected;
    sum.net_in += s.net_in;
    sum.net_out += s.net_out;
    sum.keyspace_hits += s.keyspace_hits;
    sum.keyspace_misses += s.keyspace_misses;
    sum.errors += s.errors;
    sum.query_buffer_limit_closes += s.query_buffer_limit_closes;
    sum.evicted_clients += s.evicted_clients;
    sum.output_limit_closes += s.output_limit_closes;
    sum.handed_over += s.handed_over;
    sum.timeouts += s.timeouts;
    sum.tls_handshakes += s.tls_handshakes;
    sum.tls_handshake_failures += s.tls_handshake_failures;
    sum.tls_handshake_timeouts += s.tls_handshake_timeouts;
    sum.io_uring_calls += s.io_uring_calls;
    sum.clients += s.clients;
    sum.blocked += s.blocked;
    sum.output_bytes += s.output_bytes;
    sum.session_bytes += s.session_bytes;
    sum.subscribers += s.subscribers;
    sum.reads += s.reads;
    sum.writes += s.writes;
    sum.repl_in += s.repl_in;
    sum.repl_out += s.repl_out;
    sum.turns += s.turns;
    sum.expire_nanos += s.expire_nanos;
    sum.expire_slices_cut += s.expire_slices_cut;
    sum.over_maxmemory_ms += s.over_maxmemory_ms;
    sum.over_maxmemory_now_ms += s.over_maxmemory_now_ms;
    sum.transient_write_holds += s.transient_write_holds;
    sum.defrag_hits += s.defrag_hits;
    sum.defrag_misses += s.defrag_misses;
    sum.defrag_key_hits += s.defrag_key_hits;
    sum.defrag_key_misses += s.defrag_key_misses;
    sum.defrag_write_holds += s.defrag_write_holds;
    sum.defrag_ms = std::max(sum.defrag_ms, s.defrag_ms);
    sum.defrag_now_ms = std::max(sum.defrag_now_ms, s.defrag_now_ms);
    sum.defrag_cpu_percent = std::max(sum.defrag_cpu_percent, s.defrag_cpu_percent);
    sum.payloads_checked += s.payloads_checked;
    sum.commit_waits.Join(s.commit_waits);
    sum.client_failures += s.client_failures;
    sum.commit_failures += s.commit_failures;
    sum.writes_refused += s.writes_refused;
    sum.wait_timeouts += s.wait_timeouts;
    sum.slot_lock_commands += s.slot_lock_commands;
    sum.exclusive_lock_commands += s.exclusive_lock_commands;
    sum.slot_spins += s.slot_spins;
    sum.slot_waits += s.slot_waits;
    sum.parallel_applied_records += s.parallel_applied_records;
    sum.lock_holds += s.lock_holds;
    sum.lock_hold_nanos += s.lock_hold_nanos;
    sum.lock_time_nanos += s.lock_time_nanos;
    sum.lock_spins += s.lock_spins;
    sum.lock_waits += s.lock_waits;
    sum.script_restarts += s.script_restarts;
    sum.subscribers_overrun += s.subscribers_overrun;
    sum.clients_moved += s.clients_moved;
    sum.proxy_commands += s.proxy_commands;
    sum.proxy_retries += s.proxy_retries;
    sum.proxy_failures += s.proxy_failures;
  }
  return sum;
}

RecentFigures Figures::Recent() const {
  RecentFigures sum;
  for (const LoopFigures& loop : loops) {
    const RecentFigures& r = loop.recent;
    sum.commands += r.commands;
    sum.net_in += r.net_in;
    sum.net_out += r.net_out;
    sum.repl_in += r.repl_in;
    sum.repl_out += r.repl_out;
    sum.turns += r.turns;
    sum.busy_nanos += r.busy_nanos;
    sum.bus_links += r.bus_links;
    sum.bus_link_bytes += r.bus_link_bytes;
    sum.largest_input = std::max(sum.largest_input, r.largest_input);
    sum.largest_output = std::max(sum.largest_output, r.largest_output);
  }
  return sum;
}

uint64_t Figures::Sum(uint64_t ShardFigures::*field) const {
  return SumOfShards(*this, [field](const ShardFigures& s) { return s.*field; });
}

std::vector<ShardFigures> Figures::Shards() const {
  std::vector<ShardFigures> all;
  for (const LoopFigures& loop : loops) all.insert(all.end(), loop.shards.begin(), loop.shards.end());
  std::sort(all.begin(), all.end(), [](const ShardFigures& a, const ShardFigures& b) { return a.index < b.index; });
  return all;
}

std::vector<DatabaseFigures> Figures::Databases() const {
  std::vector<DatabaseFigures> sum;
  for (const LoopFigures& loop : loops) {
    for (const ShardFigures& shard : loop.shards) {
      sum.resize(std::max(sum.size(), shard.databases.size()));
      for (size_t db = 0; db < shard.databases.size(); ++db) {
        sum[db].keys += shard.databases[db].keys;
        sum[db].expires += shard.databases[db].expires;
        sum[db].partly_expires += shard.databases[db].partly_expires;
        sum[db].ttl_weight += shard.databases[db].ttl_weight;
        sum[db].stale += shard.databases[db].stale;
        sum[db].table_bytes += shard.databases[db].table_bytes;
        sum[db].expiry_index_bytes += shard.databases[db].expiry_index_bytes;
      }
    }
  }
  return sum;
}

ScriptFigures Figures::Scripts() const {
  ScriptFigures sum = loops.front().scripts;
  for (size_t i = 1; i < loops.size(); ++i) {
    sum.script_machine_bytes += loops[i].scripts.script_machine_bytes;
    sum.function_machine_bytes += loops[i].scripts.function_machine_bytes;
  }
  return sum;
}

uint64_t Figures::used_bytes() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.used_bytes; });
}
MemoryAccount Figures::memory() const {
  MemoryAccount sum;
  for (const ShardFigures& shard : Shards()) sum += shard.memory;
  return sum;
}
uint64_t Figures::evicted_keys() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.evicted_keys; });
}

uint64_t Figures::expired_keys() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.expired_keys; });
}
uint64_t Figures::expired_fields() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.expired_fields; });
}
uint64_t Figures::actively_expired_fields() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.actively_expired_fields; });
}
uint64_t Figures::keys() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.keys; });
}
uint64_t Figures::changes() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.changes; });
}
uint64_t Figures::snapshot_kept_bytes() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.snapshot_kept_bytes; });
}
uint64_t Figures::offset() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.end; });
}
uint64_t Figures::client_bytes() const {
  uint64_t sum = 0;
  for (const LoopFigures& loop : loops) sum += loop.stats.output_bytes + loop.stats.session_bytes;
  return sum;
}

WatchFigures Figures::watched() const {
  WatchFigures sum;
  for (const LoopFigures& loop : loops) {
    sum.clients += loop.watched.clients;
    sum.timeouts += loop.watched.timeouts;
    sum.paused += loop.watched.paused;
  }
  return sum;
}

uint64_t Figures::published_dropped() const {
  uint64_t sum = 0;
  for (const LoopFigures& loop : loops) sum += loop.published_dropped;
  return sum;
}
uint64_t Figures::watched_keys() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.watched_keys; });
}

uint64_t Figures::awaited_keys() const {
  return SumOfShards(*this, [](const ShardFigures& s) { return s.awaited_keys; });
}

void GatherFigures(Call& call, std::function<void(ReplyWriter&, const Figures&)> whole) {
  // Each loop writes the element of its own; the gathering orders that before `whole`.
  auto figures = std::make_shared<Figures>();
  figures->loops.resize(call.node->loop_count());
  for (size_t kind = 0; kind < kSubscriptionKinds; ++kind) {
    std::vector<uint64_t> hashes;  // loops may have the same names
    call.loop->ForEachRegistry([&](const Registry& registry) {
      registry.ForEach(static_cast<SubscriptionKind>(kind),
                       [&](const Channel& channel) { hashes.push_back(std::hash<std::string>()(channel.name)); });
    });
    std::sort(hashes.begin(), hashes.end());
    figures->subscribed_names[kind] = static_cast<size_t>(std::unique(hashes.begin(), hashes.end()) - hashes.begin());
  }
  call.loop->GatherLoops(
      call,
      [figures](Loop& loop) {
        figures->loops[loop.index()] = OfLoop(loop);
        return std::string();
      },
      [figures, whole = std::move(whole)](ReplyWriter& reply, const std::vector<std::string>&) {
        whole(reply, *figures);
      });
}

}  // namespace skein::node
