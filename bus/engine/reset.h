// CLUSTER RESET, which returns the components to the state of a new node.
#ifndef SKEIN_BUS_ENGINE_RESET_H_
#define SKEIN_BUS_ENGINE_RESET_H_

#include <cstdint>

#include "bus/elections/elections.h"
#include "bus/engine/persist.h"
#include "bus/gossip/links.h"
#include "bus/gossip/pinger.h"
#include "bus/ownership/held_commands.h"
#include "bus/quorum_wiring/quorum_mode.h"
#include "bus/state/component.h"

namespace skein::bus {

struct NodeResetParts : Component {
  const EngineOptions& options_;
  Random& random_;
  OwnState& own_;
  SlotMap& slots_;
  ClusterStatus& status_;
  Epochs& epochs_;
  FailureDetector& failures_;
  Promises& promises_;
  const Promotion& promotion_;
  Pinger& pinger_;
  PeerLinks& links_;
  RecordExchange& records_;
  ClusterIdentity& identity_;
  SlotOwnership& ownership_;
  HeldCommands& held_;
  Elections& elections_;
  QuorumMode& quorum_;
  Persistence& persistence_;
};

class NodeReset : private NodeResetParts {
 public:
  explicit NodeReset(const NodeResetParts& parts) : NodeResetParts(parts) {}

  // Returns false if the command was refused, or is held until the slots are released.
  bool On(uint64_t request, const ResetCommand& c);
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_RESET_H_
