// Grants and refuses votes (bus/ELECTIONS.md). A granted vote is sent only when it is on disk.
#ifndef SKEIN_BUS_ENGINE_VOTER_H_
#define SKEIN_BUS_ENGINE_VOTER_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "bus/engine/candidacy.h"
#include "bus/engine/clock.h"
#include "bus/engine/electorate.h"
#include "bus/engine/engine.h"
#include "bus/engine/epochs.h"
#include "bus/engine/failover.h"
#include "bus/engine/hosts.h"
#include "bus/engine/outbox.h"
#include "bus/engine/own_state.h"
#include "bus/engine/promises.h"
#include "bus/engine/record_commit.h"
#include "bus/engine/shared_state.h"
#include "bus/engine/table.h"
#include "bus/engine/voting_rules.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class Voter {
 public:
  // All of them must outlive this.
  Voter(const NodeTable* table, const Electorate* electorate, Promises* promises, const OwnState* own,
        const SlotMap* slots, const DataState* data, const DiskState* disk, Dirty* dirty, Epochs* epochs,
        const VotingRules* rules, const Candidacy* candidacy, const ManualFailover* failover,
        const RecordCommit* commit, Gossip* gossip, EngineStats* stats, Clock clock, Outbox* out);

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
  Gossip* gossip_;
  EngineStats* stats_;
  const Clock clock_;
  Outbox* out_;
  std::vector<AskedVote> asked_;
  std::vector<std::pair<NodeId, uint64_t>> unsent_votes_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ENGINE_VOTER_H_
