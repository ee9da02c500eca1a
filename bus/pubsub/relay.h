// Carries published messages between the Exchange of this node and those of the other members. Used only on the bus
// thread.
#ifndef SKEIN_BUS_PUBSUB_RELAY_H_
#define SKEIN_BUS_PUBSUB_RELAY_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "bus/api/topology.h"
#include "bus/pubsub/inbound_stream.h"
#include "bus/pubsub/outbound_stream.h"
#include "bus/pubsub/relay_parts.h"

namespace skein::bus {

class Relay {
 public:
  // `links` and `exchange` must outlive this.
  Relay(Links* links, Exchange* exchange, const RelayOptions& options)
      : sockets_(std::make_unique<SocketStreamLinks>(links)), links_(*sockets_), parts_{&links_, exchange, options} {}
  Relay(RelayLinks* links, Exchange* exchange, const RelayOptions& options)
      : links_(*links), parts_{&links_, exchange, options} {}

  void SetTopology(TopologyPtr topology, int64_t now_ms);
  void SetPeerLimit(size_t bytes) { parts_.options.peer_limit = bytes; }

  // Call it whenever the Exchange wakes the bus. It does about a millisecond of work, and asks for another call if more
  // is left.
  void Work(int64_t now_ms);
  // Every 100 ms.
  void Tick(int64_t now_ms);
  // During shutdown, call this until it returns true. All nodes that keep up have then received every message.
  bool Flush(int64_t now_ms);

  // ---- Events of links for publishing
  void OnFrame(LinkId link, const MessagePtr& frame, int64_t now_ms);
  void OnLinkUp(LinkId link, int64_t now_ms);
  void OnLinkDown(LinkId link, int64_t now_ms);
  void OnWritten(LinkId link);

  const RelayCounters& counters() const { return parts_.counters; }
  // The bytes used by queued and partly received messages. A message queued for several nodes is counted once per node.
  size_t memory() const;

 private:
  struct Peer {
    Peer(RelayParts* parts, std::string node_id, uint64_t stream)
        : id(std::move(node_id)), out(parts, stream), in(parts) {}
    const std::string id;
    OutboundStream out;
    InboundStream in;
    bool ready = false;    // in ready_
    bool ticking = false;  // in ticking_
  };

  // The peers are made when they are first needed.
  bool in_use() const { return !peers_.empty() || published_ms_ != 0 || parts_.exchange->has_departures(); }
  void ReportGainedSlots(const Topology& before, int64_t now_ms);
  void FollowTopology(int64_t now_ms);
  void FollowNode(const TopologyNode& node, int64_t now_ms);
  // Leaves out the nodes without subscribers, so that a message costs nothing for them.
  const std::vector<Peer*>& AudienceOf(const Parcel& parcel, int64_t now_ms);
  void ScheduleTick(Peer* peer);
  void MakeReady(Peer* peer);
  void MakeReadyAndWake(Peer* peer);
  void PumpReady(int64_t now_ms, int64_t* budget);
  bool marker_waits() const { return parts_.exchange->marked() > parts_.exchange->delivered(); }
  void ConfirmDelivery(int64_t now_ms);
  void Close(LinkId link, const char* reason, int64_t now_ms);
  Peer* AdoptInbound(LinkId link, int64_t now_ms);
  void UpdateSenders(int64_t now_ms);
  void ConfirmInterest(int64_t now_ms);

  const std::unique_ptr<SocketStreamLinks> sockets_;  // null in the simulator
  RelayLinks& links_;
  RelayParts parts_;
  TopologyPtr topology_;
  bool stale_ = false;  // `peers_` reflects an older topology
  std::map<std::string, std::unique_ptr<Peer>> peers_;
  absl::flat_hash_map<LinkId, Peer*> by_link_;
  std::vector<Peer*> audience_;
  int64_t audience_until_ms_ = 0;  // `audience_` is valid for messages that were published before this time
  std::deque<Peer*> ready_;
  std::vector<Peer*> ticking_;  // the next tick visits only these, unless it is time for a sweep
  int64_t sweep_ms_ = 0;        // when all peers are next visited, to close idle links
  size_t connecting_ = 0;
  LinkId next_link_ = kPublishLinks + 1;
  // The times of the last PUBLISH, and of the last SPUBLISH in this shard; 0 if there was none.
  int64_t published_ms_ = 0, shard_published_ms_ = 0;
  uint64_t taken_ = 0;  // the number of the last departure
  uint64_t announced_version_ = 0;
  bool full_ = false;         // publishers must wait for some node's backlog
  bool withholds_ = false;    // an acknowledgement is being delayed
  bool unconfirmed_ = false;  // a publisher with a lease may lack the newest interest
  bool recount_ = false;      // a confirmation has arrived or a lease may have ended
  std::mt19937_64 random_{std::random_device{}()};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_RELAY_H_
