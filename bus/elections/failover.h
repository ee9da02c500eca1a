// Manual failover, on both sides. The replica asks its primary to freeze its writes, waits until it has all of them,
// and stands for an election that voters grant though the primary lives. A primary that cannot save its vote
// abstains, and the election is then forced.
#ifndef SKEIN_BUS_ELECTIONS_FAILOVER_H_
#define SKEIN_BUS_ELECTIONS_FAILOVER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "bus/api/engine.h"
#include "bus/elections/candidacy.h"
#include "bus/elections/own_electorate.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/promotion.h"
#include "bus/ownership/voting_right.h"
#include "bus/state/clock.h"
#include "bus/state/electorate.h"
#include "bus/state/ids.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class ManualFailover {
 public:
  // The time that a replica has to catch up and request votes.
  static constexpr int64_t kHandOverMs = 5000;

  // The pointers must outlive this object.
  ManualFailover(const NodeTable* table, const Electorate* electorate, VotingRight* right, const Lease* lease,
                 OwnState* own, const DataState* data, const Promotion* promotion, Candidacy* candidacy,
                 OwnElectorate* own_electorate, EngineStats* stats, Random* random, Clock clock, Outbox* out);

  // Each request gets one reply, possibly in a later step.
  void On(uint64_t request, const FailoverCommand& c);
  void On(uint64_t request, const HandOverCommand& c);
  void On(uint64_t request, const RequestFailoverCommand& c);
  // Asks a replica to take over from this node. False: no failover could succeed now.
  bool Offer(const Node& replica);
  void OnMessage(Node* from, const proto::HandOver& message);
  // The data plane has frozen writes.
  void OnFrozen();
  // At the end of a step.
  void Tend();
  // Tells this node's predecessor that its voting right has arrived, so it may stop.
  void SendSettled(const Node& predecessor) { SendHandOver(predecessor, proto::HAND_OVER_SETTLED, 0); }
  // CLUSTER RESET. A HandOverCommand still gets its reply.
  void Reset();

  // As a replica: it has begun a failover.
  bool requested() const { return by_hand_.until_ms != 0; }
  // On a primary: freezing() once it has asked the data plane to pause writes, and frozen() once they are paused and it
  // can vote.
  bool freezing() const { return freeze_.until_ms != 0; }
  bool frozen() const { return freeze_.frozen && !freeze_.abstains; }
  bool FrozenFor(const NodeId& replica) const { return frozen() && freeze_.replica == replica; }
  // A HandOverCommand waits for its reply.
  bool handing_over() const { return hand_over_.request != 0; }

 private:
  // A manual failover that this replica has started.
  struct ByHand {
    NodeId primary;
    uint64_t token = 0;    // 0: without the primary's agreement
    int64_t until_ms = 0;  // 0: none
    bool frozen = false;   // the primary has paused writes at `target`
    std::vector<uint64_t> target;
    bool primary_lost_data = false;  // so `target` is not waited for
    bool primary_abstains = false;
  };
  // The same, seen by the primary.
  struct Freeze {
    NodeId replica;
    uint64_t token = 0;
    int64_t until_ms = 0;  // 0: none
    bool frozen = false;   // the data plane has paused writes
    bool abstains = false;
  };
  struct HandOver {
    uint64_t request = 0;  // 0: none
    int64_t until_ms = 0;
    NodeId to;
    bool settled = false;  // `to` has received this node's voting right
  };

  std::string WhyRefused(FailoverKind kind, const Node& primary) const;
  void AskToFreeze(Node* primary);
  bool HasMajorityWithout(const Node& primary) const;
  bool SuccessorCanWrite(const Node& primary, bool yields) const;
  void FreezeFor(Node* replica, uint64_t token);
  void FreezeWrites(int64_t until_ms);
  bool MustAbstain() const;
  void SendFrozen(const Node& replica);
  bool FreezeIsOver() const;
  void SendHandOver(const Node& to, proto::HandOverStep step, uint64_t token, FailoverCause cause = {});
  bool AttemptIsOver() const;
  bool HasAllWrites() const;

  const NodeTable* table_;
  const Electorate* electorate_;
  VotingRight* right_;
  const Lease* lease_;
  OwnState* own_;
  const DataState* data_;
  const Promotion* promotion_;
  Candidacy* candidacy_;
  OwnElectorate* own_electorate_;
  EngineStats* stats_;
  Random* random_;
  const Clock clock_;
  Outbox* out_;
  ByHand by_hand_;
  Freeze freeze_;
  HandOver hand_over_;
  uint32_t unanswered_freezes_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_FAILOVER_H_
