// How a replica group decides on its primary and its slots. Elections and QuorumMode implement it, and ModeSwitch
// chooses between them.
#ifndef SKEIN_BUS_OWNERSHIP_OWNERSHIP_PROTOCOL_H_
#define SKEIN_BUS_OWNERSHIP_OWNERSHIP_PROTOCOL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "bus/api/engine.h"
#include "bus/state/own_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class OwnershipProtocol {
 public:
  // The points at the end of a step at which a protocol acts, in order.
  enum class Phase : uint8_t {
    kBeforeOwners,  // before the slot map is rebuilt
    kAfterOwners,   // after each rebuild
    kRole,          // before failovers advance and the state is persisted
  };

  virtual void Tend(Phase phase) = 0;
  // False while it needs every tick.
  virtual bool Calm() const = 0;

  // These return whether the protocol is responsible. A request then gets one reply, possibly in a later step.
  virtual bool OnMessage(Node* from, const proto::BusMessage& message) = 0;
  virtual bool OnOperator(const OperatorEvent& event) = 0;
  virtual bool AddSlots(uint64_t request, const SlotSet& slots) = 0;
  // The caller closes the slots. Returns the requests to answer once they have left the durable record.
  virtual std::vector<Waiting> DeleteSlots(uint64_t request, const SlotSet& slots) = 0;

  // Before `node` leaves the table.
  virtual void OnForgotten(const Node& node) = 0;
  virtual void OnLeaveCluster() = 0;

  // The deadline for writes, if the data plane must be told. `outdated`: the caller knows that it has changed.
  virtual std::optional<int64_t> WritableUntil(bool outdated) = 0;
  // Why cluster_state is not ok, slot coverage aside, or "". Updates ClusterStatus::must_sync.
  virtual std::string WhyNotServing() = 0;

 protected:
  ~OwnershipProtocol() = default;
};

// What QuorumMode needs from Elections before it takes over a shard.
class RecordCommitter {
 public:
  // Whether every elected successor will know this node's record. If not, the voters are asked.
  virtual bool CommitRecord() = 0;

 protected:
  ~RecordCommitter() = default;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_OWNERSHIP_PROTOCOL_H_
