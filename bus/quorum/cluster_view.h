// What gossip tells this library. It decides when to act, but no safety property depends on it being current.
#ifndef SKEIN_BUS_QUORUM_CLUSTER_VIEW_H_
#define SKEIN_BUS_QUORUM_CLUSTER_VIEW_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "bus/api/handicaps.h"
#include "bus/quorum/voters.h"
#include "bus/state/configuration.h"
#include "bus/state/ids.h"

namespace skein::bus::quorum {

// What this node's own probes say about another node, long before gossip would suspect it.
enum class Response : uint8_t {
  kPrompt,
  kLate,  // it is time for other nodes to start probing too
  kNone,  // it refuses connections, or has not answered for cluster-quorum-timeout
};

inline constexpr uint32_t kLastInOrder = UINT32_MAX;

class ClusterView {
 public:
  virtual int64_t now_ms() const = 0;  // monotonic
  virtual int64_t unix_ms() const = 0;
  virtual int64_t timeout_ms() const = 0;
  // Unknown nodes are suspected.
  virtual bool Suspected(const NodeId& node) const = 0;
  // Current only while the node is being probed.
  virtual Response ResponseOf(const NodeId& node) const = 0;
  virtual bool AnsweredSince(const NodeId& node, int64_t ms) const = 0;
  // The result of a recent attempt to connect to its client port.
  virtual std::optional<bool> PortIsOpen(const NodeId& node) const = 0;
  // Whether it says that its data is incomplete.
  virtual bool Loading(const NodeId& node) const = 0;
  // Whether it says that writes to its log fail.
  virtual bool LogFails(const NodeId& node) const = 0;
  // Why it says that it could not serve as a primary.
  virtual Handicaps HandicapsOf(const NodeId& node) const = 0;
  // Whether it says that it is the primary of its configuration, but cannot serve.
  virtual bool SeeksSuccessor(const NodeId& node) const = 0;
  // For how long it may be silent: cluster-quorum-timeout, or more on a slow link.
  virtual int64_t QuorumTimeoutMs(const NodeId& node) const = 0;
  // By how much its copy may trail another before it counts as slow.
  virtual int64_t LagLimitMs(const NodeId& node) const = 0;
  // Whether another node has recently reported that it suspects `node`.
  virtual bool Reported(const NodeId& node) const = 0;
  // Members with a lower one stand first (replica-priority). It is kLastInOrder for an unfit one.
  virtual uint32_t PromotionOrder(const NodeId& node) const = 0;
  // Whether it says that it must not be promoted automatically.
  virtual bool NeverPromoted(const NodeId& node) const = 0;
  // Whether `node` is known and says that it belongs to `group`.
  virtual bool InGroup(const NodeId& node, const NodeId& group) const = 0;
  virtual bool HasNodes(const NodeId& group) const = 0;
  // The nodes that say that they belong to `group`.
  virtual std::vector<NodeId> NodesOf(const NodeId& group) const = 0;
  // The tokens that those of `voters` which were once restored have announced.
  virtual std::vector<uint64_t> TokensOf(const std::vector<NodeId>& voters) const = 0;
  // Whether the primary of `configuration` has announced that it is the primary in this term.
  virtual bool Announced(const Configuration& configuration) const = 0;
  virtual std::vector<EligibleNode> EligibleVoters() const = 0;
  virtual uint64_t MaxEpoch() const = 0;
  // An epoch of at least `least` for `group`. Groups that have lost their primaries together get different ones.
  virtual uint64_t DistinctEpoch(const NodeId& group, uint64_t least) const = 0;
  // The config epoch of the slot's owner; 0 if it has none.
  virtual uint64_t OwnerEpoch(uint16_t slot) const = 0;

 protected:
  ~ClusterView() = default;
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_CLUSTER_VIEW_H_
