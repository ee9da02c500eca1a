// Delays the reply to CLUSTER SETSLOT until a successor of this primary would inherit the change.
//
// Every reachable replica must have received the record. If a replica is unreachable, a majority of the voters must
// have it too, because they do not elect a candidate that presents an older one. Unreachable voters are not awaited, so
// that an operator can repair a cluster that has lost its majority.
#ifndef SKEIN_BUS_OWNERSHIP_SET_SLOT_REPLIES_H_
#define SKEIN_BUS_OWNERSHIP_SET_SLOT_REPLIES_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "bus/api/command.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/hosts.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"

namespace skein::bus {

struct SetSlotRepliesParts : Component {
  const Electorate& electorate_;
  const OwnState& own_;
  Gossip& gossip_;
};

class SetSlotReplies : private SetSlotRepliesParts {
 public:
  explicit SetSlotReplies(const SetSlotRepliesParts& parts) : SetSlotRepliesParts(parts) {}

  // The result of `command` is in the durable record.
  void Add(uint64_t request, const SetSlotCommand& command);
  // At the end of every step.
  void Poll();
  size_t size() const { return pending_.size(); }

 private:
  struct Pending {
    uint64_t request;
    SetSlotCommand command;
    uint64_t version;  // of this node's record
    int64_t since_ms;
    int64_t ask_again_ms = 0;
    std::vector<NodeId> asked = {};  // in this round
  };

  // The nodes that have yet to confirm this version.
  std::vector<Node*> Awaited(uint64_t version) const;
  void Ask(const std::vector<Node*>& nodes, Pending* pending);
  // Returns whether it has been answered.
  bool Advance(Pending* pending);

  std::vector<Pending> pending_;  // they count toward kMaxPending
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_SET_SLOT_REPLIES_H_
