// Operator commands and migration steps that change slots under write-commit quorum, and those that it refuses
// (rule 11).
#ifndef SKEIN_BUS_QUORUM_WIRING_QUORUM_COMMANDS_H_
#define SKEIN_BUS_QUORUM_WIRING_QUORUM_COMMANDS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "bus/api/command.h"
#include "bus/quorum_wiring/quorum_census.h"
#include "bus/quorum_wiring/quorum_group.h"
#include "bus/state/clock.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class QuorumCommands {
 public:
  // The pointers must outlive this object.
  QuorumCommands(const NodeTable* table, const OwnState* own, const SlotMap* slots, const quorum::Acceptor* groups,
                 const QuorumCensus* census, QuorumGroup* group, Clock clock, Outbox* out)
      : table_(table),
        own_(own),
        slots_(slots),
        groups_(groups),
        census_(census),
        group_(group),
        clock_(clock),
        out_(out) {}

  // The error with which `command` is refused, or "".
  std::string WhyRefused(const OperatorCommand& command) const;
  // The error with which these slots cannot be assigned to this node although they have no owner, or "".
  std::string WhyNotAssign(const std::vector<SlotRange>& slots) const;
  // These return false if the other protocol is responsible. Else the request gets one reply, possibly later.
  bool On(uint64_t request, const TransferCommand& c);
  bool On(uint64_t request, const BumpEpochCommand& c);
  bool AddSlots(uint64_t request, const SlotSet& slots);
  // The caller closes the slots, and passes on the result: the request, unless it is answered here.
  std::vector<Waiting> DeleteSlots(uint64_t request, const SlotSet& slots);
  void Tend();

  // A governed group wants to migrate slots here, so this group needs a configuration too.
  void AwaitFounding();
  bool awaits_founding() const { return clock_.now() < found_until_ms_; }
  size_t waiting() const { return waiting_.size(); }

 private:
  struct SlotRequest {
    uint64_t request;
    SlotSet slots;
    bool add;
    int64_t until_ms;
  };

  bool GovernsOwnerOf(uint16_t slot) const;
  std::string WhyNotForget(const ForgetCommand& c) const;
  std::string WhyNotLeave(const OperatorCommand& command) const;
  std::string Step(const TransferCommand& c, const Node* peer);
  void AbortUngovernedImports();

  const NodeTable* table_;
  const OwnState* own_;
  const SlotMap* slots_;
  const quorum::Acceptor* groups_;
  const QuorumCensus* census_;
  QuorumGroup* group_;
  const Clock clock_;
  Outbox* out_;
  std::vector<SlotRequest> waiting_;
  int64_t found_until_ms_ = 0, next_verdicts_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_QUORUM_COMMANDS_H_
