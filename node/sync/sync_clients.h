// Admits, lists and disconnects a node's clients of SYNC, PSYNC and CHANGEFEED.
#ifndef SKEIN_NODE_SYNC_SYNC_CLIENTS_H_
#define SKEIN_NODE_SYNC_SYNC_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "node/api/call.h"
#include "node/feed/feed_clients.h"
#include "node/replication/host.h"
#include "node/replication/replication.h"
#include "node/sync/replica_notes.h"
#include "storage/base/mutex.h"

namespace skein::node {

class SyncClient;

class SyncClients final : public SyncService {
 public:
  explicit SyncClients(ReplicationHost* node);
  ~SyncClients();
  SyncClients(const SyncClients&) = delete;
  SyncClients& operator=(const SyncClients&) = delete;

  bool Begin(Call& call) override;
  void List(std::vector<FlowClient>* clients) const override;
  void Describe(ReplicationInfo* info) const override;
  void Kill(uint64_t client_id) override;
  void EndAll(std::string_view why) override;

 private:
  // The error reply, or null.
  const char* Refusal(const Call& call) const;

  ReplicationHost* const node_;
  storage::Mutex saving_;  // guards no data: one client at a time writes its RDB
  ReplicaNotes notes_;
  FeedClients feeds_{node_};
  mutable storage::Mutex mutex_;
  std::vector<std::unique_ptr<SyncClient>> clients_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SYNC_SYNC_CLIENTS_H_
