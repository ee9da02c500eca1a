// A primary's two leases: for writing, and for voting on other primaries. They last as long as no majority can have
// replaced it (bus/ELECTIONS.md). Both start at the send time of the pings that voters have answered
// (NodeTable::confirmed_ms, agreed_ms).
#ifndef SKEIN_BUS_OWNERSHIP_LEASE_H_
#define SKEIN_BUS_OWNERSHIP_LEASE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "bus/ownership/voting_right.h"
#include "bus/state/clock.h"
#include "bus/state/dirty.h"
#include "bus/state/electorate.h"
#include "bus/state/ids.h"
#include "bus/state/table.h"

namespace skein::bus {

class Lease {
 public:
  // The pointers must outlive this object.
  Lease(NodeTable* table, const Electorate* electorate, const VotingRight* right, Dirty* dirty, Clock clock)
      : table_(table), electorate_(electorate), right_(right), clock_(clock), replaced_(dirty) {}

  // `duration_ms` is the lease duration in this node's saved record.
  void Load(const proto::NodeState& state, int64_t duration_ms);
  void Save(proto::NodeState* state) const;
  // In the first step.
  void Begin();

  // The node timeout, except while a change of it is taking effect (bus/ELECTIONS.md).
  int64_t duration_ms() const { return recorded_ms_ == 0 ? clock_.timeout() : recorded_ms_; }
  // The duration from which the renewal interval is derived.
  int64_t renewal_ms() const { return std::min(duration_ms(), clock_.timeout()); }
  // Whether the duration can be lowered to `ms` without interrupting writes.
  bool MayShorten(int64_t ms) const;
  // Returns whether the duration has increased. A longer duration must already be in the durable record. Answers that
  // were received earlier keep their expiry times.
  bool SetDuration(int64_t ms);

  // The end of the write lease, as last sent to the data plane; INT64_MAX: unlimited.
  int64_t until_ms() const { return until_ms_; }
  bool over() const { return until_ms_ <= clock_.now(); }
  // Whether this slot owner's voting lease is valid. If not, a successor may be voting in its place.
  bool MayVote() const { return vote_until_ms_ > clock_.now(); }

  // The conditions, other than the voters' answers, on which the leases depend.
  struct Terms {
    bool withheld;  // this node owns slots and withholds its confirmation from itself
    bool closing;   // the data plane may still serve slots that are being released
  };
  // Recomputes both leases. Returns whether the write lease has changed.
  bool Update(Terms terms);
  // The value that Update would give until_ms().
  int64_t Count(Terms terms) const { return Count(terms, table_->confirmed_ms()); }
  // The same if only these confirmations counted.
  int64_t Count(Terms terms, const NodeTable::Times& confirmed) const;
  // Returns the time until which a majority is bound by its answers, or 0 if no majority is. The electorate consists of
  // this node and `count` other voters. `others` holds the Node::index of the known voters, and `when` holds the send
  // times of the pings that they have answered.
  int64_t MajorityUntil(const std::vector<uint16_t>& others, size_t count, const NodeTable::Times& when) const;
  // Like MajorityUntil, but the answers must also block an election in every other electorate that some node may
  // consider current.
  int64_t VotersUntil(const std::vector<uint16_t>& others, size_t count, const NodeTable::Times& when) const;

  // Call on every tick. Returns whether the periodic Update is due.
  bool Due();
  int64_t next_look_ms() const { return next_look_ms_; }
  void LookSoon() { next_look_ms_ = 0; }
  // For how many of the two leases the last answers of `voter` are too old.
  int ExpiredAnswers(const Node& voter) const {
    const auto expired = [this](int64_t asked_ms) { return asked_ms == 0 || asked_ms + Length() <= clock_.now(); };
    return expired(table_->confirmed_ms(voter)) + expired(table_->agreed_ms(voter));
  }
  // Call when a voter answers. Returns whether an Update may restore an expired write lease.
  bool Answered() {
    if (wanted_ > 0) --wanted_;
    return over() && wanted_ == 0;
  }

  // Call when this node replaces `primary`, which may be unaware of that and may hold a lease until `until_ms`. This
  // node accepts no writes until then, even after a restart, unless `primary` gives up its slots earlier.
  void HoldAfter(const Node& primary, int64_t until_ms);
  int64_t held_until_ms() const { return held_until_ms_; }
  bool Held() const;
  // Forgets a hold that has expired.
  void EndHold();

 private:
  // Until when at least `need` of `others` are bound by their answers.
  int64_t AnsweredUntil(const std::vector<uint16_t>& others, size_t need, const NodeTable::Times& when) const;
  // Returns the time until which these confirmations bind a majority of each past electorate.
  int64_t PastUntil(const NodeTable::Times& confirmed) const;
  // How long this node relies on an answer: the duration, less a margin for clock drift.
  static int64_t Length(int64_t duration_ms) { return duration_ms - duration_ms / 16; }
  int64_t Length() const { return Length(duration_ms()); }
  // The number of this node's other voters. Until its voting right is established, the majority is computed as if there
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
  uint32_t wanted_ = 0;      // the minimum number of further answers that can restore the write lease
  int64_t recorded_ms_ = 0;  // at most the duration in the durable record; 0: none
  Tracked<NodeId, Dirty::kSaveLater> replaced_;
  int64_t held_until_ms_ = 0;  // before Begin: the remaining time
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_OWNERSHIP_LEASE_H_
