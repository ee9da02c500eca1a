// Handles received pings and pongs, and checks on silent members.
#ifndef SKEIN_BUS_GOSSIP_HEARTBEAT_H_
#define SKEIN_BUS_GOSSIP_HEARTBEAT_H_

#include <cstdint>
#include <optional>

#include "bus/gossip/failure_detector.h"
#include "bus/gossip/gossip_host.h"
#include "bus/gossip/pinger.h"
#include "bus/state/component.h"
#include "bus/state/electorate.h"
#include "bus/state/epochs.h"
#include "bus/state/pace.h"
#include "bus/state/shared_state.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class FailureReports;
class PeerLinks;
class RecordExchange;

struct HeartbeatsParts : Component {
  const Pace& pace_;
  const Electorate& electorate_;
  const ClusterStatus& status_;
  Dirty& dirty_;
  Epochs& epochs_;
  FailureDetector& failures_;
  Confirmations& confirmations_;
  PeerLinks& links_;
  FailureReports& reports_;
  RecordExchange& records_;
  Pinger& pinger_;
};

class Heartbeats : private HeartbeatsParts {
 public:
  explicit Heartbeats(const HeartbeatsParts& parts) : HeartbeatsParts(parts) {}

  // Call on every tick.
  void TendMembers();
  // Call after this node was paused. The silence of other members during the pause is no evidence that they failed.
  void ExcuseSilence();
  // The node timeout may have changed.
  void SweepSoon() { next_sweep_ms_ = 0; }
  // At the end of every step.
  void AnnounceLoading();

  void OnPing(Node* from, LinkId link, const proto::Heartbeat& ping);
  void OnPong(Node* from, LinkId link, const proto::Heartbeat& pong);

 private:
  int64_t TendNode(Node* node);
  void TakeFaults(Node* from, const proto::Heartbeat& heartbeat);
  void TakeStall(Node* from, uint64_t ms);
  void OnView(Node* from, const proto::View& view, bool may_sync);
  void TakeAges(Node* from, const proto::View& view);

  int64_t next_sweep_ms_ = 0, next_sync_ms_ = 0;
  std::optional<bool> announced_loading_;  // not set while this node is a primary
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_HEARTBEAT_H_
