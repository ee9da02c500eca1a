// The replies that a loop's sessions receive after their command has returned. Loop thread only.
#ifndef SKEIN_NODE_REPLIES_DEFERRED_REPLIES_H_
#define SKEIN_NODE_REPLIES_DEFERRED_REPLIES_H_

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/api/node.h"
#include "node/net/connections.h"
#include "node/replies/commit_queue.h"
#include "node/replies/publisher.h"
#include "node/runtime/event_loop.h"
#include "node/stats/command_meter.h"

namespace skein::node {

class DeferredReplies {
 public:
  DeferredReplies(EventLoop* loop, Connections* connections, CommitQueue* commits, Publisher* publisher,
                  CommandMeter* meter)
      : loop_(loop), connections_(connections), commits_(commits), publisher_(publisher), meter_(meter) {}

  // Defers the reply of the running command; later commands of the session wait for it. Returns a ticket for Complete.
  uint64_t Defer(ClientSession& s);
  // The same, for a reply that any thread may complete.
  DeferredReply DeferAnywhere(ClientSession& s);

  // Writes the reply, unless the session has gone or no longer waits for this ticket. Returns the session, or null.
  ClientSession* Complete(uint64_t client, uint64_t ticket, absl::FunctionRef<void(ReplyWriter&)> write,
                          std::span<const LogPoint> points = {});
  // Any thread: Complete, on this loop.
  void Post(uint64_t client, uint64_t ticket, DeferredReply::Write write, LogPoints points = {});
  // Completes the replies that arrived while their transaction was still running.
  void CompleteEarly();

 private:
  EventLoop* const loop_;
  Connections* const connections_;
  CommitQueue* const commits_;
  Publisher* const publisher_;
  CommandMeter* const meter_;
  std::vector<std::function<void()>> early_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_DEFERRED_REPLIES_H_
