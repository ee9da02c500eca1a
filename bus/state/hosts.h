// Narrow interfaces to RecordExchange and Roles. Each call takes effect before it returns.
#ifndef SKEIN_BUS_STATE_HOSTS_H_
#define SKEIN_BUS_STATE_HOSTS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "bus/state/ids.h"
#include "bus/state/node.h"
#include "bus/state/own_state.h"
#include "bus/state/slots.h"

namespace skein::bus {

// What a ping carries: no view, a digest of the cluster state, or also when each member was last heard from.
enum class Tell : uint8_t { kNothing, kDigest, kAll };

// Messages to a member without a link are dropped.
class Gossip {
 public:
  virtual void Ping(Node* node, Tell tell) = 0;
  virtual void SendRecords(const Node& peer, const std::vector<const Node*>& nodes) = 0;
  // The records of nodes that have taken slots from this node are sent first.
  virtual void SendOwnRecord(const Node& peer) = 0;
  // Takes an unchecked record that `from` has sent. The slot map is not rebuilt.
  virtual void LearnRecord(std::string_view bytes, Node* from) = 0;

 protected:
  ~Gossip() = default;
};

// This node's place in a cluster.
class Membership {
 public:
  // Whether this node knows of no slot that anybody owns, and has joined no cluster.
  virtual bool Fresh() const = 0;
  virtual bool InAnotherCluster(const NodeId& id) const = 0;
  virtual void JoinCluster(const ClusterId& cluster) = 0;
  // Forgets all other members and resets the formation.
  virtual void LeaveCluster(const char* reason) = 0;
  // Tells all members to forget `node`, and forgets it.
  virtual void Forget(Node* node, const std::string& why) = 0;
  virtual void Follow(Node* primary, const std::string& why) = 0;
  // Closes `slots`. `waiting` is answered when they have left the durable record.
  virtual void GiveUp(const SlotSet& slots, std::vector<Waiting> waiting) = 0;

 protected:
  ~Membership() = default;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_HOSTS_H_
