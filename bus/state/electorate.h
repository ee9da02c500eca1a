// Who decides about whom: whether a primary has failed, who succeeds it, and until when it may write
// (bus/ELECTIONS.md). All of it follows from the records of the members, but for the past electorates of this node.
#ifndef SKEIN_BUS_STATE_ELECTORATE_H_
#define SKEIN_BUS_STATE_ELECTORATE_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "bus/state/ids.h"
#include "bus/state/table.h"

namespace skein::proto {
class NodeState;
}

namespace skein::bus {

// An electorate of this node that others may still believe in.
struct PastElectorate {
  // If this node was no member, it stands here as one that never answers: then the rest need a majority of their own.
  std::vector<NodeId> others;
  uint64_t until_version;  // of our record: who knows it does not
};

// It has no slots but those of transfers that are not over.
bool Joining(const Record& r);

// `primary` is always one that owns slots, or null, which stands for any decision that is not about such a one: all
// voters take part in that.
class Electorate {
 public:
  // `table` must outlive this. More than `small` voters are many (EngineOptions::small_cluster).
  Electorate(const NodeTable* table, size_t small) : table_(table), small_(small) {}

  // Looks anew at who owns slots and votes, and marks the voters (Node::voter). To be called when slots, roles or
  // records have changed.
  void Count();
  // A member that goes; what it was counted in is right again after the next Count.
  void Remove(const Node& node) {
    std::erase(own_voters_, node.index);
    std::erase(unsettled_, node.index);
  }

  // By whose electorate is decided what `node` may do: its own, or that of the primary it follows.
  const Node* PrimaryFor(const Node& node) const;
  bool Decides(const Node& voter, const Node* primary) const;
  uint32_t Voters(const Node* primary) const;
  uint32_t Quorum(const Node* primary) const { return Voters(primary) / 2 + 1; }
  // Those of its voters that are neither suspected nor failed, not counting `primary` itself.
  uint32_t ReachableVoters(const Node& primary) const;

  // In the cluster. Owners of slots are voters.
  uint32_t owners() const { return owners_; }
  uint32_t voters() const { return voters_; }
  // Of few voters each answer is looked at when it comes, of many what can wait for a tick does.
  bool Few() const { return voters_ <= 16; }
  bool Many() const { return voters_ > small_; }
  // Node::index of those who decide about this node, or about its primary; but itself.
  const std::vector<uint16_t>& own_voters() const { return own_voters_; }
  // Node::index of the other primaries that have got their first slots, or lost their last, by a claim that is not
  // committed yet. Others may count any of them among those who decide about this node, or not.
  const std::vector<uint16_t>& unsettled() const { return unsettled_; }

  // Whom this node, an owner of slots, should have decide about it. With one or two owners three nodes decide: the
  // owners and as many replicas or nodes with cluster-witness as are missing, spread over zones and hosts. If there
  // are too few the owner decides alone, so that nobody can replace it. Larger clusters need no witnesses.
  struct Choice {
    bool own;                       // itself and `witnesses`; else all owners
    std::vector<NodeId> witnesses;  // sorted
    bool lonely;                    // it has a replica, but too few for a failover
  };
  Choice Choose() const;
  // How many owners there are once this node has taken `slots`.
  uint32_t OwnersAfterTaking(const SlotSet& slots) const;
  // The other owners and, if there is only one, a replica; sorted. None unless that makes two.
  std::vector<NodeId> WitnessesForTransfer() const;

  // Past electorates are obeyed as well, until too few of their members believe in them to act.
  const std::vector<PastElectorate>& past() const { return past_; }
  // This node is becoming a voter, and no majority of the other owners knows that yet.
  bool Joins() const;
  // This node has become its own electorate, but its former voters could still elect a successor.
  bool Dismisses() const;
  // There must be room: fewer than kMaxPastElectorates.
  void AddPast(PastElectorate past) { past_.push_back(std::move(past)); }
  // The same, but one with the same members is extended instead. False: there is no room.
  bool RenewPast(PastElectorate past);
  // Drops those that are over; `durable_version`: of our record on disk, 0: none. Whether there were any.
  bool DropPast(uint64_t durable_version);
  // `gone` votes no more and is not waited for. Whether it was in one of them.
  bool LeavePast(const NodeId& gone);
  void ClearPast() { past_.clear(); }
  void Load(const proto::NodeState& state);
  void Save(proto::NodeState* state) const;

 private:
  Choice ChooseAmong(bool failed_witnesses) const;

  void CountUnsettled();
  bool SuccessorKnows(const Node& primary, uint64_t version) const;

  const NodeTable* table_;
  size_t small_;
  uint32_t owners_ = 0, voters_ = 0;
  std::vector<uint16_t> own_voters_, unsettled_;
  std::vector<PastElectorate> past_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_ELECTORATE_H_
