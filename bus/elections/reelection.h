// A primary whose voters have given up on a failed candidate is elected again, in a higher epoch. That candidate may
// have won, and would otherwise replace the primary with old data when it returns (bus/ELECTIONS.md).
#ifndef SKEIN_BUS_ELECTIONS_REELECTION_H_
#define SKEIN_BUS_ELECTIONS_REELECTION_H_

#include <cstdint>
#include <set>
#include <utility>

#include "bus/elections/failover.h"
#include "bus/elections/voting_period.h"
#include "bus/elections/voting_rules.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/promises.h"
#include "bus/ownership/voting_right.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/own_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

struct ReelectionParts : Component {
  const Electorate& electorate_;
  OwnState& own_;
  Epochs& epochs_;
  Promises& promises_;
  const VotingRight& right_;
  const Lease& lease_;
  const VotingRules& rules_;
  const ManualFailover& failover_;
};

class Reelection : private ReelectionParts {
 public:
  explicit Reelection(const ReelectionParts& parts) : ReelectionParts(parts) {}

  void OnTick();
  // As in Candidacy, votes are requested only when the epoch is on disk.
  uint64_t TakeEpochToSave() { return std::exchange(epoch_to_save_, 0); }
  void AskForVotes(uint64_t epoch);
  void Cancel() { voting_until_ms_ = 0; }
  // Returns false if the reply belongs to another election.
  bool OnVoteReply(const Node& from, const proto::VoteReply& reply);
  // The epoch of an election that this node may still win, or whose victory is not on disk yet; otherwise 0.
  uint64_t open_epoch() const;

 private:
  // Whether this node is an unchallenged primary with a lease, and its record has all its claims.
  bool MayStand() const;
  bool IsFailedSibling(const Node& node) const;
  // Whether a voter has voted for a successor that may have won.
  bool HasVoteForRival() const;
  void Stand();

  uint64_t epoch_ = 0, epoch_to_save_ = 0;
  uint64_t record_version_ = 0;  // of the record that the voters have been shown
  int64_t voting_until_ms_ = 0, next_check_ms_ = 0, next_attempt_ms_ = 0;
  uint32_t attempts_ = 0;  // since the last victory
  VotingPeriod period_;
  std::set<NodeId> granted_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_REELECTION_H_
