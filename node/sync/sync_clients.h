// The clients of SYNC and PSYNC of a node: who is let in, and how they end.
#ifndef SKEIN_NODE_SYNC_SYNC_CLIENTS_H_
#define SKEIN_NODE_SYNC_SYNC_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "node/api/call.h"
#include "node/replication/replication.h"

namespace skein::node {

class NodeImpl;
class SyncClient;

class SyncClients {
 public:
  explicit SyncClients(NodeImpl* node);
  ~SyncClients();
  SyncClients(const SyncClients&) = delete;
  SyncClients& operator=(const SyncClients&) = delete;

  // On the session's loop: takes its connection, or writes why not and returns false.
  bool Begin(Call& call);
  // For CLIENT LIST and CLIENT KILL. Any thread.
  void List(std::vector<FlowClient>* clients) const;
  void Kill(uint64_t client_id);
  // None uses the data set when this returns. While the loops run, and not on one of them.
  void EndAll(std::string_view why);

 private:
  // The error reply, or null.
  const char* Refusal(const Call& call) const;

  NodeImpl* const node_;
  std::mutex saving_;
  mutable std::mutex mutex_;
  std::vector<std::unique_ptr<SyncClient>> clients_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SYNC_SYNC_CLIENTS_H_
