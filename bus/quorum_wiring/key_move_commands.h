// CLUSTER SETSLOT in a governed group, and the other commands that `redis-cli --cluster fix` sends for an open slot
// (node/migration/KEY_BY_KEY.md).
//
// A command keeps no progress of its own. Each step compares it with the saved configuration, and then either answers
// it or asks the leader for the next change.
#ifndef SKEIN_BUS_QUORUM_WIRING_KEY_MOVE_COMMANDS_H_
#define SKEIN_BUS_QUORUM_WIRING_KEY_MOVE_COMMANDS_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "bus/api/command.h"
#include "bus/quorum_wiring/quorum_commands.h"
#include "bus/quorum_wiring/quorum_group.h"

namespace skein::bus {

// The name of a node whose release cannot read a configuration with a key-by-key migration, or "".
std::string NodeWithoutKeyMoves(const NodeTable& table);

class KeyMoveCommands {
 public:
  // The pointers must outlive this object.
  struct Parts {
    const NodeTable* table;
    const OwnState* own;
    const SlotMap* slots;
    const quorum::Acceptor* groups;
    QuorumGroup* group;
    QuorumCommands* commands;
    Random* random;
    Clock clock;
    Outbox* out;
  };
  explicit KeyMoveCommands(const Parts& parts) : parts_(parts) {}

  // Returns false if the command is not this object's. Else the request gets one reply, possibly later.
  bool On(uint64_t request, const OperatorCommand& command);
  // Call in each step, just before the leader proposes.
  void Tend();

  size_t waiting() const { return waiting_.size(); }

 private:
  struct Request {
    uint64_t request;
    SetSlotCommand command;
    int64_t since_ms;
  };
  struct Outcome {
    bool final;
    std::string text;  // the reply; unless `final`, the error that is sent if the time runs out
  };

  bool IsGoverned(const Node* node) const;
  const quorum::Transfer* FindOpen(uint16_t slot) const;
  bool Concerns(const SetSlotCommand& c) const;
  bool OnDeleteSlots(uint64_t request, const std::vector<SlotRange>& slots);
  bool OnAddSlots(uint64_t request, const std::vector<SlotRange>& slots);

  Outcome Attempt(const Request& request);
  Outcome Import(const quorum::Configuration& saved, const Request& request, const Node& source);
  Outcome Migrate(const quorum::Configuration& saved, uint16_t slot, const Node& target);
  Outcome Open(const quorum::Configuration& saved, quorum::Transfer::Stage stage, uint16_t slot, const Node& peer);
  Outcome CloseImport(const quorum::Transfer& import, const SetSlotCommand& c);
  Outcome Recall(const quorum::Configuration& saved, const quorum::Transfer& move, const SetSlotCommand& c);
  Outcome Take(const quorum::Configuration& saved, uint16_t slot);
  Outcome Give(const quorum::Configuration& saved, const SetSlotCommand& c, const Node& target);
  Outcome Want(quorum::Transfer transfer, quorum::Transfer::Stage stage);
  bool HasReplicaOutOfSync(const quorum::Configuration& saved) const;

  const Parts parts_;
  std::vector<Request> waiting_;          // they count toward kMaxPending
  std::vector<quorum::Transfer> wanted_;  // in this step
  // The migrations whose source has been sent DELSLOTS. It keeps the slot, but replies as if it had deleted it.
  std::set<NodeId> disowned_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_KEY_MOVE_COMMANDS_H_
