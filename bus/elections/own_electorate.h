// Changes the voters of this slot owner, which is allowed only while both the old and the new voters confirm it.
#ifndef SKEIN_BUS_ELECTIONS_OWN_ELECTORATE_H_
#define SKEIN_BUS_ELECTIONS_OWN_ELECTORATE_H_

#include "bus/elections/record_commit.h"
#include "bus/elections/voting_rules.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/promotion.h"
#include "bus/state/clock.h"
#include "bus/state/electorate.h"
#include "bus/state/hosts.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class OwnElectorate {
 public:
  // The pointers must outlive this object.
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
  std::vector<NodeId> NextStep(std::vector<NodeId> voters, const std::vector<NodeId>& wanted) const;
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

#endif  // SKEIN_BUS_ELECTIONS_OWN_ELECTORATE_H_
