// The clients of CHANGEFEED of a node. The methods are those of SyncService.
#ifndef SKEIN_NODE_FEED_FEED_CLIENTS_H_
#define SKEIN_NODE_FEED_FEED_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "node/api/call.h"
#include "node/replication/host.h"
#include "storage/base/mutex.h"

namespace skein::node {

class FeedClient;

class FeedClients {
 public:
  explicit FeedClients(ReplicationHost* node);
  ~FeedClients();
  FeedClients(const FeedClients&) = delete;
  FeedClients& operator=(const FeedClients&) = delete;

  void Begin(Call& call);
  void List(std::vector<FlowClient>* clients) const;
  void Kill(uint64_t client_id);
  void EndAll();

 private:
  ReplicationHost* const node_;
  mutable storage::Mutex mutex_;
  std::vector<std::unique_ptr<FeedClient>> clients_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FEED_FEED_CLIENTS_H_
