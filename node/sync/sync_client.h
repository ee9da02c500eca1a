// One client of SYNC or PSYNC, served by a thread of its own: an RDB of all shards, then the changes since.
#ifndef SKEIN_NODE_SYNC_SYNC_CLIENT_H_
#define SKEIN_NODE_SYNC_SYNC_CLIENT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "node/api/replconf_options.h"
#include "node/replication/replication.h"
#include "node/replication/send/flow_sender.h"
#include "node/sync/change_feed.h"
#include "node/sync/commit_wait.h"
#include "node/sync/dialect.h"
#include "node/sync/replica_notes.h"
#include "node/sync/sync_rdb.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::node {

class ReplicationHost;

struct SyncRequest {
  ReplconfOptions options;
  Dialect dialect;
  bool psync = false;
  std::string ip;

  // Of a replica.
  std::string name() const { return ip + ":" + std::to_string(options.port.value_or(0)); }
};

class SyncClient {
 public:
  // `saving` is held while the RDB is written. It and `notes` outlive this. `thread` has been reserved.
  SyncClient(ReplicationHost* node, NewFlow connection, SyncRequest request, storage::Mutex* saving,
             ReplicaNotes* notes, storage::Thread thread);
  // Waits for the thread, which may need the loops until it has finished().
  ~SyncClient() { thread_.Join(); }
  SyncClient(const SyncClient&) = delete;
  SyncClient& operator=(const SyncClient&) = delete;

  // ---- Any thread
  void End(std::string_view why);
  bool finished() const { return finished_.load(); }
  FlowClient Describe() const;
  // Returns nullopt for a client that is not a replica, such as redis-cli.
  std::optional<ReplicationInfo::SyncReplica> DescribeReplica() const;

 private:
  enum class Stage : uint8_t { kWritingRdb, kSendingRdb, kLoadingRdb, kOnline };

  void Run();
  absl::Status Serve();
  absl::Status WriteRdb();
  absl::Status WriteCommittedRdb();
  absl::Status SendRdb();
  absl::Status SendChanges();
  // Between changes: reads acknowledgements and sends a PING if one is due. An error ends the client.
  absl::Status KeepAlive();
  // Passes the traffic so far to the statistics of a loop.
  void CountTraffic();
  absl::Status Send(std::string_view bytes);
  // Reads the client's input. Fails if it has disconnected, or if a replica has timed out.
  absl::Status ReadInput();
  void TakeAcknowledgements();

  ReplicationHost* const node_;
  NewFlow connection_;
  const FlowClient described_;
  const SyncRequest request_;
  storage::Mutex* const saving_;
  ReplicaNotes* const notes_;
  const std::shared_ptr<ChangeFeed> feed_;
  SyncRdb rdb_;
  const CommitWait commit_{node_};
  uint64_t uncounted_input_ = 0;
  int64_t counted_ms_ = 0;
  std::string input_;  // an incomplete acknowledgement
  std::atomic<Stage> stage_{Stage::kWritingRdb};
  std::atomic<uint64_t> acknowledged_{0};  // bytes of the feed
  std::atomic<int64_t> sent_ms_, heard_ms_;
  std::atomic<bool> finished_{false};
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SYNC_SYNC_CLIENT_H_
