// Sends the messages of the catalog and the timeline, which run outside the engine.
#ifndef SKEIN_BUS_GOSSIP_RELAY_H_
#define SKEIN_BUS_GOSSIP_RELAY_H_

#include <cstdint>

#include "bus/api/command.h"
#include "bus/state/component.h"

namespace skein::bus {

class ServiceRelay : private Component {
 public:
  explicit ServiceRelay(const Component& base) : Component(base) {}

  // Both reply at once, and drop messages to unknown or unreachable nodes.
  void On(uint64_t request, const CatalogCommand& c);
  void On(uint64_t request, const TimelineCommand& c);
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_RELAY_H_
