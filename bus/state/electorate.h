// A primary's electorate is the set of nodes that vote on its failure, its successor and its write lease
// (bus/ELECTIONS.md). It is derived from the members' records, except for this node's past electorates.
#ifndef SKEIN_BUS_STATE_ELECTORATE_H_
#define SKEIN_BUS_STATE_ELECTORATE_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "bus/state/dirty.h"
#include "bus/state/ids.h"
#include "bus/state/table.h"

namespace skein::proto {
class NodeState;
}

namespace skein::bus {

// A former electorate of this node, which other nodes may still consider current.
struct PastElectorate {
  // If this node was not a member, it is listed as one that never answers, so the others need a majority without it.
  std::vector<NodeId> others;
  uint64_t until_version;  // a node that has this version of our record knows that the electorate has ended
};

// Whether all its slots come from unfinished transfers.
bool Joining(const Record& r);

// `primary` must own slots. Null stands for a decision that concerns no slot owner, in which all voters take part.
class Electorate {
 public:
  // The pointers must outlive this object. More than `small` voters are many (EngineOptions::small_cluster).
  Electorate(const NodeTable* table, Dirty* dirty, size_t small) : table_(table), small_(small), past_(dirty) {}

  // Recomputes the owners and voters, and sets Node::voter. Call when slots, roles or records have changed.
  void Count();
  // Call before a member is removed. The counts are corrected by the next Count.
  void Remove(const Node& node) {
    std::erase(own_voters_, node.index);
    std::erase(unsettled_, node.index);
  }

  // The primary whose electorate applies to `node`: itself, or the one that it replicates.
  const Node* PrimaryFor(const Node& node) const;
  bool Decides(const Node& voter, const Node* primary) const;
  uint32_t Voters(const Node* primary) const;
  uint32_t Quorum(const Node* primary) const { return Voters(primary) / 2 + 1; }
  // Those of its voters that are neither suspected nor failed, not counting `primary` itself.
  uint32_t ReachableVoters(const Node& primary) const;

  // Totals for the cluster. Every slot owner is a voter.
  uint32_t owners() const { return owners_; }
  uint32_t voters() const { return voters_; }
  // With few voters, each answer is evaluated on arrival. With many, work that can wait is left to the next tick.
  bool Few() const { return voters_ <= 16; }
  bool Many() const { return voters_ > small_; }
  // Node::index of the other voters of this node, or of its primary.
  const std::vector<uint16_t>& own_voters() const { return own_voters_; }
  // Node::index of the other primaries that have got their first slots, or lost their last, by a claim that is not
  // committed yet. Others may count any of them among those who decide about this node, or not.
  const std::vector<uint16_t>& unsettled() const { return unsettled_; }

  // The electorate that this slot owner should have. With one or two owners, replicas or nodes with cluster-witness are
  // added to make three voters, spread over zones and hosts. If there are too few, the owner is its only voter and
  // cannot be replaced. Larger clusters need no witnesses.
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

  // A past electorate must also confirm this node, until too few of its members consider it current to elect a
  // successor.
  const std::vector<PastElectorate>& past() const { return *past_; }
  // This node is becoming a voter, and no majority of the other owners knows that yet.
  bool Joins() const;
  // This node has become its own electorate, but its former voters could still elect a successor.
  bool Dismisses() const;
  // Requires fewer than kMaxPastElectorates.
  void AddPast(PastElectorate past) { past_.Edit().push_back(std::move(past)); }
  // The same, but one with the same members is extended instead. False: there is no room.
  bool RenewPast(PastElectorate past);
  // Drops the past electorates that have ended, and returns whether there were any. `durable_version` is that of this
  // node's record on disk, or 0.
  bool DropPast(uint64_t durable_version);
  // Removes `gone` from the past electorates.
  void LeavePast(const NodeId& gone);
  void ClearPast() {
    if (!past_->empty()) past_.Edit().clear();
  }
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
  Tracked<std::vector<PastElectorate>, Dirty::kSaveLater> past_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_ELECTORATE_H_
