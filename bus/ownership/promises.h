// What this node has promised as a voter: its votes, and its confirmations of primaries. A promise to one member of a
// replica group binds this node towards the others of the group (bus/ELECTIONS.md). Votes are kept on disk; who sends
// one must wait until it is there.
#ifndef SKEIN_BUS_OWNERSHIP_PROMISES_H_
#define SKEIN_BUS_OWNERSHIP_PROMISES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "bus/state/clock.h"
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
  int64_t until_ms;               // the election may be won until then
  std::vector<SlotRange> claims;  // wanted; empty after a restart: not known
};

// A vote for `to`, or a confirmation of it as a primary. It counts for as long as a lease of `to`, unless `to` gives
// way earlier.
struct Promise {
  NodeId to;
  int64_t at_ms = 0;
  uint64_t epoch = 0;             // of the vote; 0: a primary was confirmed
  std::vector<SlotRange> claims;  // of the vote
};

class Promises {
 public:
  // Both must outlive this.
  Promises(const NodeTable* table, const Electorate* electorate, Clock clock)
      : table_(table), electorate_(electorate), clock_(clock) {}

  void Load(const proto::NodeState& state);
  void Save(proto::NodeState* state) const;
  // In the first step: elections that were under way may still be won.
  void Begin();
  // Before all else of a step. `heartbeat`: it takes a ping or pong, which at most end elections and change no record.
  void BeginStep(bool heartbeat);
  // Now and then: keeps the promises as few as the members.
  void Purge();
  // This node gets another id, under which it has not voted.
  void ForgetVotes();
  size_t votes() const { return votes_.size(); }

  void AddVote(CastVote vote);
  // Whether a vote in this epoch may have been forgotten.
  bool TooOld(uint64_t epoch) const { return epoch <= vote_floor_; }
  bool VotedIn(uint64_t epoch) const;
  // Whether another than `candidate` may still win an election against `primary` that it got a vote in.
  bool VotedForAnother(const NodeId& primary, const NodeId& candidate) const;
  // Whether a vote was for another of the group of `primary`, in a later election than its own that may have been won.
  bool VotedForRival(const Node& primary) const;
  // The same, but for rivals whose time for votes is over and of whom a quorum says that they are dead.
  bool RivalMayLive(const Node& primary) const;

  // `to` is a member.
  void Add(const Node& to, Promise promise);
  // What was promised to `node`, of the replica group `group` (a shard id), binds no more.
  void Release(const NodeId& group, const NodeId& node);
  // The promise that `to` may still rely on, or null.
  const Promise* Binding(const Node& to) const;
  // This node has replaced a voter, which may have just confirmed the owners of the other groups.
  void InheritFromPredecessor();
  // Whether one of the group of `node`, but it and `but` (null: nobody), may write to `slots` because of a promise.
  bool BoundToAnother(const Node& node, const std::vector<SlotRange>& slots, const Node* but) const;
  // Before this time there may be promises that are not known here, made before a restart or by the node whose voting
  // right is now ours; they count like the known ones.
  void UnknownBefore(int64_t ms) { unknown_before_ms_ = ms; }
  // Whether those to the group of `primary` have expired.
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
  std::deque<CastVote> votes_;  // by time
  uint64_t vote_floor_ = 0, last_vote_epoch_ = 0;
  bool heartbeat_ = false;
  // Grows whenever something that Rival looks at may have changed so that there is one: with every vote, and every step
  // but heartbeats (which decide elections; that only ends rivalries).
  uint64_t rivals_version_ = 1;
  absl::flat_hash_map<NodeId, OfGroup> promises_;  // by the shard id of the group
  std::vector<Promise> loaded_;                    // from Load until Begin
  int64_t unknown_before_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_PROMISES_H_
