// Whether this node serves as a primary, as one loop sees it. In an unsharded cluster, it closes the loop's connections
// when the role changes, and disconnects clients that need the primary while another node has that role. Clients check
// a node's role and look for the primary only when they reconnect.
#ifndef SKEIN_NODE_SENTINEL_PRIMARY_ROLE_H_
#define SKEIN_NODE_SENTINEL_PRIMARY_ROLE_H_

#include <atomic>
#include <cstdint>

#include "absl/status/status.h"
#include "node/api/node.h"
#include "node/dispatch/blocking.h"
#include "node/net/connections.h"
#include "node/replies/ack_waits.h"
#include "node/runtime/event_loop.h"
#include "node/runtime/timer.h"
#include "node/shards/home_shards.h"

namespace skein::node {

class PrimaryRole {
 public:
  struct Parts {
    Node* node;
    EventLoop* loop;
    HomeShards* home;
    Connections* connections;
    AckWaits* waits;
    Blocking* blocking;
  };
  explicit PrimaryRole(const Parts& parts) : parts_(parts), sweep_(parts.loop, [this] { Sweep(); }) {}

  // The loop's thread: after a change of the topology or role, and at each tick.
  void Update();

  // Any thread. The error says why this node does not serve as a primary.
  absl::Status CheckServing() const;
  // Any thread. Also fails if it serves only reads.
  absl::Status CheckWritable() const;

 private:
  const char* WhyReadOnly() const;
  void Sweep();
  // Closes the connection once its pending replies have been sent.
  void Dismiss(ClientSession& s);

  const Parts parts_;
  // Null: no such reason.
  std::atomic<const char*> why_not_serving_{"the node is starting"}, why_read_only_{nullptr};
  bool replica_ = false;  // as ROLE and INFO report it
  bool owner_ = false, serving_ = false;
  uint64_t first_kept_id_ = 0;  // clients with lower IDs connected before the last change of role
  int64_t grace_until_ms_ = 0;  // until then, their pending commands may still be answered
  Timer sweep_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SENTINEL_PRIMARY_ROLE_H_
