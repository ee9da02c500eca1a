// One round of sending a client's waiting parts again. It decides which of them may go without overtaking an earlier
// one (rules 4 and 6 of README.md). The caller presents the parts in the client's order. Pure.
#ifndef SKEIN_NODE_FORWARD_RESEND_ROUND_H_
#define SKEIN_NODE_FORWARD_RESEND_ROUND_H_

#include <bitset>
#include <cstdint>

#include "storage/base/slot.h"
#include "storage/base/types.h"

namespace skein::node {

class ResendRound {
 public:
  // Calls `send` if the part may go now, and returns whether it was sent. The argument of `send` says whether the part
  // follows its redirection; otherwise it goes to the slot's owner. `send` returns false if that node cannot be
  // reached.
  template <typename Send>
  bool Offer(uint16_t slot, bool publishes, bool redirected, Send send) {
    const bool has_slot = slot != storage::kNoSlot;
    const bool waits = has_slot && (held_[slot] || (publishes && holds_messages_));
    // A part that follows another part of the same slot must use the same channel.
    if (has_slot && begun_[slot]) redirected = false;
    const bool sent = !waits && send(redirected);
    holds_messages_ |= publishes && !sent;
    if (has_slot) (!sent || redirected ? held_ : begun_).set(slot);
    return sent;
  }

 private:
  std::bitset<storage::kSlots> begun_;
  // The slots in which an earlier part is not on the channel that the next part would use.
  std::bitset<storage::kSlots> held_;
  bool holds_messages_ = false;  // an earlier part that publishes is still waiting
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_RESEND_ROUND_H_
