// Serves a loop's other clients between the steps of a long script. The loop's thread.
#ifndef SKEIN_NODE_SERVER_BUSY_LOOP_H_
#define SKEIN_NODE_SERVER_BUSY_LOOP_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "node/dispatch/dispatcher.h"
#include "node/net/listener.h"
#include "node/replication/loop_replication.h"
#include "node/replies/deferred_replies.h"
#include "node/scripting/script_environment.h"

namespace skein::node {

class Forwarder;
class ShutdownCoordinator;

class BusyLoop final : public BusyService {
 public:
  struct Parts {
    const ShutdownCoordinator* shutdown;
    EventLoop* loop;
    ShardLocks* locks;
    Connections* connections;
    Publisher* publisher;
    LoopReplication* replication;
    CommitQueue* commits;
    AckWaits* waits;
    Blocking* blocking;
    Dispatcher* dispatcher;
    Forwarder* forwarder;
    std::optional<Listener>* listener;
  };
  explicit BusyLoop(const Parts& parts) : parts_(parts) {}

  void ServeOnce(uint64_t client, absl::FunctionRef<bool()> go_on) override;
  bool stopping() const override;
  bool abandons_scripts() const override;
  [[noreturn]] void EndProcess() override;
  // Whether ServeOnce has run since the last call.
  bool TakeServed() { return std::exchange(served_, false); }

 private:
  void SendReplies();

  const Parts parts_;
  bool served_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_BUSY_LOOP_H_
