// Replication, as the rest of the node asks for it: whom this node follows, what it is when it follows nobody, and how
// far its replicas are.
//
// One flow a storage shard: a connection between that shard's home loops on the replica and on the primary.
// See node/replication/README.md.
#ifndef SKEIN_NODE_REPLICATION_REPLICATION_H_
#define SKEIN_NODE_REPLICATION_REPLICATION_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "node/acl/user.h"
#include "node/api/call.h"
#include "node/replication/wire/flow_types.h"
#include "node/replication/wire/upstream.h"
#include "node/resp/psync_header.h"

namespace skein::node {

// Until kLoading, a replica keeps its old data. From kVerifying on, all snapshots have arrived.
enum class FullSyncPhase : uint8_t { kNone, kReceiving, kVerifying, kLoading };

// The arguments of FAILOVER.
struct FailoverRequest {
  struct Target {
    std::string host;
    int64_t port = 0;
  };
  std::optional<Target> target;  // none: the first replica that catches up
  int64_t timeout_ms = 0;        // 0: none
  bool force = false, abort = false;
};

enum class FailoverState : uint8_t { kNone, kWaitingForSync, kInProgress };

// What a replica of Redis or Valkey reports in place of its own IDs and LSNs.
struct RedisLinkInfo {
  RedisPosition position;
  RedisPosition previous;   // where the replication ID last changed, in a failover
  int64_t read_offset = 0;  // includes commands that have arrived and are not yet applied
  uint64_t sync_bytes = 0;  // the size of the RDB file being received; 0: unknown
};

struct ReplicationInfo {
  // ---- As a replica
  std::optional<Upstream> upstream;  // none: it is a primary
  struct Flow {
    FlowState state = FlowState::kConnect;
    uint64_t received = 0;       // end of this shard's log here
    uint64_t upstream_end = 0;   // of the primary's, as last told; 0: not yet
    int64_t last_io_ms = -1;     // since the primary was last heard; -1: never
    int64_t down_since_ms = -1;  // for how long the link has been down; -1: it is up
    bool whole = false;          // the shard holds what some primary's log said, not a part of a snapshot
    std::string error;           // why it is not connected, for people
  };
  std::vector<Flow> flows;             // by shard
  std::string last_copy;               // if the primary has lost the data: what happens next, for the operator
  int64_t priority = 0;                // replica-priority, unless the state of the copy overrides it
  std::optional<RedisLinkInfo> redis;  // if the primary is Redis or Valkey
  bool stopped = false;                // the primary has sent what cannot be applied; the flow's error says what
  FullSyncPhase full_sync = FullSyncPhase::kNone;
  // ---- As a primary (also of replicas of this replica)
  struct Replica {
    std::string id, ip;
    uint16_t port = 0;
    std::string state;                                // "wait_bgsave", "send_bulk", "online": the least of its flows'
    int64_t lag_ms = -1;                              // since the last acknowledgement of all its flows; -1: none yet
    uint64_t received = 0, durable = 0;               // sums over the shards
    std::vector<uint64_t> received_lsn, durable_lsn;  // by shard
    std::vector<std::string> states;                  // by shard
  };
  std::vector<Replica> replicas;
  // A Redis or Valkey server that follows this node through PSYNC.
  struct SyncReplica {
    std::string ip;
    uint16_t port = 0;
    std::string state;           // as above
    uint64_t offset = 0;         // that it has acknowledged, in its own stream
    uint64_t pending_bytes = 0;  // of that stream, beyond the offset
    int64_t lag_ms = 0;          // since it was last heard
  };
  std::vector<SyncReplica> sync_replicas;
  std::string sync_refusal;  // why one was last refused
  uint64_t sync_full = 0, sync_partial_ok = 0, sync_partial_err = 0;
  uint64_t flows_unproven = 0;                // LOGSYNCs of those who did not prove that they know cluster-secret
  bool catching_up = false;                   // a primary that first asks its replicas for what its log may lack
  uint64_t lost_records = 0, lost_bytes = 0;  // set aside: what this node had and the primary it came back to had not
  std::string primary_id;                     // what the primary calls itself; empty: not known, or it is this node
  FailoverState failover = FailoverState::kNone;
  int64_t last_backup_time = 0;    // Unix seconds
  int64_t last_archived_time = 0;  // likewise, of backup --follow
  bool backlog_active = false;
  uint64_t backlog_bytes = 0;  // of all shards
  int64_t good_replicas = 0;   // that min-replicas-max-lag lets count
};

// A flow's connection, for CLIENT LIST.
struct FlowClient {
  uint64_t id = 0;  // one of the clients' ids
  std::string addr, laddr;
  int fd = -1;
  int64_t created_ms = 0, last_io_ms = 0;  // CLOCK_MONOTONIC
  bool to_replica = true;                  // else to this node's primary
  uint64_t output = 0;                     // bytes that wait for it
  UserPtr account = nullptr;               // as which a replica has authenticated
  Login login = {};
  const CommandSpec* command = nullptr;  // with which it has asked for data
};

class Replication {
 public:
  virtual ~Replication() = default;

  // ---- Any thread; returns at once ----------------------------------------------------------------------------------
  // Follows this primary from now on, its data replacing what this node has and the primary lacks. The same again
  // changes nothing.
  virtual void Follow(const Upstream& upstream) = 0;
  // Stops following and opens a reign of this epoch in every shard; `done` (any thread) once that is durable, where
  // there is a log on disk, and listed: from then on writes are taken. An error: some shard could not; it follows
  // nobody and takes no writes. Asked again with the same epoch it does not begin another reign.
  virtual void Promote(uint64_t epoch, std::function<void(const absl::Status&)> done) = 0;
  // After CLUSTER RESET of a replica: promotes it and deletes its data, as Redis does. `done` runs on any thread.
  virtual void BecomeEmptyPrimary(const std::function<void(const absl::Status&)>& done) = 0;
  // No shard takes a write from now on, until `until_mono_ms` (CLOCK_MONOTONIC) or Unfreeze; writers wait. `done` (any
  // thread) with the ends of the logs by shard, once they can no longer move.
  virtual void Freeze(int64_t until_mono_ms, std::function<void(std::vector<uint64_t> positions)> done) = 0;
  virtual void Unfreeze() = 0;
  // For how long a replica has had nothing from its primary, the oldest of its flows. -1 if its data is incomplete or
  // not known to be its shard's. 0 for a primary.
  virtual int64_t data_age_ms() const = 0;
  // An error, in words for a person, where some shard has been synchronized in part only.
  virtual absl::Status CheckWhole() const = 0;
  // Whether this node follows another, or has not yet opened its reigns since.
  virtual bool following() const = 0;
  // Whether it is a primary that first asks its replicas for what its log may lack; it is following() meanwhile.
  virtual bool catching_up() const = 0;
  virtual ReplicationInfo Info() const = 0;
  // The counter behind ReplicationInfo::flows_unproven, which slot migration shares.
  virtual std::atomic<uint64_t>* unproven_flows() = 0;
  // CLUSTER REPLICATE. If this replica refuses the data of that node, its primary, it now accepts it.
  virtual void DiscardLastCopy(const std::string& primary_id) = 0;

  // ---- A loop's thread ----------------------------------------------------------------------------------------------
  // LOGSYNC: answers, and takes the session's connection away from it.
  virtual void BeginFlow(Call& call) = 0;
  // SYNC and PSYNC do the same; REPLCONF chooses what they send (node/to_redis/README.md).
  virtual void BeginSync(Call& call) = 0;
  virtual void Replconf(Call& call) = 0;
  // The flows of this loop, and an end of the one with this id: CLIENT LIST and KILL. A replica's end comes again.
  virtual std::vector<FlowClient> Flows(Loop& loop) const = 0;
  virtual void CloseFlow(Loop& loop, uint64_t id) = 0;
  // REPLICAOF with cluster-enabled no: writes the reply.
  virtual void ReplicaOf(Call& call) = 0;
  // FAILOVER, likewise.
  virtual void Failover(Call& call, const FailoverRequest& request) = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_REPLICATION_H_
