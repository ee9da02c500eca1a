// The CLUSTER subcommands that assign slots. Replies and error texts are those of Redis 7.2.
#ifndef SKEIN_BUS_OWNERSHIP_SLOT_COMMANDS_H_
#define SKEIN_BUS_OWNERSHIP_SLOT_COMMANDS_H_

#include <cstdint>
#include <vector>

#include "bus/api/command.h"
#include "bus/ownership/held_commands.h"
#include "bus/ownership/ownership.h"
#include "bus/ownership/ownership_protocol.h"
#include "bus/state/component.h"

namespace skein::bus {

struct SlotCommandsParts : Component {
  OwnState& own_;
  SlotMap& slots_;
  Epochs& epochs_;
  const Configurations& groups_;
  SlotOwnership& ownership_;
  HeldCommands& held_;
  OwnershipProtocol& protocol_;
};

class SlotCommands : private SlotCommandsParts {
 public:
  explicit SlotCommands(const SlotCommandsParts& parts) : SlotCommandsParts(parts) {}

  // Each request gets one reply, possibly in a later step. `formed`: this node has seen every slot assigned.
  void On(uint64_t request, const AddSlotsCommand& c, bool formed);
  void On(uint64_t request, const DelSlotsCommand& c);
  void On(uint64_t request, const FlushSlotsCommand& c);
  void On(uint64_t request, const BumpEpochCommand& c);
  // `freezing`: this primary has paused writes for a manual failover.
  void On(uint64_t request, const SetSlotCommand& c, bool freezing, bool formed);

 private:
  void SetSlotToNode(uint64_t request, const SetSlotCommand& c, bool formed);
  // Before `slots` are claimed: raises the epoch if their former owner may have been forgotten.
  void OutrankFormerOwner(const SlotSet& slots, bool formed);
  bool ReadRanges(uint64_t request, const std::vector<SlotRange>& ranges, bool del, SlotSet* slots);
  bool SlotBusy(uint16_t slot) const;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_SLOT_COMMANDS_H_
