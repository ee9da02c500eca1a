// Fresh nodes agree on who owns which slots (cluster-primaries, cluster-replicas). formation.cc describes the protocol.
#ifndef SKEIN_BUS_PLACEMENT_FORMATION_H_
#define SKEIN_BUS_PLACEMENT_FORMATION_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "bus/api/engine.h"
#include "bus/ownership/promotion.h"
#include "bus/placement/formation_wait.h"
#include "bus/placement/places.h"
#include "bus/placement/scaling.h"
#include "bus/state/clock.h"
#include "bus/state/epochs.h"
#include "bus/state/hosts.h"
#include "bus/state/ids.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::bus {

// The initial assignment of slots.
struct FormationPlan {
  NodeId cluster;               // its id; empty: there is no plan
  std::vector<NodeId> members;  // all who must agree; first the primaries, in the order of their slots
  size_t primaries = 0;
  uint64_t epoch = 0;  // the primaries take epochs above this one

  bool empty() const { return cluster.empty(); }
  // The slots of primary number `at`. Shares differ by at most one slot.
  SlotRange SlotsOf(size_t at) const {
    return {static_cast<uint16_t>(kSlots * at / primaries), static_cast<uint16_t>(kSlots * (at + 1) / primaries - 1)};
  }
};

class Formation {
 public:
  // The pointers must outlive this object.
  Formation(const NodeTable* table, OwnState* own, const SlotMap* slots, Dirty* dirty, Epochs* epochs,
            const Promotion* promotion, const Scaling* scaling, Places* places, Membership* membership,
            const EngineOptions* options, EngineStats* stats, Random* random, Clock clock, Outbox* out);

  // A decided plan is saved until every slot has an owner. After that, the state records only that the plan is
  // obsolete.
  void Load(const proto::NodeState& state);
  void Save(proto::NodeState* state) const;
  // Call on every tick. Once every slot has an owner it calls Places::Tend(may_move).
  void Tend(bool may_move);
  // Call at the end of every step, because a slot can lose its owner again before the next tick.
  void NoteCompletion();
  void OnMessage(Node* from, const proto::Formation& message);
  // Records that this node serves slots. Clients may write to them, so the node no longer gives them up to join another
  // cluster.
  void MarkServed() { state_.served = true; }
  // Forgets all plans and agreements.
  void Reset();

  // Fills in all but the seeds.
  void Publish(PlacementStatus* status) const;

  // A decided plan is still being sent to the others.
  bool spreading() const { return !decided_->empty(); }
  // Whether this node has seen every slot of its cluster assigned.
  bool Completed() const { return !state_.completed.empty() && state_.completed == own_->cluster().id; }

 private:
  struct State {
    // On the proposer: its plan, and the nodes that have agreed, including itself. An undecided plan expires.
    FormationPlan proposed;
    int64_t proposed_ms = 0;
    absl::flat_hash_set<NodeId> agreed;
    // On other nodes: the accepted plan and its proposer. Other proposers are refused until `agreed_until_ms`.
    FormationPlan agreed_to;
    NodeId agreed_with;
    int64_t agreed_until_ms = 0;
    size_t next_told = 0;  // the position in `decided_` at which SpreadDecision continues
    bool served = false;   // this node has served slots since then: they may have been written to
    NodeId completed;      // the cluster in which this node has seen every slot assigned: its plan is obsolete

    int64_t next_look_ms = 0;
    int64_t missing_since_ms = 0;  // since when a primary of `decided_` is unreachable; 0: none is
    int64_t explain_at_ms = 0;     // when to look next why no cluster forms; 0: not set
    std::string explained;         // the reason that was logged last
  };

  bool MayForm() const;
  // Scales a timeout or interval of the formation protocol up if the cluster is large.
  int64_t Paced(int64_t ms) const;
  std::vector<const Node*> NodesWithData() const;
  std::vector<NodeId> Formable() const;
  std::vector<NodeId> ChooseAmong(const std::vector<NodeId>& here, size_t wanted) const;
  FormationWait Waiting() const;
  void ExplainWaiting();
  void Propose();
  bool MayAgree(const Node& from, const FormationPlan& plan);
  bool WasDecided(const FormationPlan& plan) const;
  void Decide(const FormationPlan& plan);
  void SpreadDecision();
  void Substitute(NodeId missing);
  void Abandon();

  const NodeTable* table_;
  OwnState* own_;
  const SlotMap* slots_;
  Dirty* dirty_;
  Epochs* epochs_;
  const Promotion* promotion_;
  const Scaling* scaling_;
  Places* places_;
  Membership* membership_;
  const EngineOptions* options_;
  EngineStats* stats_;
  Random* random_;
  const Clock clock_;
  Outbox* out_;
  State state_;
  // The plan that all have accepted. It is resent until every slot has an owner.
  Tracked<FormationPlan, Dirty::kSaveLater> decided_{dirty_};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_FORMATION_H_
