// What the clients of SYNC, PSYNC and CHANGEFEED have in common. Each is served by a thread of its own, which
// ../to_redis/sync_clients.h starts and joins.
#ifndef SKEIN_NODE_CHANGE_FEED_EXPORT_CLIENT_H_
#define SKEIN_NODE_CHANGE_FEED_EXPORT_CLIENT_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/replication/loop_replication.h"

namespace skein::node {

class ExportClient {
 public:
  ExportClient(ReplicationHost* node, NewFlow connection);
  virtual ~ExportClient() = default;

  // The body of the thread. Until finished(), it may wait for the loops, so they must be running.
  void Run();

  // ---- Any thread
  virtual void End(std::string_view why) = 0;
  bool finished() const { return finished_.load(); }
  FlowClient Describe() const;
  // Returns nullopt for a client that is not a replica, such as redis-cli.
  virtual std::optional<ReplicationInfo::SyncReplica> DescribeReplica() const { return std::nullopt; }

 protected:
  virtual void ServeAndLogEnd() = 0;
  // The memory that is kept only for this client. Any thread.
  virtual uint64_t unsent_bytes() const = 0;

  // Runs `step` for each storage shard on its home loop, on all loops at once, and calls `keep_waiting` while a loop is
  // slow. Returns the first error of either function. It always waits for all steps to finish, because the data set may
  // be closed afterwards.
  absl::Status OnShards(MessageKind kind, absl::FunctionRef<absl::Status(LoopReplication&, ShardHost&)> step,
                        absl::FunctionRef<absl::Status()> keep_waiting);

  ReplicationHost* const node_;
  NewFlow connection_;
  const FlowClient described_;
  std::atomic<int64_t> sent_ms_;

 private:
  std::atomic<bool> finished_{false};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CHANGE_FEED_EXPORT_CLIENT_H_
