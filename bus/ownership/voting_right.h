// Where all owners of slots decide, each of them has the right to vote about the others. Whoever replaces one of them
// needs that one's right, which nobody can promise it beforehand. This is what a node knows of it, once as a successor
// and once as a predecessor; bus/ELECTIONS.md has the argument.
#ifndef SKEIN_BUS_OWNERSHIP_VOTING_RIGHT_H_
#define SKEIN_BUS_OWNERSHIP_VOTING_RIGHT_H_

#include <cstdint>

#include "bus/state/ids.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

class VotingRight {
 public:
  void Load(const proto::NodeState& state) {
    if (auto id = NodeId::FromBytes(state.predecessor())) predecessor_ = *id;
    established_ = predecessor_.empty();
    took_over_ = state.took_over();
    joins_ = state.joins_electorate();
    if (auto id = NodeId::FromBytes(state.seat_to())) heir_ = durable_heir_ = *id;
  }
  void Save(proto::NodeState* state) const {
    if (!predecessor_.empty()) state->set_predecessor(predecessor_.Bytes());
    state->set_took_over(took_over_);
    state->set_joins_electorate(joins_);
    if (!heir_.empty()) state->set_seat_to(heir_.Bytes());
  }

  // ---- As a successor.
  // This node has won against `predecessor`.
  void Won(const NodeId& predecessor) {
    predecessor_ = predecessor;
    heir_ = NodeId();
    took_over_ = joins_ = false;
  }
  // It won by FAILOVER TAKEOVER, which is the operator's statement that an unreachable predecessor is gone.
  void TookOver() { took_over_ = true; }
  bool took_over() const { return took_over_; }
  // It adds itself to a named electorate of even size. Its vote is a new one, which no predecessor can yield.
  void JoinElectorate() { joins_ = true; }
  bool joins_electorate() const { return joins_; }
  // And is a primary now. Until it is established it needs as many others for its lease as for an election.
  void Promoted(int64_t now_ms) {
    established_ = false;
    promoted_ms_ = now_ms;
  }
  void Establish() {
    established_ = true;
    predecessor_ = NodeId();
    took_over_ = joins_ = false;
  }
  bool established() const { return established_; }
  // While not established, and after, if this node was replaced before that; else nobody.
  const NodeId& predecessor() const { return predecessor_; }
  // Only what was asked for since then can establish it.
  int64_t promoted_ms() const { return promoted_ms_; }

  // ---- As a predecessor.
  // This node, `self`, was replaced. A right that was not yet its own is not its to give.
  void Replaced(const NodeId& self) {
    if (predecessor_.empty()) heir_ = self;
  }
  // Whether its right is still to be given to its successor.
  bool ToBeYielded(const NodeId& self) const { return heir_ == self; }
  // Once and for all. It may be told when it is on disk.
  void YieldTo(const NodeId& successor) { heir_ = successor; }
  const NodeId& heir() const { return heir_; }
  void HeirDurable(const NodeId& heir) { durable_heir_ = heir; }
  bool YieldedTo(const NodeId& node) const { return durable_heir_ == node; }

 private:
  bool established_ = true, took_over_ = false, joins_ = false;
  NodeId predecessor_;
  int64_t promoted_ms_ = 0;
  NodeId heir_, durable_heir_;  // this node itself: it is to be yielded; see NodeState.seat_to
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_VOTING_RIGHT_H_
