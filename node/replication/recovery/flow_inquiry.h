// Asks a node what it has of one shard, again and again until the answer suffices. On the thread of its loop.
#ifndef SKEIN_NODE_REPLICATION_RECOVERY_FLOW_INQUIRY_H_
#define SKEIN_NODE_REPLICATION_RECOVERY_FLOW_INQUIRY_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "node/replication/wire/flow_dial.h"

namespace skein::node {

class FlowInquiry {
 public:
  // Gets the answer, or null after a failed attempt, and returns whether the inquiry is over. It must not destroy this.
  using Report = std::function<bool(const LogsyncAnswer* answer)>;

  FlowInquiry(LoopReplication* loop, Upstream peer, uint32_t shard, Report report);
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
  const uint32_t shard_;
  const Report report_;
  bool over_ = false;
  std::unique_ptr<FlowDial> dial_;
  int64_t begun_ms_ = 0, next_ms_ = 0;
  std::string error_;  // why not yet
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECOVERY_FLOW_INQUIRY_H_
