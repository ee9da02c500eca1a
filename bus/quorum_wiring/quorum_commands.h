// Operator commands and migration steps that change slots under write-commit quorum, and those that it refuses
// (rule 11).
#ifndef SKEIN_BUS_QUORUM_WIRING_QUORUM_COMMANDS_H_
#define SKEIN_BUS_QUORUM_WIRING_QUORUM_COMMANDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/command.h"
#include "bus/quorum_wiring/quorum_census.h"
#include "bus/quorum_wiring/quorum_group.h"
#include "bus/quorum_wiring/voter_departures.h"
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
                 const QuorumCensus* census, QuorumGroup* group, const EngineOptions* options, const QuorumView* view,
                 VoterDepartures* departures, Clock clock, Outbox* out)
      : table_(table),
        own_(own),
        slots_(slots),
        groups_(groups),
        census_(census),
        group_(group),
        options_(options),
        view_(view),
        departures_(departures),
        clock_(clock),
        out_(out) {}

  // Returns false if the command may run now. If only a change in progress prevents that, it waits for some seconds.
  bool RefuseOrPostpone(const OperatorEvent& event);
  // The postponed commands that are to be submitted again. Call in each step.
  std::vector<OperatorEvent> TakeReady();

  // `redis-cli --cluster fix` takes the slots of an unreachable shard with DELSLOTS and ADDSLOTS, one at a time. The
  // first has no effect, and is accepted if this returns true. The second then gives up the whole shard.
  bool NoteDeletion(uint16_t slot);
  // The nodes of that shard, which the caller must forget in this order.
  std::vector<NodeId> TakeLostNodes();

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
  size_t waiting() const { return waiting_.size() + postponed_.size(); }

 private:
  struct SlotRequest {
    uint64_t request;
    SlotSet slots;
    bool add;
    int64_t until_ms;
  };
  struct Obstacle {
    std::string error = "";  // "": there is none, or the command runs after the wait
    int64_t wait_ms = 0;     // for the obstacle to disappear
  };
  struct Postponed {
    OperatorEvent event;
    int64_t since_ms;
    std::vector<SlotRange> slots;  // OwnSlots at that time
  };

  Obstacle FindObstacle(const OperatorCommand& command) const;
  Obstacle FindObstacle(const AddSlotsCommand& c) const;
  Obstacle FindObstacle(const ForgetCommand& c) const;
  // A known node of another group whose configuration has some of these slots, although they have no owner; or null.
  const Node* FindHolder(const std::vector<SlotRange>& slots) const;
  // The owner of `slot` if that is governed and no node of its shard answers, or null.
  const Node* SilentOwnerOf(uint16_t slot) const;
  // That owner, if the command adds the slot of NoteDeletion.
  const Node* OwnerToGiveUp(const AddSlotsCommand& c) const;
  bool HasFailedWhole(const Node& owner) const;
  bool GovernsOwnerOf(uint16_t slot) const;
  // Those that this node claims, or that its group has decided to own.
  SlotSet OwnSlots() const;
  std::string WhyNotLeave(const OperatorCommand& command) const;
  std::string Step(const TransferCommand& c, const Node* peer);
  void AbortUngovernedImports();

  const NodeTable* table_;
  const OwnState* own_;
  const SlotMap* slots_;
  const quorum::Acceptor* groups_;
  const QuorumCensus* census_;
  QuorumGroup* group_;
  const EngineOptions* options_;
  const QuorumView* view_;
  VoterDepartures* departures_;
  const Clock clock_;
  Outbox* out_;
  std::vector<SlotRequest> waiting_;
  std::vector<Postponed> postponed_;
  std::optional<uint16_t> deleted_slot_;  // see NoteDeletion
  int64_t found_until_ms_ = 0, next_verdicts_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_QUORUM_COMMANDS_H_
