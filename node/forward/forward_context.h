// The parts of a loop that everything in this folder works with.
#ifndef SKEIN_NODE_FORWARD_FORWARD_CONTEXT_H_
#define SKEIN_NODE_FORWARD_FORWARD_CONTEXT_H_

#include <algorithm>
#include <cstdint>

#include "node/api/loop.h"
#include "node/net/connections.h"
#include "node/pubsub/broker.h"
#include "node/replication/host.h"
#include "node/runtime/event_loop.h"
#include "node/scripting/sources.h"
#include "node/stats/command_meter.h"

namespace skein::node {

class Agenda;
class Inquiries;
class Peers;

struct ForwardContext {
  // The interval between two calls of Forwarder::Tick.
  int64_t tick_ms() const { return 1000 / std::max<uint32_t>(1, loop->config().hz); }

  ReplicationHost* node;
  Loop* api;
  EventLoop* loop;
  Connections* connections;
  CommandMeter* meter;
  Broker* broker;
  ScriptSources* scripts;
  const LibrarySources* libraries;
  // The Forwarder sets these.
  Agenda* agenda = nullptr;
  Inquiries* inquiries = nullptr;
  Peers* peers = nullptr;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_FORWARD_CONTEXT_H_
