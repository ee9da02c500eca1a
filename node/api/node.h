// The process: its loops, shards, bus and configuration, and what commands may ask of them.
#ifndef SKEIN_NODE_API_NODE_H_
#define SKEIN_NODE_API_NODE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "bus/api/topology.h"
#include "bus/runtime/bus.h"
#include "node/api/call.h"
#include "node/config/config.h"
#include "node/util/time_histogram.h"
#include "storage/data_set.h"

namespace skein::node {

class AccessControl;   // node/acl/access_control.h
class CatalogService;  // node/catalog/catalog_service.h
class SearchService;   // node/search/search_service.h
class Trackers;        // node/pubsub/trackers.h
class Replication;     // node/replication/replication.h
class SlotMigrations;  // node/migration/slot_migrations.h
struct Reports;        // node/api/reports.h

// A reply that is owed. Move-only: the duty moves with it. Complete from any thread, once; `write` runs on the
// session's loop, unless the session has gone. Destroyed without Complete, it answers "ERR the command was abandoned".
class DeferredReply {
 public:
  using Write = std::function<void(ReplyWriter&)>;

  // `deliver` passes the reply to the session's loop.
  explicit DeferredReply(std::function<void(Write)> deliver) : deliver_(std::move(deliver)) {}
  DeferredReply(DeferredReply&& other) noexcept : deliver_(std::exchange(other.deliver_, nullptr)) {}
  DeferredReply& operator=(DeferredReply&&) = delete;
  ~DeferredReply() {
    if (deliver_) Complete([](ReplyWriter& reply) { reply.Error("ERR the command was abandoned"); });
  }

  void Complete(Write write) { std::exchange(deliver_, nullptr)(std::move(write)); }

 private:
  std::function<void(Write)> deliver_;
};

// Counters of one loop, kept by it alone and gathered for INFO.
struct LoopStats {
  uint64_t commands = 0, connections = 0, rejected = 0, net_in = 0, net_out = 0, keyspace_hits = 0, keyspace_misses = 0,
           errors = 0, query_buffer_limit_closes = 0, output_limit_closes = 0, handed_over = 0, timeouts = 0,
           tls_handshakes = 0, tls_handshake_failures = 0, tls_handshake_timeouts = 0, io_uring_calls = 0;
  uint64_t reads = 0, writes = 0;      // of client sockets
  uint64_t repl_in = 0, repl_out = 0;  // the part of net_in and net_out that is replication
  uint64_t turns = 0, busy_cycles = 0;
  uint64_t nested_cycles = 0;                                 // of commands inside transactions and scripts
  uint64_t expire_nanos = 0, expire_slices_cut = 0;           // active expiration, and how often it ran out of time
  uint64_t over_maxmemory_ms = 0, over_maxmemory_now_ms = 0;  // loop 0: in total, and since it was last below
  uint64_t transient_write_holds = 0;
  // Active defragmentation: allocations and keys, moved or not; how often writes had to wait; how long passes have
  // run, in total and without a break; and its present share of the loop.
  uint64_t defrag_hits = 0, defrag_misses = 0, defrag_key_hits = 0, defrag_key_misses = 0, defrag_write_holds = 0;
  uint64_t defrag_ms = 0, defrag_now_ms = 0, defrag_cpu_percent = 0;
  uint64_t payloads_checked = 0;                   // by RESTORE
  uint64_t largest_input = 0, largest_output = 0;  // buffers of one client, since LoopSampler took them
  // Gauges. `session_bytes` excludes `output_bytes`, and lags by up to a second.
  uint64_t clients = 0, blocked = 0, subscribers = 0, output_bytes = 0, session_bytes = 0;
  // Replies that had to wait for what write-commit asks for when their turn had ended, and how long since the command.
  TimeHistogram commit_waits;
  uint64_t commit_failures = 0;  // replies that became an error: nobody can say any more whether the write is safe
  uint64_t writes_refused = 0;   // before they ran: the log cannot be written, or memory is short
  uint64_t evicted_clients = 0;  // by maxmemory-clients
  uint64_t wait_timeouts = 0;    // of WAIT and WAITAOF
  // Shard locks: how often this loop took one, for how long (a sample, scaled up), how often it had to spin, and how
  // often it gave up and did other work first.
  uint64_t lock_holds = 0, lock_hold_nanos = 0, lock_spins = 0, lock_waits = 0;
  uint64_t lock_time_nanos = 0;                                  // with at least one of them; likewise a sample
  uint64_t slot_spins = 0, slot_waits = 0;                       // the same for slot locks
  uint64_t slot_lock_commands = 0, exclusive_lock_commands = 0;  // A transaction or script counts as one.
  uint64_t parallel_applied_records = 0;
  uint64_t script_restarts = 0;
  uint64_t subscribers_overrun = 0;  // disconnected, because a message for them was dropped
  uint64_t clients_moved = 0;        // to other loops
  // Commands of proxy-port: those that were forwarded, parts that were sent again, and parts that got no reply.
  uint64_t proxy_commands = 0, proxy_retries = 0, proxy_failures = 0;
  uint64_t client_failures = 0;  // see node/stats/client_errors.h

  // CONFIG RESETSTAT: clears everything but the gauges.
  void ResetCounters() {
    const LoopStats before = std::exchange(*this, LoopStats());
    clients = before.clients;
    blocked = before.blocked;
    subscribers = before.subscribers;
    output_bytes = before.output_bytes;
    session_bytes = before.session_bytes;
  }
  void CountReplicationInput(uint64_t bytes) {
    net_in += bytes;
    repl_in += bytes;
  }
  void CountReplicationOutput(uint64_t bytes) {
    net_out += bytes;
    repl_out += bytes;
  }
};

struct ShutdownRequest {
  ShutdownOptions options;
  // One of both is called once, on any thread, if the request was admitted: the data has been saved as asked and the
  // clients are about to be closed; or it could not be, and the node goes on. Both or neither may be null.
  std::function<void()> accepted, refused;
};

// DEBUG RELOAD and DEBUG LOADAOF.
struct ReloadRequest {
  bool from_aof = false;  // else from the RDB file, to which the rest applies
  bool save = true;       // write it first
  bool flush = true;      // else its keys are added to the data
  bool merge = false;     // and may replace existing ones
};

// While data comes, from this node's files at its start, or from its primary by a full synchronization.
struct LoadingFigures {
  bool loading = false;
  bool async_loading = false;  // a snapshot is loaded while the old data is served
  int64_t since_ms = 0;        // Unix
  uint64_t total_bytes = 0, loaded_bytes = 0;
  uint64_t used_memory = 0;  // of the server that wrote the file, as that says; 0: it does not
  bool at_start = false;     // the data comes from this node's files
};

// What keeps writes from reaching the disk.
struct DiskStatus {
  std::string log_error, save_error;  // the MISCONF errors that writes get; empty: none
  int64_t log_wait_ms = 0;            // the age of the oldest running write or sync of a log
};

struct HealthFigures {
  bool clients_failing = false, slow_commits = false;  // see node/stats/client_health.h
  uint64_t disk_free_bytes = 0, disk_total_bytes = 0;  // of the data directory; 0 if unknown
};

// Any thread.
class ShutdownControl {
 public:
  // Begins a clean shutdown. Fails with FailedPrecondition if the AOF cannot be written, or because of SAFE.
  virtual absl::Status Request(ShutdownRequest request) = 0;
  // SHUTDOWN ABORT. False unless a shutdown is waiting for replicas.
  virtual bool Abort() = 0;
  // The time (CLOCK_MONOTONIC) from which shutdown-timeout counts, or 0 unless a shutdown is waiting for replicas.
  virtual int64_t waiting_since_ms() const = 0;

 protected:
  ~ShutdownControl() = default;
};

// Identifies one run of a node.
struct ProcessInfo {
  int64_t start_time_ms = 0;  // Unix
  std::string run_id;         // 40 hex digits
};

// Changes the configuration. Any thread.
class ConfigControl {
 public:
  using Pairs = std::vector<std::pair<std::string, std::string>>;
  using Done = std::function<void(const absl::Status&)>;

  // Sets all of the directives or none. An error's message is the complete reply, as in Redis.
  virtual absl::Status Set(const Pairs& pairs) = 0;
  // Returns the error that Set would return now, and changes no setting.
  virtual absl::Status Check(const Pairs& pairs) = 0;
  // Like Set, for a change that includes a step elsewhere that can fail and cannot be undone. If everything else has
  // been prepared, this calls `step` before it returns. The step must report its outcome exactly once, on any thread.
  // The directives are set if and only if it succeeds. `done` runs on any thread.
  virtual void SetAfter(const Pairs& pairs, const std::function<void(Done)>& step, const Done& done) = 0;
  // Like Set, for directives that include a change of appendonly. `done` runs on any thread, once the AOF has begun to
  // be written or has been closed.
  virtual void SetAndSwitchAof(const Pairs& pairs, const Done& done) = 0;
  // Records `replicaof` for CONFIG GET and CONFIG REWRITE, without changing the role. Empty: none.
  virtual void SetReplicaOf(std::vector<std::string> arguments) = 0;
  // Records the numbers of storage shards and databases that a replica has taken from its primary.
  virtual void SetInheritedLayout(DataShape layout) = 0;

 protected:
  ~ConfigControl() = default;
};

class BalanceStatus {
 public:
  // The reply to CLUSTER DRAIN STATUS. Loop 0.
  virtual std::string DrainStatus() const = 0;
  // The fields of CLUSTER INFO about slot migration. Any loop.
  virtual std::string MigrationInfo() const = 0;

 protected:
  ~BalanceStatus() = default;
};

// The node is short of file descriptors if it needs more than its limit. INFO, the doctor and the log all use these.
struct DescriptorFigures {
  uint64_t limit = 0;
  uint64_t needed = 0;  // for its files, its links and maxclients clients
};

class Node {
 public:
  virtual ~Node() = default;

  // ---- Any thread ---------------------------------------------------------------------------------------------------
  virtual uint32_t loop_count() const = 0;
  virtual uint32_t shard_count() const = 0;
  virtual bus::Bus* bus() const = 0;                              // null with cluster-enabled no
  virtual Replication* replication() const { return nullptr; }    // null in tests of commands alone
  virtual SlotMigrations* migrations() const { return nullptr; }  // likewise
  virtual AccessControl* acl() const { return nullptr; }          // likewise
  virtual CatalogService* catalog() const { return nullptr; }     // likewise
  virtual Trackers* trackers() const { return nullptr; }          // likewise
  virtual Reports* reports() { return nullptr; }                  // likewise
  virtual SearchService* search() const { return nullptr; }       // likewise
  virtual storage::DataSet& data() const = 0;
  virtual LoadingFigures loading() const { return {}; }
  virtual DiskStatus disk_status() const { return {}; }
  virtual HealthFigures health() const { return {}; }
  virtual const ProcessInfo& process() const = 0;
  virtual uint64_t connected_clients() const = 0;  // the exact count of admission tokens
  virtual DescriptorFigures descriptors() const { return {}; }
  // Whether one command can safely allocate this much. For commands that need a multiple of their input.
  virtual bool HasWorkingMemory(size_t /*bytes*/) { return true; }
  virtual ShutdownControl& shutdown() = 0;
  virtual ConfigControl& settings() = 0;
  virtual const BalanceStatus& balance() const = 0;
  // Replaces the data with what the node's files hold. `done` on any thread; after an error the data is unchanged.
  virtual void Reload(const ReloadRequest& /*request*/, const std::function<void(const absl::Status&)>& done) {
    done(absl::UnimplementedError("this node has no files"));
  }
  virtual ConfigPtr config() const = 0;           // newest; loops use their own snapshot
  virtual bus::TopologyPtr topology() const = 0;  // newest; loops use their own snapshot
  virtual void ResetStats() = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_NODE_H_
