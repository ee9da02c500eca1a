// A standalone node's connection to a Redis or Valkey primary (node/from_redis/README.md). The flow's receiver dials,
// and attaches the connection once the server turns out not to know LOGSYNC. The position in the primary's stream
// outlives the connection and the receiver. Loop 0, unless stated otherwise.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_REDIS_LINK_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_REDIS_LINK_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "node/replication/replication.h"
#include "node/replication/wire/flow_channel.h"
#include "node/replication/wire/flow_dial.h"

namespace skein::node {

class RedisLink {
 public:
  // `failed` and `stopped` are called after the connection has been closed.
  struct Callbacks {
    std::function<void(FlowState)> state;
    // Another attempt may succeed.
    std::function<void(FlowDial::Reason, const std::string& why)> failed;
    // The primary has sent what this node cannot apply.
    std::function<void(const std::string& why)> stopped;
  };

  // The connection is authenticated, and no reply is outstanding.
  virtual void Attach(std::unique_ptr<FlowChannel> channel, const Upstream& primary, Callbacks callbacks) = 0;
  // Closes the connection without a callback, and cancels a full synchronization.
  virtual void Detach() = 0;
  // The data is about to change by other means, so the next synchronization must be a full one.
  virtual void Forget() = 0;
  // For a promotion: applies the commands that have arrived, then detaches and forgets.
  virtual void Leave() = 0;

  virtual void Tick() = 0;
  // The storage shard's lock may be free again, or its log have room.
  virtual void OnProgress() = 0;

  virtual std::optional<FlowClient> Client() const = 0;
  // Any thread. Nothing unless a connection has been attached since the last Forget.
  virtual std::optional<RedisLinkInfo> Info() const = 0;

 protected:
  ~RedisLink() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_REDIS_LINK_H_
