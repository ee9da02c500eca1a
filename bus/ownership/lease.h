// Until when this node may write as a primary, and until when it may vote about other primaries: as long as no majority
// can have replaced it (bus/ELECTIONS.md). Both are counted from when the pings were sent that voters have answered
// (NodeTable::confirmed_ms, agreed_ms).
#ifndef SKEIN_BUS_OWNERSHIP_LEASE_H_
#define SKEIN_BUS_OWNERSHIP_LEASE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "bus/ownership/voting_right.h"
#include "bus/state/clock.h"
#include "bus/state/electorate.h"
#include "bus/state/ids.h"
#include "bus/state/table.h"

namespace skein::bus {

class Lease {
 public:
  // All of them must outlive this.
  Lease(NodeTable* table, const Electorate* electorate, const VotingRight* right, Clock clock)
      : table_(table), electorate_(electorate), right_(right), clock_(clock) {}

  // `duration_ms`: of this node's record on disk.
  void Load(const proto::NodeState& state, int64_t duration_ms);
  void Save(proto::NodeState* state) const;
  // In the first step.
  void Begin();

  // The node timeout, but for the moments in which a change is taking effect (bus/ELECTIONS.md).
  int64_t duration_ms() const { return recorded_ms_ == 0 ? clock_.timeout() : recorded_ms_; }
  // The duration for which leases are renewed in time.
  int64_t renewal_ms() const { return std::min(duration_ms(), clock_.timeout()); }
  // Whether the duration can be lowered to `ms` without interrupting writes.
  bool MayShorten(int64_t ms) const;
  // Returns whether it is longer than before. Then it must be in the durable record; earlier answers keep their expiry.
  bool SetDuration(int64_t ms);

  // Of writing, as last told to the data plane; INT64_MAX: for ever.
  int64_t until_ms() const { return until_ms_; }
  bool over() const { return until_ms_ <= clock_.now(); }
  // Of an owner of slots: else another may vote in its place by now.
  bool MayVote() const { return vote_until_ms_ > clock_.now(); }

  // What the leases depend on beside the answers.
  struct Terms {
    bool withheld;  // this node owns slots and withholds its confirmation from itself
    bool closing;   // slots of this node are on their way out, and still open in the data plane
  };
  // Counts both. Whether that of writing has changed.
  bool Update(Terms terms);
  // What Update would make until_ms().
  int64_t Count(Terms terms) const { return Count(terms, table_->confirmed_ms()); }
  // The same if only these confirmations counted.
  int64_t Count(Terms terms, const NodeTable::Times& confirmed) const;
  // Until when answers bind a majority of this node and `count` others, of whom `others` (Node::index) are known;
  // `when` they were asked. 0: there is no such majority.
  int64_t MajorityUntil(const std::vector<uint16_t>& others, size_t count, const NodeTable::Times& when) const;
  // The same, and they keep every other electorate that somebody may count from replacing this node.
  int64_t VotersUntil(const std::vector<uint16_t>& others, size_t count, const NodeTable::Times& when) const;

  // To be asked by every tick: whether it is time to Update, though nothing has happened.
  bool Due();
  int64_t next_look_ms() const { return next_look_ms_; }
  void LookSoon() { next_look_ms_ = 0; }
  // A voter has answered: whether an Update may bring the lease of writing back.
  bool Answered() {
    if (wanted_ > 0) --wanted_;
    return over() && wanted_ == 0;
  }

  // This node replaces `primary`, which may not know it and may have a lease until `until_ms`. There are no writes here
  // until then, even after a restart, unless it gives up its slots earlier.
  void HoldAfter(const Node& primary, int64_t until_ms);
  int64_t held_until_ms() const { return held_until_ms_; }
  bool Held() const;
  // Whether a hold has just ended, and need not be on disk any more.
  bool EndHold();

 private:
  // Until when answers bind `need` of these.
  int64_t AnsweredUntil(const std::vector<uint16_t>& others, size_t need, const NodeTable::Times& when) const;
  // Until when they bind a majority of each past electorate.
  int64_t PastUntil(const NodeTable::Times& confirmed) const;
  // For how long an answer binds the voter, by our clock: the whole duration by its own.
  static int64_t Length(int64_t duration_ms) { return duration_ms - duration_ms / 16; }
  int64_t Length() const { return Length(duration_ms()); }
  // Who decide about this node beside itself. While it is not established, as many of them must agree as would if there
  // were two more.
  size_t Others() const {
    const Node* self = table_->self();
    const bool more = !right_->established() && !self->record().own_electorate;
    return electorate_->Voters(self) - 1 + (more ? 2 : right_->joins_electorate() ? 1 : 0);
  }

  NodeTable* table_;
  const Electorate* electorate_;
  const VotingRight* right_;
  const Clock clock_;
  int64_t until_ms_ = -1, vote_until_ms_ = -1;
  int64_t next_look_ms_ = 0;
  uint32_t wanted_ = 0;      // so many answers more, at least, before the lease of writing can be anything but over
  int64_t recorded_ms_ = 0;  // at most the duration in the durable record; 0: none
  NodeId replaced_;
  int64_t held_until_ms_ = 0;  // before Begin: what was left of it
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_LEASE_H_
