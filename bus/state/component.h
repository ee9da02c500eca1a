// What most components of the engine need: the member table, the clock and the outbox.
//
// A component X with many collaborators lists them in a struct XParts, which extends this class and is X's private
// base. Its owner fills it in. X can reach nothing else, and must not use them in its constructor.
#ifndef SKEIN_BUS_STATE_COMPONENT_H_
#define SKEIN_BUS_STATE_COMPONENT_H_

#include <cstdint>
#include <string>
#include <utility>

#include "bus/state/clock.h"
#include "bus/state/outbox.h"
#include "bus/state/table.h"

namespace skein::bus {

class Component {
 public:
  // The pointers must outlive this object.
  Component(NodeTable* table, Clock clock, Outbox* out) : table_(*table), clock_(clock), out_(*out) {}

 protected:
  Node* self() const { return table_.self(); }
  int64_t now() const { return clock_.now(); }
  int64_t timeout() const { return clock_.timeout(); }
  void Note(EventKind kind, std::string text) { out_.Note(kind, std::move(text)); }
  void Send(LinkId link, MessagePtr message) { out_.Send(link, std::move(message)); }
  void SendTo(const Node& node, MessagePtr message) { out_.SendTo(node, std::move(message)); }

  NodeTable& table_;
  const Clock clock_;
  Outbox& out_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_COMPONENT_H_
