// Sends pings, and fills in this node's view of the cluster for pings and pongs.
#ifndef SKEIN_BUS_GOSSIP_PINGER_H_
#define SKEIN_BUS_GOSSIP_PINGER_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "bus/gossip/gossip_host.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/hosts.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

struct PingerParts : Component {
  Random& random_;
  const Pace& pace_;
  const Electorate& electorate_;
  const DataState& data_;
  const ClusterStatus& status_;
  const Epochs& epochs_;
  const OwnStatus& own_status_;
};

class Pinger : private PingerParts {
 public:
  explicit Pinger(const PingerParts& parts) : PingerParts(parts) {}

  // Pings the next member if that is due. Call on every tick.
  void PingRound();
  void PingSoon() { next_ping_ms_ = 0; }
  void ForgetRound() { round_.clear(); }
  int64_t next_ping_ms() const { return next_ping_ms_; }

  // Does nothing without an established outbound link.
  void Ping(Node* node, Tell tell);
  // A ping that renews no lease and replaces no earlier one. Requires an established outbound link.
  void Probe(Node* node) { SendPing(node, 0, Tell::kNothing); }
  // Returns a new sequence number, which `node` is expected to answer.
  uint64_t Asks(Node* node);
  // In large clusters, only the rounds of pings carry the ages of other members.
  Tell TellIfSmall() const { return pace_.Many() ? Tell::kDigest : Tell::kAll; }
  // Adopts this node's traits. A change is sent at once to its replica group, or to all nodes.
  void AnnounceTraits(const ReplicaTraits& traits, bool to_all);

  uint64_t StalledMs() const { return own_status_.StalledMs(); }
  void FillView(proto::View* view, Tell tell);
  void FillFaults(const Node& to, proto::Heartbeat* heartbeat) const;

 private:
  void SendPing(Node* node, uint64_t seq, Tell tell);
  void FillAges(proto::View* view);

  std::vector<uint16_t> round_;  // Node::index of the members left in this round, taken from the back
  int64_t next_ping_ms_ = 0;
  uint64_t ping_seq_ = 0;
  size_t pulse_cursor_ = 0, suspect_cursor_ = 0;  // where the ages and suspects of the next view start
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_PINGER_H_
