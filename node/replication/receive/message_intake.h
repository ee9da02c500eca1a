// Publishes the Pub/Sub messages that a standalone replica gets from its primary, and disconnects the subscribers if
// some are missing. Runs on the flow's loop.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_MESSAGE_INTAKE_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_MESSAGE_INTAKE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/replication/receive/flow_context.h"

namespace skein::node {

class MessageIntake {
 public:
  explicit MessageIntake(const FlowContext* context) : context_(*context) {}

  // Takes the payload of a kMessages frame, with the storage shard's lock. Returns false if it is malformed.
  bool Take(std::string_view bytes);
  // The connection has ended.
  void Reset() { std::string().swap(partial_); }

 private:
  bool Run(const std::vector<std::string_view>& command);
  void SkipTo(uint64_t number);

  const FlowContext& context_;
  std::string partial_;  // the beginning of a message whose end has not arrived
  std::string run_id_;   // of the process that has numbered the messages; empty before the first connection
  uint64_t next_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_MESSAGE_INTAKE_H_
