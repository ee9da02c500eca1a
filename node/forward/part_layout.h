// Assigns the pieces of an Operation to nodes, and chooses the decider. Pure.
#ifndef SKEIN_NODE_FORWARD_PART_LAYOUT_H_
#define SKEIN_NODE_FORWARD_PART_LAYOUT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "bus/api/topology.h"
#include "node/forward/operation.h"

namespace skein::node {

struct NodePart {
  bus::NodeIndex node;  // valid only with the topology of the layout
  std::string node_id, shard_id;
  std::vector<uint32_t> pieces = {};
  std::string coverage = {};  // see PartRequest
  bool asking = false;        // It has a slot that the node is importing.
  bool decides = false;       // It cannot be prepared.
  bool watches = false;       // The client watches keys there.
  bool may_hold = false;      // The node may have prepared it.
  bool done = false;
  Buffer reply = {};  // The replies of the pieces point into it.
};

class PartLayout {
 public:
  // Makes a part for each owner, and for each node in `watching`. Returns the error if that is not possible for now, or
  // else null.
  const char* Assign(Operation& operation, const bus::Topology& topology, std::span<const std::string> watching);
  // An owner has answered MOVED or ASK, so the slot goes to this node from now on.
  void Redirect(uint16_t slot, std::string node_id, bool asking) { redirections_[slot] = {std::move(node_id), asking}; }
  void ForgetRedirections() { redirections_.clear(); }

  // The decider is last, and the others are in the order of their shard IDs.
  std::span<NodePart> parts() { return parts_; }
  std::span<const NodePart> parts() const { return parts_; }
  // Whether the decider follows that order too, so that it can wait for locks without a deadlock.
  bool in_order() const { return in_order_; }

 private:
  struct Redirection {
    std::string node_id;
    bool asking;
  };

  NodePart& PartOf(const bus::Topology& topology, bus::NodeIndex node);

  std::map<uint16_t, Redirection> redirections_;
  std::vector<NodePart> parts_;
  bool in_order_ = true;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_PART_LAYOUT_H_
