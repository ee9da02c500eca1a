// Operator commands that cannot run yet. One that raises the epoch waits until no slot is closing: the record still
// lists such a slot, and a higher epoch would take it back from its new owner.
#ifndef SKEIN_BUS_OWNERSHIP_HELD_COMMANDS_H_
#define SKEIN_BUS_OWNERSHIP_HELD_COMMANDS_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "bus/api/engine.h"
#include "bus/state/component.h"
#include "bus/state/epochs.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"

namespace skein::bus {

struct HeldCommandsParts : Component {
  const OwnState& own_;
  const SlotMap& slots_;
  Epochs& epochs_;
};

class HeldCommands : private HeldCommandsParts {
 public:
  explicit HeldCommands(const HeldCommandsParts& parts) : HeldCommandsParts(parts) {}

  // Both return whether the command has to wait, and then keep it.
  bool HoldForClosing(uint64_t request, OperatorCommand command);
  bool HoldForEpoch(uint64_t request, const SetSlotCommand& command);
  // The commands to run again, after slots were released or the epoch has risen.
  std::vector<OperatorEvent> TakeReady();
  // Fails those that have timed out. Call on every tick.
  void Expire();
  size_t size() const { return held_.size(); }

 private:
  struct HeldCommand {
    OperatorEvent event;
    int64_t until_ms;
  };

  std::vector<HeldCommand> held_;  // they count toward kMaxPending
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_HELD_COMMANDS_H_
