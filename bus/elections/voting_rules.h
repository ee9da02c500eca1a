// Whom this node may vote for or confirm at present (bus/ELECTIONS.md). The rules have no state of their own.
#ifndef SKEIN_BUS_ELECTIONS_VOTING_RULES_H_
#define SKEIN_BUS_ELECTIONS_VOTING_RULES_H_

#include <cstdint>
#include <vector>

#include "bus/ownership/lease.h"
#include "bus/ownership/promises.h"
#include "bus/ownership/promotion.h"
#include "bus/state/configurations.h"
#include "bus/state/electorate.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class Candidacy;
class Readmission;

class VotingRules {
 public:
  // The pointers must outlive this object.
  VotingRules(const NodeTable* table, const Electorate* electorate, const Promises* promises, const Lease* lease,
              const OwnState* own, const SlotMap* slots, const Promotion* promotion, const Candidacy* candidacy,
              const Configurations* groups, const Readmission* readmission);

  Node* SuccessorOf(const Node& primary) const;  // a primary of its group that was elected later, or null
  bool Superseded(const Node& primary) const;    // whether a successor has inherited the imports of `primary`
  bool Replaceable(const Node& primary) const;   // whether an election can replace `primary`
  // Whether this node was restored, and may have forgotten a vote about `primary`.
  bool Abstains(const Node& primary) const;
  // Returns false if this node abstains, or if another node may have replaced it as a voter for `about`.
  bool MayVoteAbout(const Node& about) const;
  // Whether votes against `primary` must wait, because it has not failed or an earlier promise may still be binding.
  bool TooEarly(const Node& primary, const Node& candidate) const;
  // Whether another node in the shard of `node`, except `but`, may write to `slots`: this node itself, or one that it
  // has voted for or confirmed.
  bool BoundToAnother(const Node& node, const std::vector<SlotRange>& slots, const Node* but = nullptr) const;
  bool Withheld(const Node& primary) const;  // whether this node refuses to confirm it
  Lease::Terms LeaseTerms() const;

 private:
  const NodeTable* table_;
  const Electorate* electorate_;
  const Promises* promises_;
  const Lease* lease_;
  const OwnState* own_;
  const SlotMap* slots_;
  const Promotion* promotion_;
  const Candidacy* candidacy_;
  const Configurations* groups_;
  const Readmission* readmission_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_VOTING_RULES_H_
