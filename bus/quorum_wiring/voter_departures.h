// A node that is reset never votes again. It therefore asks the primaries to replace it as a voter first, so that the
// remaining shards keep their majority when a cluster is reset node by node. No safety rule depends on this.
#ifndef SKEIN_BUS_QUORUM_WIRING_VOTER_DEPARTURES_H_
#define SKEIN_BUS_QUORUM_WIRING_VOTER_DEPARTURES_H_

#include <cstdint>
#include <map>

#include "bus/quorum/acceptor.h"
#include "bus/state/clock.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class VoterDepartures {
 public:
  // How long a departing node waits for its replacement, at most.
  static constexpr int64_t kWaitMs = 2000;

  // The pointers must outlive this object.
  VoterDepartures(const NodeTable* table, const OwnState* own, Clock clock, Outbox* out)
      : table_(table), own_(own), clock_(clock), out_(out) {}

  // Announces this node's departure, unless it has just done so or no other shard has it as a voter.
  void Begin(const quorum::Acceptor& groups);
  bool departing() const { return until_ms_ != 0; }
  // Whether this node should still wait for its replacement.
  bool Waits(const quorum::Acceptor& groups) const { return clock_.now() < until_ms_ && VotesForOthers(groups); }

  // Node `id` has announced its departure.
  void OnAnnounced(const NodeId& id) { announced_ms_[id] = clock_.now(); }
  // Whether node `id` must not be a voter.
  bool Has(const NodeId& id) const { return announced_ms_.contains(id); }

  // Call in each step.
  void Tend();

 private:
  bool VotesForOthers(const quorum::Acceptor& groups) const;

  const NodeTable* table_;
  const OwnState* own_;
  const Clock clock_;
  Outbox* out_;
  std::map<NodeId, int64_t> announced_ms_;  // only of known nodes
  int64_t until_ms_ = 0;                    // 0: this node is not departing
  bool holds_commands_ = false;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_VOTER_DEPARTURES_H_
