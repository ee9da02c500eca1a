// The slots that this node claims. Only OwnState changes them.
//
// A claimed slot is served once the claim is on disk. A release takes three steps: the slot is marked as closing, a
// topology without it is published, and the claim ends when the data plane has confirmed that topology
// (TopologyAppliedEvent).
#ifndef SKEIN_BUS_STATE_SLOT_CLAIMS_H_
#define SKEIN_BUS_STATE_SLOT_CLAIMS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/command.h"
#include "bus/state/slots.h"

namespace skein::bus {

// An operator request whose reply is deferred.
struct Waiting {
  uint64_t request;
  std::string text;
  std::optional<SetSlotCommand> set_slot = {};  // its reply also waits for the replicas
};

class SlotClaims {
 public:
  // What the next record will claim, including the closing slots.
  const SlotSet& claimed() const { return claimed_; }
  const SlotSet& closing() const { return closing_; }
  // What the record on disk claims.
  const SlotSet& durable() const { return durable_; }
  // Claimed and not closing.
  SlotSet kept() const { return claimed_ & ~closing_; }
  bool Keeps(uint16_t slot) const { return claimed_[slot] && !closing_[slot]; }
  // The slots that may be served.
  SlotSet open() const { return durable_ & kept(); }
  // Whether a release, even an empty one, waits for the data plane.
  bool releasing() const { return !releases_.empty(); }
  // The number of releases and of requests that wait for them.
  size_t waiting() const;

  void Claim(const SlotSet& slots) { claimed_ |= slots; }
  void Replace(const SlotSet& slots) { claimed_ = slots; }
  void SetDurable(const SlotSet& slots) { durable_ = slots; }
  void Release(const SlotSet& slots, std::vector<Waiting> waiting);
  void CancelRelease(const SlotSet& slots);
  void OnPublished(uint64_t topology);
  // Completes the releases that `topology` shows, and appends their requests to `done`. Returns false if there are
  // none.
  bool OnTopologyApplied(uint64_t topology, std::vector<Waiting>* done);
  // Drops all claims at once, and appends the waiting requests to `done`.
  void Clear(std::vector<Waiting>* done);

 private:
  struct PendingRelease {
    SlotSet slots;
    uint64_t topology = 0;  // the first version without the slots; 0: not published yet
    std::vector<Waiting> waiting;
  };

  SlotSet claimed_, closing_, durable_;
  std::deque<PendingRelease> releases_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_SLOT_CLAIMS_H_
