// One client of SYNC or PSYNC, served by a thread of its own: an RDB of all shards, then the changes since.
#ifndef SKEIN_NODE_SYNC_SYNC_CLIENT_H_
#define SKEIN_NODE_SYNC_SYNC_CLIENT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <thread>

#include "absl/status/statusor.h"
#include "node/api/replconf_options.h"
#include "node/replication/flow_sender.h"
#include "node/replication/replication.h"
#include "node/sync/change_feed.h"
#include "storage/save/save_run.h"

namespace skein::node {

class ReplicationHost;

class SyncClient {
 public:
  // `saving` is held while the RDB is written, and outlives this.
  SyncClient(ReplicationHost* node, NewFlow connection, ReplconfOptions wishes, bool psync, std::mutex* saving);
  // Waits for the thread, which may need the loops until it has finished().
  ~SyncClient() { thread_.join(); }
  SyncClient(const SyncClient&) = delete;
  SyncClient& operator=(const SyncClient&) = delete;

  // ---- Any thread
  void End(std::string_view why);
  bool finished() const { return finished_.load(); }
  FlowClient Describe() const;

 private:
  void Run();
  absl::Status Serve();
  // The RDB, in a file that has no name.
  absl::StatusOr<std::unique_ptr<storage::File>> Save();
  absl::Status SaveInto(std::unique_ptr<storage::File> file, const storage::SaveOptions& options);
  absl::Status SendFile(storage::File& file);
  absl::Status SendChanges();
  absl::Status Send(std::string_view bytes);
  // Drops what the client has sent, such as REPLCONF ACK. An error: it has gone.
  absl::Status SkipInput() const;

  ReplicationHost* const node_;
  NewFlow connection_;
  const FlowClient described_;
  const ReplconfOptions wishes_;
  const bool psync_;
  std::mutex* const saving_;
  const std::shared_ptr<ChangeFeed> feed_ = std::make_shared<ChangeFeed>();
  const std::shared_ptr<storage::SaveQueue> queue_ = std::make_shared<storage::SaveQueue>();
  std::atomic<uint64_t> offset_{0};  // the sum of the LSNs of the snapshots
  std::atomic<int64_t> sent_ms_;
  std::atomic<bool> finished_{false};
  std::thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SYNC_SYNC_CLIENT_H_
