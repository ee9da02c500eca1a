#include "bus/gossip/relay.h"

#include <memory>
#include <string>
#include <utility>

#include "proto/bus.pb.h"

namespace skein::bus {

void ServiceRelay::On(uint64_t request, const CatalogCommand& c) {
  if (const Node* const node = table_.FindHex(c.id); node != nullptr && !node->self) {
    auto message = std::make_shared<proto::BusMessage>();
    message->set_catalog(c.message);
    SendTo(*node, std::move(message));
  }
  out_.Add(ReplyEffect{request, {}});  // without waiting for a topology
}

void ServiceRelay::On(uint64_t request, const TimelineCommand& c) {
  auto message = std::make_shared<proto::BusMessage>();
  message->set_timeline(c.message);
  for (const std::string& id : c.ids) {
    if (const Node* const node = table_.FindHex(id); node != nullptr && !node->self) SendTo(*node, message);
  }
  out_.Add(ReplyEffect{request, {}});
}

}  // namespace skein::bus
