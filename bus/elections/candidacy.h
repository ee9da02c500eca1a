// A replica whose primary has failed stands for election: it waits for its turn, persists an epoch, asks for votes and
// counts them (bus/ELECTIONS.md). A victory goes to Promotion.
#ifndef SKEIN_BUS_ELECTIONS_CANDIDACY_H_
#define SKEIN_BUS_ELECTIONS_CANDIDACY_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "bus/api/engine.h"
#include "bus/elections/voting_period.h"
#include "bus/elections/voting_rules.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/promises.h"
#include "bus/ownership/promotion.h"
#include "bus/state/clock.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/hosts.h"
#include "bus/state/ids.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class Candidacy {
 public:
  // The pointers must outlive this object.
  Candidacy(const NodeTable* table, const Electorate* electorate, Promises* promises, Lease* lease, OwnState* own,
            const SlotMap* slots, const DataState* data, Dirty* dirty, Epochs* epochs, Promotion* promotion,
            const VotingRules* rules, Gossip* gossip, const EngineOptions* options, EngineStats* stats, Random* random,
            Clock clock, Outbox* out);

  // At the end of a step: begins, continues or ends the candidacy.
  void Tend();
  // Starts an election at once, unless this node has voted for another. It is forced unless `primary` has `agreed`.
  void StandByHand(const Node& primary, bool agreed);
  // For each request to replace a primary that has lost its data: whether to leave that to a sibling with a better
  // replica-priority and no less data. Only for the first seconds, because the sibling may be unable to.
  bool DefersToSibling(const Node& primary);
  // Wins without votes.
  void TakeOver(const Node& primary);
  void Cancel() { election_ = Election(); }

  // For each persist: the epoch in which this node has stood since the last one, or 0. The outcome of the write is
  // reported to AskForVotes or OnEpochNotSaved.
  uint64_t TakeEpochToSave() { return std::exchange(ask_epoch_, 0); }
  void AskForVotes(uint64_t epoch);
  void OnEpochNotSaved(uint64_t epoch);
  void OnVoteReply(Node* from, const proto::VoteReply& reply);
  // The lease duration has grown, so the votes received so far do not count as confirmations.
  void ForgetConfirmations() { election_.confirming.clear(); }

  bool active() const { return election_.phase != Election::kNone; }
  bool awaits_votes() const { return election_.phase == Election::kVoting; }
  // Whether an election may still be won. If so, epoch() and claims() describe it.
  bool open() const { return election_.open(); }
  uint64_t epoch() const { return election_.epoch; }
  const SlotSet& claims() const { return election_.claims; }
  std::string WhyNotStand(const Node& primary) const;  // "": it may stand
  // The same, as Tend last found it for a failed primary.
  const std::string& why_not_stand() const { return *why_not_stand_; }

 private:
  struct Election {
    enum Phase : uint8_t { kNone, kWaiting, kSaving, kVoting };
    Phase phase = kNone;
    NodeId primary;
    int64_t at_ms = 0;     // kWaiting: when to stand; kVoting: until when votes count
    int64_t asked_ms = 0;  // kVoting: since when
    uint64_t epoch = 0;
    uint64_t primary_version = 0;  // of the primary's record that defines the voters
    uint32_t quorum = 0;           // the votes needed when the election started
    uint32_t rank = 0, attempts = 0;
    bool agreed = false, forced = false;
    VotingPeriod period;
    SlotSet claims;
    std::vector<NodeId> granted, refused;
    std::vector<NodeId> confirming;  // of `granted`: their votes bind them for as long as this node's lease lasts
    int64_t primary_lease_ms = 0;    // until then the primary may rely on one of `granted`

    // It may be won.
    bool open() const { return phase == kSaving || phase == kVoting; }
  };

  uint32_t Rank(const Node& primary) const;
  uint64_t SpreadEpoch(const Node& primary);
  void Stand(Node* primary);
  void CountVotes();
  void LostElection(const std::string& why);
  void Win(uint64_t epoch, const SlotSet& claims, const Node& primary, const std::string& why);

  const NodeTable* table_;
  const Electorate* electorate_;
  Promises* promises_;
  Lease* lease_;
  OwnState* own_;
  const SlotMap* slots_;
  const DataState* data_;
  Dirty* dirty_;
  Epochs* epochs_;
  Promotion* promotion_;
  const VotingRules* rules_;
  Gossip* gossip_;
  const EngineOptions* options_;
  EngineStats* stats_;
  Random* random_;
  const Clock clock_;
  Outbox* out_;
  Election election_;
  Tracked<std::string, Dirty::kPublish> why_not_stand_{dirty_};
  uint64_t ask_epoch_ = 0;
  struct {
    int64_t first_ms = 0, last_ms = -1;
  } deferral_;  // the current series of calls of DefersToSibling
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_CANDIDACY_H_
