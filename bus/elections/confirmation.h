// Requests the confirmations that renew this node's lease, and grants those of other primaries.
#ifndef SKEIN_BUS_ELECTIONS_CONFIRMATION_H_
#define SKEIN_BUS_ELECTIONS_CONFIRMATION_H_

#include <cstddef>
#include <cstdint>

#include "bus/elections/failover.h"
#include "bus/elections/record_commit.h"
#include "bus/elections/voting_rules.h"
#include "bus/gossip/gossip_host.h"
#include "bus/gossip/pinger.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/promises.h"
#include "bus/ownership/voting_right.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

struct ConfirmerParts : Component {
  const Electorate& electorate_;
  OwnState& own_;
  const DiskState& disk_;
  const ClusterStatus& status_;
  Dirty& dirty_;
  Promises& promises_;
  VotingRight& right_;
  Lease& lease_;
  const VotingRules& rules_;
  RecordCommit& commit_;
  ManualFailover& failover_;
  Pinger& pinger_;
};

class Confirmer final : public Confirmations, private ConfirmerParts {
 public:
  explicit Confirmer(const ConfirmerParts& parts) : ConfirmerParts(parts) {}

  // ---- Confirmations
  void Answer(Node* from, LinkId link, uint64_t seq, proto::Heartbeat* pong) override;
  void AskBack(Node* from, proto::Heartbeat* pong) override;
  void Answered(Node* from, const proto::Heartbeat& pong) override;

  // Which voter is asked first whether it agrees on the configuration.
  void StartSyncAt(size_t position) { sync_cursor_ = position; }
  // Call on every tick.
  void LeaseRound();
  void RenewSoon() { next_lease_ms_ = 0; }
  int64_t next_round_ms() const { return next_lease_ms_; }
  // Counts the answers. Returns whether the end of the write lease has changed.
  bool UpdateLease();
  // Whether this node may pass its voting right to `successor`.
  bool MayYieldTo(const Node& successor) const;

 private:
  // There are too many voters to ask all of them in each round.
  bool AsksOnlySome() const { return !electorate_.Few() || electorate_.Many(); }
  // With many voters: the age at which a confirmation is renewed. It leaves time to ask other voters before the lease
  // expires.
  int64_t FreshOfMany() const { return lease_.renewal_ms() * 3 / 4; }
  void Establish();

  int64_t next_lease_ms_ = 0, next_fast_sync_ms_ = 0;
  size_t sync_cursor_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_CONFIRMATION_H_
