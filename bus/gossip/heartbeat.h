// Pings and pongs, and the views that they carry.
#ifndef SKEIN_BUS_GOSSIP_HEARTBEAT_H_
#define SKEIN_BUS_GOSSIP_HEARTBEAT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "bus/gossip/failure_detector.h"
#include "bus/gossip/gossip_host.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/hosts.h"
#include "bus/state/ids.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class FailureReports;
class PeerLinks;
class RecordExchange;

struct HeartbeatsParts : Component {
  Random& random_;
  const Pace& pace_;
  const Electorate& electorate_;
  const DataState& data_;
  const ClusterStatus& status_;
  Dirty& dirty_;
  Epochs& epochs_;
  FailureDetector& failures_;
  Confirmations& confirmations_;
  PeerLinks& links_;
  FailureReports& reports_;
  RecordExchange& records_;
  const GossipHost& host_;
};

class Heartbeats : private HeartbeatsParts {
 public:
  explicit Heartbeats(const HeartbeatsParts& parts) : HeartbeatsParts(parts) {}

  // Both in every tick.
  void TendMembers();
  void PingRound();
  // This node was paused, so the silence says nothing about the others yet.
  void ExcuseSilence();
  // The node timeout may have changed.
  void PingSoon() { next_sweep_ms_ = next_ping_ms_ = 0; }
  void ForgetRound() { round_.clear(); }
  int64_t next_ping_ms() const { return next_ping_ms_; }

  // Does nothing without an established outbound link.
  void Ping(Node* node, Tell tell);
  // A ping that renews no lease and replaces no earlier one. Without a link, this dials as soon as it may.
  void Probe(Node* node);
  uint64_t Asks(Node* node);
  // In large clusters, only the rounds of pings carry the ages of other members.
  Tell TellIfSmall() const { return pace_.Many() ? Tell::kDigest : Tell::kAll; }
  uint64_t StalledMs() const { return host_.StalledMs(); }

  // Adopts this node's traits. A change is sent at once to its replica group, or to all nodes.
  void AnnounceTraits(const ReplicaTraits& traits, bool to_all);
  // At the end of every step.
  void AnnounceLoading();

  void Heard(Node* node);
  void OnPing(Node* from, LinkId link, const proto::Heartbeat& ping);
  void OnPong(Node* from, LinkId link, const proto::Heartbeat& pong);

 private:
  int64_t TendNode(Node* node);
  void SendPing(Node* node, uint64_t seq, Tell tell);
  void FillView(proto::View* view, Tell tell);
  void FillAges(proto::View* view);
  void FillDiskFaults(const Node& to, proto::Heartbeat* heartbeat) const;
  void TakeDiskFaults(Node* from, const proto::Heartbeat& heartbeat);
  void TakeStall(Node* from, uint64_t ms);
  void TakeLoading(Node* from, bool loading);
  void OnView(Node* from, const proto::View& view, bool may_sync);
  void TakeAges(Node* from, const proto::View& view);

  std::vector<uint16_t> round_;  // by Node::index: members in the order of this round, taken from the back
  int64_t next_ping_ms_ = 0, next_sweep_ms_ = 0, next_sync_ms_ = 0;
  std::optional<bool> announced_loading_;  // not set while this node is a primary
  uint64_t ping_seq_ = 0;
  size_t pulse_cursor_ = 0, suspect_cursor_ = 0;  // where the next view goes on
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_HEARTBEAT_H_
