// Whether other nodes can connect to this node's client port. A node cannot see a firewall in front of its own host, so
// it asks others over the bus to try, and does the same for them.
//
// A replica normally asks only its primary. A primary, or a replica that its primary has not reached, asks a few nodes
// at once. The work of a node therefore does not grow with the cluster.
#ifndef SKEIN_BUS_QUORUM_WIRING_REACHABILITY_H_
#define SKEIN_BUS_QUORUM_WIRING_REACHABILITY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "bus/quorum_wiring/liveness.h"
#include "bus/state/clock.h"
#include "bus/state/configuration.h"
#include "bus/state/outbox.h"
#include "bus/state/table.h"

namespace skein::bus {

class Reachability {
 public:
  // The pointers must outlive this object.
  Reachability(const NodeTable* table, Liveness* liveness, Clock clock, Outbox* out)
      : table_(table), liveness_(liveness), clock_(clock), out_(out) {}

  // Keeps asking until the port is known to have been open at `since_ms` or later.
  void Require(const quorum::Configuration& configuration, int64_t since_ms);
  void OnAnswer(const NodeId& from, uint64_t round, bool open);
  // A replica's data has arrived through the port at that time.
  void OnContact(int64_t at_ms);
  // Cancels the current round of queries, and forgets any finding that the port is closed.
  void Forget();

  bool WasOpenSince(int64_t ms) const { return open_ms_ >= ms; }
  // Several nodes were asked, and none could connect.
  bool closed() const { return closed_; }

  // Another node asks about its own port. SendAnswers replies when the result is known.
  void OnQuery(const Node& from, uint64_t round);
  void SendAnswers();

 private:
  struct Round {
    int64_t began_ms = 0, deadline_ms = 0;
    bool only_primary = false;
    NodeId primary = {};
    std::vector<NodeId> awaited = {};
    int open = 0, closed = 0;  // the number of answers with each result
  };

  std::vector<const Node*> ChooseTesters(const quorum::Configuration& configuration) const;
  void BeginRound(const quorum::Configuration& configuration);
  void EndRound();

  const NodeTable* table_;
  Liveness* liveness_;
  const Clock clock_;
  Outbox* out_;
  std::optional<Round> round_;
  uint64_t rounds_ = 0;
  int64_t next_round_ms_ = 0;
  int64_t open_ms_ = INT64_MIN;
  bool closed_ = false;
  bool primary_connects_ = true;
  std::map<NodeId, uint64_t> queries_;  // the round of each node whose port Liveness is checking
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_REACHABILITY_H_
