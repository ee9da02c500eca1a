// Grants and refuses votes (bus/ELECTIONS.md). A granted vote is sent only when it is on disk.
#ifndef SKEIN_BUS_ELECTIONS_VOTER_H_
#define SKEIN_BUS_ELECTIONS_VOTER_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "bus/api/engine.h"
#include "bus/elections/candidacy.h"
#include "bus/elections/failover.h"
#include "bus/elections/record_commit.h"
#include "bus/elections/voting_rules.h"
#include "bus/ownership/ownership.h"
#include "bus/ownership/promises.h"
#include "bus/state/clock.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/hosts.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class Voter {
 public:
  // The pointers must outlive this object.
  Voter(const NodeTable* table, const Electorate* electorate, Promises* promises, const OwnState* own,
        const SlotMap* slots, const DataState* data, const DiskState* disk, Dirty* dirty, Epochs* epochs,
        const VotingRules* rules, const Candidacy* candidacy, const ManualFailover* failover,
        const RecordCommit* commit, SlotOwnership* ownership, Gossip* gossip, EngineStats* stats, Clock clock,
        Outbox* out);

  // A request that is too early waits, and Tend judges it again at the end of every step.
  void OnVoteRequest(Node* from, const proto::VoteRequest& request);
  void Tend();
  size_t waiting() const { return asked_.size(); }
  void ForgetRequests() { asked_.clear(); }

  // For each persist: the votes (candidate, epoch) granted since the last one. Each goes to SendVote if the write
  // succeeds, else to RefuseVote.
  std::vector<std::pair<NodeId, uint64_t>> TakeUnsent() { return std::exchange(unsent_votes_, {}); }
  void SendVote(const NodeId& candidate, uint64_t epoch);
  void RefuseVote(const NodeId& candidate, uint64_t epoch, proto::VoteRefusal why);

 private:
  struct AskedVote {
    NodeId candidate, primary;
    uint64_t primary_version, epoch, offset;
    std::vector<SlotRange> claims;
    bool agreed, forced;
    uint32_t valid_ms;
    int64_t until_ms;
  };

  proto::VoteRefusal Judge(const AskedVote& asked, bool* wait);
  void GrantVote(const AskedVote& asked);

  const NodeTable* table_;
  const Electorate* electorate_;
  Promises* promises_;
  const OwnState* own_;
  const SlotMap* slots_;
  const DataState* data_;
  const DiskState* disk_;
  Dirty* dirty_;
  Epochs* epochs_;
  const VotingRules* rules_;
  const Candidacy* candidacy_;
  const ManualFailover* failover_;
  const RecordCommit* commit_;
  SlotOwnership* ownership_;
  Gossip* gossip_;
  EngineStats* stats_;
  const Clock clock_;
  Outbox* out_;
  std::vector<AskedVote> asked_;
  std::vector<std::pair<NodeId, uint64_t>> unsent_votes_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_VOTER_H_
