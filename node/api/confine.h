// Runs a command so that it cannot touch a key outside the slot that it was routed for, even if its parser and its key
// specifications disagree.
#ifndef SKEIN_NODE_API_CONFINE_H_
#define SKEIN_NODE_API_CONFINE_H_

#include <cstddef>
#include <cstdint>

#include "node/api/call.h"
#include "node/api/command.h"

namespace skein::node {

inline constexpr char kOutsideRoutedSlot[] =
    "CROSSSLOT The command accessed a key outside the slot that it was routed to: give all its keys the same hash tag";

// The slot of the first key; kNoSlot if the arguments name none.
uint16_t RoutedSlot(const Call& call);

// For cluster mode. From the first key outside `slot` on, the command changes nothing, and its reply is an error.
inline void RunConfined(Call& call, uint16_t slot) {
  const CommandSpec& spec = *call.spec;
  const bool keyless = slot == storage::kNoSlot && spec.keys.empty();
  // Transactions and scripts confine each of their commands.
  if (keyless || spec.scope != Scope::kShard || RunsScript(spec)) return spec.run(call);
  storage::SlotGuard& guard = call.shard->context().slot_guard();
  const size_t start = call.reply->buffer()->size();
  guard.Confine(slot);
  spec.run(call);
  if (guard.Release()) [[likely]]
    return;
  if (call.waiting != nullptr) call.waiting->awaited.reset();
  call.reply->buffer()->Truncate(start);
  call.reply->Error(kOutsideRoutedSlot);
}

}  // namespace skein::node

#endif  // SKEIN_NODE_API_CONFINE_H_
