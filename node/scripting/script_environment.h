#ifndef SKEIN_NODE_SCRIPTING_SCRIPT_ENVIRONMENT_H_
#define SKEIN_NODE_SCRIPTING_SCRIPT_ENVIRONMENT_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "node/net/connections.h"
#include "node/replies/deferred_replies.h"
#include "node/runtime/event_loop.h"
#include "node/runtime/message_outbox.h"
#include "node/shards/executor.h"
#include "node/stats/command_meter.h"

namespace skein::node {

// Serves a loop's other clients while a script blocks its event loop.
class BusyService {
 public:
  // `client` has sent the script. Stops early when `go_on` returns false.
  virtual void ServeOnce(uint64_t client, absl::FunctionRef<bool()> go_on) = 0;
  // Whether a shutdown has been requested, and whether it abandons a script that has written, as SHUTDOWN NOSAVE does.
  virtual bool stopping() const = 0;
  virtual bool abandons_scripts() const = 0;
  // Ends the process in the middle of a script, keeping all that was written before it.
  [[noreturn]] virtual void EndProcess() = 0;

 protected:
  ~BusyService() = default;
};

// The parts of a loop that its scripts use.
struct ScriptEnvironment {
  EventLoop* loop;
  MessageOutbox* outbox;
  ShardLocks* locks;
  HomeShards* home;
  CommandMeter* meter;
  Executor* executor;
  Connections* connections;
  DeferredReplies* deferred;
  BusyService* busy;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_SCRIPT_ENVIRONMENT_H_
