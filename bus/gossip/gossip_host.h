// What gossip needs from the folders above it. Each call takes effect before it returns.
#ifndef SKEIN_BUS_GOSSIP_GOSSIP_HOST_H_
#define SKEIN_BUS_GOSSIP_GOSSIP_HOST_H_

#include <cstdint>
#include <string>

#include "bus/state/node.h"
#include "proto/bus.pb.h"

namespace skein::bus {

// The part of a heartbeat that renews leases.
class Confirmations {
 public:
  // Fills in the answer to confirmation request `seq`, which has just arrived on `link`. May send records on that link
  // first.
  virtual void Answer(Node* from, LinkId link, uint64_t seq, proto::Heartbeat* pong) = 0;
  // May add this node's own confirmation request to an answer.
  virtual void AskBack(Node* from, proto::Heartbeat* pong) = 0;
  // `pong` answers the latest request to `from`.
  virtual void Answered(Node* from, const proto::Heartbeat& pong) = 0;

 protected:
  ~Confirmations() = default;
};

class MemberEvents {
 public:
  // A member's record has been accepted. `known` still has the previous one; null for a new member.
  virtual void OnRecord(const Record& record, const Node* known) = 0;
  // Called when a peer has a newer record of this node than the one on this node's disk.
  virtual void OnRestored() = 0;
  // Before `node` leaves the table.
  virtual void OnForgotten(const Node& node) = 0;
  // After all other members have left the table.
  virtual void OnLeaveCluster() = 0;

 protected:
  ~MemberEvents() = default;
};

// What heartbeats report about this node.
class OwnStatus {
 public:
  // Heartbeat.stalled_ms.
  virtual uint64_t StalledMs() const = 0;
  // Sets View.version and the fields that describe this node's elections.
  virtual void FillOwnStatus(proto::View* view) const = 0;

 protected:
  ~OwnStatus() = default;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_GOSSIP_HOST_H_
