// When all slot owners vote, a successor needs its predecessor's right to vote, which cannot be granted in advance.
// This class tracks that right in both roles. bus/ELECTIONS.md explains why it is safe.
#ifndef SKEIN_BUS_OWNERSHIP_VOTING_RIGHT_H_
#define SKEIN_BUS_OWNERSHIP_VOTING_RIGHT_H_

#include <cstdint>

#include "bus/state/dirty.h"
#include "bus/state/ids.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

class VotingRight {
 public:
  // `dirty` must outlive this object.
  explicit VotingRight(Dirty* dirty) : took_over_(dirty), joins_(dirty), predecessor_(dirty), heir_(dirty) {}

  void Load(const proto::NodeState& state) {
    if (auto id = NodeId::FromBytes(state.predecessor())) predecessor_ = *id;
    established_ = predecessor_->empty();
    took_over_ = state.took_over();
    joins_ = state.joins_electorate();
    if (auto id = NodeId::FromBytes(state.seat_to())) heir_ = durable_heir_ = *id;
  }
  void Save(proto::NodeState* state) const {
    if (!predecessor_->empty()) state->set_predecessor(predecessor_->Bytes());
    state->set_took_over(*took_over_);
    state->set_joins_electorate(*joins_);
    if (!heir_->empty()) state->set_seat_to(heir_->Bytes());
  }

  // Forgets both roles, for CLUSTER RESET.
  void Reset() {
    Establish();
    promoted_ms_ = 0;
    heir_ = durable_heir_ = NodeId();
  }

  // ---- As a successor.
  // This node has won against `predecessor`.
  void Won(const NodeId& predecessor) {
    predecessor_ = predecessor;
    heir_ = NodeId();
    took_over_ = false;
    joins_ = false;
  }
  // It won by FAILOVER TAKEOVER, which is the operator's statement that an unreachable predecessor is gone.
  void TookOver() { took_over_ = true; }
  bool took_over() const { return *took_over_; }
  // It adds itself to a named electorate of even size. Its vote is a new one, which no predecessor can yield.
  void JoinElectorate() { joins_ = true; }
  bool joins_electorate() const { return *joins_; }
  // This node has become the primary. Until its right is established, its lease needs as many other voters as an
  // election.
  void Promoted(int64_t now_ms) {
    established_ = false;
    promoted_ms_ = now_ms;
  }
  void Establish() {
    established_ = true;
    predecessor_ = NodeId();
    took_over_ = false;
    joins_ = false;
  }
  bool established() const { return established_; }
  // Empty once the right is established. It stays set if this node is replaced before that.
  const NodeId& predecessor() const { return *predecessor_; }
  // Only answers to pings sent since this time can establish the right.
  int64_t promoted_ms() const { return promoted_ms_; }

  // ---- As a predecessor.
  // This node, `self`, was replaced. It can pass the right on only if it was established.
  void Replaced(const NodeId& self) {
    if (predecessor_->empty()) heir_ = self;
  }
  // Whether its right is still to be given to its successor.
  bool ToBeYielded(const NodeId& self) const { return *heir_ == self; }
  // Irrevocable. The successor may be told once this is on disk.
  void YieldTo(const NodeId& successor) { heir_ = successor; }
  const NodeId& heir() const { return *heir_; }
  void HeirDurable(const NodeId& heir) { durable_heir_ = heir; }
  bool YieldedTo(const NodeId& node) const { return durable_heir_ == node; }

 private:
  bool established_ = true;
  Tracked<bool, Dirty::kSaveLater> took_over_, joins_;
  Tracked<NodeId, Dirty::kSaveLater> predecessor_;
  int64_t promoted_ms_ = 0;
  Tracked<NodeId, Dirty::kSaveLater> heir_;  // this node's own ID: not yielded yet; see NodeState.seat_to
  NodeId durable_heir_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_VOTING_RIGHT_H_
