#include "bus/ownership/held_commands.h"

#include <algorithm>
#include <utility>

namespace skein::bus {

bool HeldCommands::HoldForClosing(uint64_t request, OperatorCommand command) {
  if (own_.slots().closing().none()) return false;
  held_.push_back({{request, std::move(command)}, INT64_MAX});
  return true;
}

// The last step of a key-by-key migration waits until this node's epoch is above that of the slot's owner.
bool HeldCommands::HoldForEpoch(uint64_t request, const SetSlotCommand& command) {
  const Node* const owner = slots_.owner[command.slot] == kNobody ? nullptr : table_.At(slots_.owner[command.slot]);
  if (owner == nullptr || owner->self || owner->record().config_epoch < own_.record().config_epoch() ||
      !epochs_.MayHaveSuccessor()) {
    return false;
  }
  epochs_.Reserve();
  held_.push_back({{request, command}, now() + std::clamp<int64_t>(timeout(), 1000, 5000)});
  return true;
}

void HeldCommands::Expire() {
  std::erase_if(held_, [&](const HeldCommand& held) {
    if (now() < held.until_ms) return false;
    out_.Fail(held.event.request,
              "TRYAGAIN no majority has confirmed that this node is still a primary, so the slot was not assigned: see "
              "CLUSTER DOCTOR, then repeat the command");
    return true;
  });
}

std::vector<OperatorEvent> HeldCommands::TakeReady() {
  std::vector<OperatorEvent> ready;
  if (own_.slots().closing().any()) return ready;
  for (HeldCommand& held : std::exchange(held_, {})) ready.push_back(std::move(held.event));
  return ready;
}

}  // namespace skein::bus
