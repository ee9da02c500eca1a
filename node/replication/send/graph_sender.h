// Answers LOGSYNC GRAPH (PROTOCOL.md) on the search threads. Any loop may use it.
#ifndef SKEIN_NODE_REPLICATION_SEND_GRAPH_SENDER_H_
#define SKEIN_NODE_REPLICATION_SEND_GRAPH_SENDER_H_

#include <memory>
#include <string>
#include <variant>

#include "node/api/call.h"
#include "node/replication/wire/logsync.h"

namespace skein::node {

class GraphSender {
 public:
  // The caller has checked the replica's rights. `proof` is this node's, or empty without a secret.
  void Answer(Call& call, const GraphRequest& request, const std::string& proof) const;

 private:
  // Each request holds a copy of this pointer while it waits for a thread, even if its client has disconnected. The
  // number of waiting requests is limited.
  const std::shared_ptr<std::monostate> waiting_ = std::make_shared<std::monostate>();
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_GRAPH_SENDER_H_
