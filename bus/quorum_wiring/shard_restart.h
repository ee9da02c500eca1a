// Restarts a shard after all its in-sync copies have been lost, under write-commit in-sync or with
// cluster-replace-lost-shards.
//
// Each node of the group that has no in-sync copy reports this to the others. Once the nodes of all members have
// reported a loss, the node with the best data fetches what the others have beyond it, and proposes itself as the only
// member. The voters decide on that proposal as on any other change, so only one node can succeed, and a node with an
// outdated configuration cannot.
//
// A primary that has lost its copy does the same if the only members left are replicas that are never promoted. It
// first fetches every record of one of them, so nothing is given up.
#ifndef SKEIN_BUS_QUORUM_WIRING_SHARD_RESTART_H_
#define SKEIN_BUS_QUORUM_WIRING_SHARD_RESTART_H_

#include <cstdint>
#include <map>
#include <vector>

#include "bus/placement/successors.h"
#include "bus/quorum_wiring/quorum_group.h"

namespace skein::bus {

class ShardRestart {
 public:
  // The pointers must outlive this object.
  struct Parts {
    const NodeTable* table;
    const Successors* successors;
    const EngineOptions* options;
    const QuorumView* view;
    QuorumGroup* group;
    Outbox* out;
  };
  explicit ShardRestart(const Parts& parts) : parts_(parts) {}

  // cluster-replace-lost-shards.
  void set_automatic(bool automatic) { automatic_ = automatic; }
  void OnReport(const CopyReport& report);
  void OnMessage(const Node& from, const proto::CopyState::Loss& loss);
  // Returns whether this node is restarting the shard, and so must propose nothing else.
  bool Tend();

  // Whether the copy of `member` is known to be gone, or to lack committed records.
  bool IsLost(const quorum::Member& member) const;

 private:
  struct Notice {
    proto::CopyState::Loss loss;
    int64_t at_ms = 0;
  };

  // Reports this node's loss, and sets `lost_` if this node must restart the shard.
  void Look(const quorum::ConfigurationPtr& newest);
  // Whether this node is the primary, and may continue with the records of `kept_`.
  bool ContinuesFromKept(const quorum::Configuration& newest) const;
  void Announce(const quorum::Configuration& newest, const std::vector<NodeId>& nodes, bool fetching);
  // Returns the node that should restart the shard. The ID is empty while a running node has not answered, or if no
  // node may lead.
  NodeId ChooseHeir(const quorum::Configuration& newest, const std::vector<NodeId>& nodes) const;

  const Parts parts_;
  bool automatic_ = false, emptied_ = false;
  uint64_t offset_ = 0, epoch_ = 0;   // see proto::CopyState::Loss
  quorum::Member last_in_sync_;       // this node's copy when it was last a member
  std::map<NodeId, Notice> notices_;  // of the group's nodes, including this one
  quorum::ConfigurationPtr lost_;     // the configuration that this node proposes to replace
  std::vector<quorum::Member> kept_;  // its members that are not lost
  int64_t next_look_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_QUORUM_WIRING_SHARD_RESTART_H_
