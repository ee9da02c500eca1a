// A primary's record is committed when no successor can be elected without knowing it (bus/TRANSFERS.md).
#ifndef SKEIN_BUS_ELECTIONS_RECORD_COMMIT_H_
#define SKEIN_BUS_ELECTIONS_RECORD_COMMIT_H_

#include <cstdint>
#include <map>
#include <vector>

#include "bus/elections/voting_rules.h"
#include "bus/ownership/lease.h"
#include "bus/ownership/promises.h"
#include "bus/state/clock.h"
#include "bus/state/electorate.h"
#include "bus/state/hosts.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class RecordCommit {
 public:
  // The pointers must outlive this object.
  RecordCommit(const NodeTable* table, const Electorate* electorate, const Promises* promises, const Lease* lease,
               const OwnState* own, const DiskState* disk, Dirty* dirty, const VotingRules* rules, Gossip* gossip,
               Clock clock, Outbox* out);

  // ---- As a primary.
  // Returns whether every possible successor will know this node's transfers and reserved epoch. If necessary,
  // AskForCommit asks the voters at the end of the step.
  bool CommitRecord();
  bool CommitGiven(const NodeId& transfer);  // the same for one given transfer, ignoring later changes
  bool MayCommit() const;                    // false: a successor may have been elected already
  void AskForCommit();
  // After transfers have left OwnState::transfers.
  void ForgetEndedTransfers();

  // ---- As a voter.
  // Returns whether the record of `of` is on this node's disk. If it is not, and `of` is waiting for a commit, a write
  // is scheduled, and SayRecordsKept notifies `of` afterwards.
  bool RecordKept(const Node& of);
  void SayRecordsKept();
  // Before an answer on `link`: sends a node that imports slots the records it must know.
  void BriefTarget(const Node& target, LinkId link);

  // Rebuilds the list of members whose records await a commit. Transferring returns that list.
  void FindTransferring();
  // Updates that list for one record, which is about to enter the table.
  void OnRecord(const Record& record);
  std::vector<const Node*> Transferring() const;
  bool any_transferring() const { return !transferring_.empty(); }
  // Whether any member in Transferring() has a transfer. When quorum mode starts, all slot owners await a commit
  // without having one.
  bool any_transfers() const { return any_transfers_; }

 private:
  bool CommitVersion(uint64_t version);
  bool EnoughToCommit(const NodeTable::Times& confirmed) const;

  const NodeTable* table_;
  const Electorate* electorate_;
  const Promises* promises_;
  const Lease* lease_;
  const OwnState* own_;
  const DiskState* disk_;
  Dirty* dirty_;
  const VotingRules* rules_;
  Gossip* gossip_;
  const Clock clock_;
  Outbox* out_;
  std::vector<NodeId> transferring_;
  bool any_transfers_ = false;
  std::vector<NodeId> to_tell_;             // the nodes to notify once their record is on our disk
  std::map<NodeId, uint64_t> given_since_;  // by transfer: a record version since which it is kGiven
  int64_t next_ask_ms_ = 0;
  bool wanted_ = false;  // the voters must be asked at the end of this step
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_RECORD_COMMIT_H_
