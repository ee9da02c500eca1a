// Asks a node what it has of one shard, again and again until it answers. On the shard's home loop.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_FLOW_INQUIRY_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_FLOW_INQUIRY_H_

#include <cstdint>
#include <memory>
#include <string>

#include "node/replication/role/role_messages.h"
#include "node/replication/wire/flow_dial.h"

namespace skein::node {

class FlowInquiry {
 public:
  // Reports `answer` after each failed attempt, and once more, completed, when the node has answered.
  FlowInquiry(LoopReplication* loop, Upstream peer, role::Answered answer);
  FlowInquiry(const FlowInquiry&) = delete;
  FlowInquiry& operator=(const FlowInquiry&) = delete;

  void Begin();
  // Ten times a second.
  void Tick();

 private:
  LogsyncRequest Request() const;
  void OnFailed(const std::string& why);
  void OnAnswered(FlowDial::Answered answered);

  LoopReplication* const loop_;
  const Upstream peer_;
  role::Answered answer_;
  std::unique_ptr<FlowDial> dial_;
  int64_t begun_ms_ = 0, next_ms_ = 0;
  std::string error_;  // why not yet
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_FLOW_INQUIRY_H_
