// How this node, as an owner of slots, changes who decides about it: only while those who do so now confirm it, and
// those who are to do so confirm it already.
#ifndef SKEIN_BUS_ENGINE_OWN_ELECTORATE_H_
#define SKEIN_BUS_ENGINE_OWN_ELECTORATE_H_

#include "bus/engine/clock.h"
#include "bus/engine/electorate.h"
#include "bus/engine/hosts.h"
#include "bus/engine/lease.h"
#include "bus/engine/outbox.h"
#include "bus/engine/own_state.h"
#include "bus/engine/promotion.h"
#include "bus/engine/record_commit.h"
#include "bus/engine/shared_state.h"
#include "bus/engine/table.h"
#include "bus/engine/voting_rules.h"

namespace skein::bus {

class OwnElectorate {
 public:
  // All of them must outlive this.
  OwnElectorate(NodeTable* table, Electorate* electorate, const Lease* lease, OwnState* own, const SlotMap* slots,
                Dirty* dirty, const Promotion* promotion, const VotingRules* rules, RecordCommit* commit,
                Gossip* gossip, Clock clock, Outbox* out);

  // At the end of a step: names or drops witnesses, and ends past electorates.
  void Tend();
  // Electorate::Count, after the slot map was rebuilt.
  void Count();
  // An operator has declared `gone` lost for good.
  void Remove(const NodeId& gone);

  // ---- For slot transfers. False from the first two: there are too many past electorates; try again later.
  // Before a node without slots expects its first ones.
  bool BeginFirstImport(const SlotSet& incoming);
  // Both before this node takes slots.
  bool KeepPresentOwners(const SlotSet& taken);
  void NameWitnessesFor(const SlotSet& incoming);
  // Whether another primary than `target` may be becoming an owner.
  bool AnotherJoins(const Node& target) const;

 private:
  bool Confirmed(const Electorate::Choice& by);

  NodeTable* table_;
  Electorate* electorate_;
  const Lease* lease_;
  OwnState* own_;
  const SlotMap* slots_;
  Dirty* dirty_;
  const Promotion* promotion_;
  const VotingRules* rules_;
  RecordCommit* commit_;
  Gossip* gossip_;
  const Clock clock_;
  Outbox* out_;
  bool lonely_ = false;  // has a replica, but too few for a failover
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_OWN_ELECTORATE_H_
