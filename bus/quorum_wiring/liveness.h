// Probes the few nodes that a shard waits for, so that it can act long before the node timeout. The results cause
// elections and changes of the in-sync set. They never flag a node as failed, and no safety rule depends on them.
#ifndef SKEIN_BUS_QUORUM_WIRING_LIVENESS_H_
#define SKEIN_BUS_QUORUM_WIRING_LIVENESS_H_

#include <cstdint>
#include <map>
#include <optional>

#include "bus/api/engine.h"
#include "bus/gossip/links.h"
#include "bus/quorum/cluster_view.h"
#include "bus/state/clock.h"
#include "bus/state/outbox.h"
#include "bus/state/table.h"

namespace skein::bus {

class Liveness {
 public:
  // The pointers must outlive this object.
  Liveness(const NodeTable* table, PeerLinks* links, const EngineOptions* options, Clock clock, Outbox* out)
      : table_(table), links_(links), options_(options), clock_(clock), out_(out) {}

  // Call at least once per tick.
  void NoteStep();
  // Both must be repeated in every tick for as long as the result is needed. Watch probes twice per timeout, and Probe
  // in every tick.
  void Watch(const NodeId& id);
  void Probe(const NodeId& id);
  // Like Watch, but probes only once every two timeouts, because all groups share the voters.
  void WatchVoter(const NodeId& id) { ProbeEvery(id, 2 * timeout_ms()); }
  // Call while a decision waits for the link to node `id`. Probes the link, and replaces it if no answer arrives.
  void CheckLink(const NodeId& id);
  // Tries to connect to the client port of node `id`, unless there is a recent result.
  void CheckPort(const NodeId& id);
  // Like CheckPort, but ignores earlier results. Returns whether an attempt is in progress.
  bool CheckPortAgain(const NodeId& id);
  void OnPortChecked(const PortCheckedEvent& event);

  // See ClusterView.
  quorum::Response ResponseOf(const Node& node) const;
  std::optional<bool> PortIsOpen(const NodeId& id) const;
  int64_t LagLimitMs(const Node& node) const;
  int64_t SilenceLimitMs(const Node& node) const;
  // How long an attempt to connect to the client port of `node` may take.
  int64_t ConnectLimitMs(const Node& node) const;
  // The timeout after which a node counts as silent. It is the node timeout unless the quorum timeout is set lower.
  int64_t timeout_ms() const;
  // cluster-quorum-timeout, or its default.
  int64_t quorum_timeout_ms() const;

 private:
  struct PortCheck {
    uint64_t id;
    int64_t expires_ms;
    std::optional<bool> open = {};
    int attempts = 0;  // connection attempts in progress; a node may have one port with TLS and one without
  };

  void ProbeEvery(const NodeId& id, int64_t interval_ms);

  const NodeTable* table_;
  PeerLinks* links_;
  const EngineOptions* options_;
  const Clock clock_;
  Outbox* out_;
  int64_t step_ms_ = 0;
  int64_t awake_ms_ = 0;                 // since when this node has run without a pause
  std::map<NodeId, int64_t> probed_ms_;  // members that were probed within the last tick
  std::map<NodeId, PortCheck> ports_;
  uint64_t port_checks_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_LIVENESS_H_
