// The options and state that the streams of a Relay share. Used only on the bus thread.
#ifndef SKEIN_BUS_PUBSUB_RELAY_PARTS_H_
#define SKEIN_BUS_PUBSUB_RELAY_PARTS_H_

#include <cstddef>
#include <cstdint>

#include "bus/pubsub/ended_streams.h"
#include "bus/pubsub/exchange.h"
#include "bus/pubsub/slot_gains.h"
#include "bus/pubsub/stream_links.h"

namespace skein::bus {

struct RelayOptions {
  size_t peer_limit = 16u << 20;           // publishers wait when more bytes than this are queued for one node
  size_t partial_limit = size_t{2} << 30;  // bytes of long messages that are still arriving, from all nodes
  int64_t max_age_ms = 30'000;             // how long a message may stay queued for a node
  int64_t idle_ms = 600'000;               // a link that is idle for this long is closed
  size_t max_connecting = 64;
  uint64_t lease_rate = 16;  // messages per second from which a publisher takes leases
};

struct RelayCounters {
  uint64_t dropped = 0;  // dropped messages, counted once for each destination that has not failed
  uint64_t refused = 0;  // frames from a node that is not a member, and malformed ones
  // Messages in batches, by PublishedMessage::sharded.
  uint64_t sent[2] = {}, received[2] = {};
};

struct RelayParts {
  StreamLinks* links;
  Exchange* exchange;
  RelayOptions options;
  RelayCounters counters = {};
  size_t partial_bytes = 0;
  SlotGains gains = {};
  EndedStreams ended = {};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_RELAY_PARTS_H_
