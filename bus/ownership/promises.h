// This node's promises as a voter: its votes, and its confirmations of primaries. A promise to one node of a shard
// restricts those to the others (bus/ELECTIONS.md). A vote must be on disk before it is sent.
#ifndef SKEIN_BUS_OWNERSHIP_PROMISES_H_
#define SKEIN_BUS_OWNERSHIP_PROMISES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "bus/state/clock.h"
#include "bus/state/dirty.h"
#include "bus/state/electorate.h"
#include "bus/state/ids.h"
#include "bus/state/table.h"

namespace skein::proto {
class NodeState;
}

namespace skein::bus {

struct CastVote {
  uint64_t epoch;
  NodeId candidate, primary;
  mutable int64_t until_ms;       // the election may be won until then; not saved
  std::vector<SlotRange> claims;  // the slots that the candidate wants; empty (unknown) after a restart
};

// A vote for `to`, or a confirmation that it is a primary. It lasts as long as a lease of `to`, unless `to` loses or
// steps down earlier.
struct Promise {
  NodeId to;
  int64_t at_ms = 0;
  uint64_t epoch = 0;             // of the vote; 0: a primary was confirmed
  std::vector<SlotRange> claims;  // of the vote
};

class Promises {
 public:
  // The pointers must outlive this object.
  Promises(const NodeTable* table, const Electorate* electorate, Dirty* dirty, Clock clock)
      : table_(table),
        electorate_(electorate),
        clock_(clock),
        votes_(dirty),
        vote_floor_(dirty),
        last_vote_epoch_(dirty) {}

  void Load(const proto::NodeState& state);
  void Save(proto::NodeState* state) const;
  // Call in the first step. Elections that were in progress before the restart may still be won.
  void Begin();
  // Call first in each step. `heartbeat`: the event is a ping or pong, which can end elections but changes no record.
  void BeginStep(bool heartbeat);
  // Call periodically. Drops expired promises once more groups have promises than the cluster has members.
  void Purge();
  // Call when this node gets a new ID.
  void ForgetVotes();
  size_t votes() const { return votes_->size(); }

  void AddVote(CastVote vote);
  // This node may have voted in any epoch up to this one.
  void AssumeVotesUpTo(uint64_t epoch) { vote_floor_ = std::max(*vote_floor_, epoch); }
  // Whether a vote in this epoch may have been forgotten.
  bool TooOld(uint64_t epoch) const { return epoch <= *vote_floor_; }
  bool VotedIn(uint64_t epoch) const;
  // Whether this node has voted for a different candidate that may still win against `primary`.
  bool VotedForAnother(const NodeId& primary, const NodeId& candidate) const;
  // Whether this node has voted for a rival: another node of the shard that may have won a later election than
  // `primary`.
  bool VotedForRival(const Node& primary) const;
  // The same, ignoring rivals whose election has timed out and that a majority reports as failed.
  bool RivalMayLive(const Node& primary) const;
  // Whether this node has voted in an election, and knows neither its outcome nor that of a later one in the shard.
  bool HasUndecidedVote() const;

  // `to` is a member.
  void Add(const Node& to, Promise promise);
  // Ends the promises to `node`, whose shard ID is `group`.
  void Release(const NodeId& group, const NodeId& node);
  // The promise that `to` may still rely on, or null.
  const Promise* Binding(const Node& to) const;
  // Call when this node has replaced a voter. That voter may have just confirmed the slot owners of the other groups.
  void InheritFromPredecessor();
  // Whether a promise may let another node in the shard of `node` write to `slots`. `but`, if not null, is ignored.
  bool BoundToAnother(const Node& node, const std::vector<SlotRange>& slots, const Node* but) const;
  // Unknown promises may have been made until this time, before a restart or by this node's predecessor. They are
  // binding too.
  void UnknownBefore(int64_t ms) { unknown_before_ms_ = ms; }
  // Whether the unknown promises to the shard of `primary` have expired.
  bool Known(const Node& primary) const { return clock_.now() >= UnknownUntil(primary); }
  // Until when `primary` may rely on a promise of this node, known or not.
  int64_t ReliedOnUntil(const Node& primary) const;

 private:
  using OfGroup = absl::InlinedVector<Promise, 1>;

  const Node* Rival(const CastVote& vote, const Node& primary) const;
  static bool Lost(const Node& candidate, uint64_t epoch);
  int64_t UnknownUntil(const Node& primary) const;
  bool Expired(const Promise& promise) const;
  bool GaveWay(const Promise& promise) const;

  const NodeTable* table_;
  const Electorate* electorate_;
  const Clock clock_;
  Tracked<std::deque<CastVote>, Dirty::kSaveSoon> votes_;  // by time
  Tracked<uint64_t, Dirty::kSaveSoon> vote_floor_, last_vote_epoch_;
  mutable bool all_votes_decided_ = false;  // spares HasUndecidedVote its search until the next vote
  bool heartbeat_ = false;
  // Invalidates Node::no_rival_version. It increases with every vote and every step except heartbeats, which cannot
  // create a rival.
  uint64_t rivals_version_ = 1;
  absl::flat_hash_map<NodeId, OfGroup> promises_;  // by the shard id of the group
  std::vector<Promise> loaded_;                    // from Load until Begin
  int64_t unknown_before_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_PROMISES_H_
