// A shard is lost when every one of its nodes has a successor (successors.h) and has been silent for a node timeout.
// Unreachable nodes without a successor may return with their data, so their shard is never lost.
//
// A spare node takes over the slots, without keys, by cluster-replace-lost-shards or CLUSTER REPLACE-LOST-SHARDS. It
// claims them with a new epoch and names the shard in its record, by which all members report the loss and forget the
// shard's nodes.
#ifndef SKEIN_BUS_PLACEMENT_LOST_SHARDS_H_
#define SKEIN_BUS_PLACEMENT_LOST_SHARDS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "bus/placement/access_check.h"
#include "bus/placement/successors.h"
#include "bus/state/configurations.h"
#include "bus/state/epochs.h"
#include "bus/state/gone.h"
#include "bus/state/limits.h"

namespace skein::bus {

class LostShards {
 public:
  // The pointers must outlive this object.
  struct Parts {
    const NodeTable* table;
    OwnState* own;
    const SlotMap* slots;
    Dirty* dirty;
    Epochs* epochs;
    const Promotion* promotion;
    const Successors* successors;
    const Configurations* groups;
    AccessCheck* access;
    Clock clock;
    Outbox* out;
  };
  explicit LostShards(const Parts& parts) : parts_(parts) {}

  // cluster-replace-lost-shards.
  void set_automatic(bool automatic) { automatic_ = automatic; }
  // Call on every tick.
  void Tend();
  // Replies with the number of shards, once all of them have a new owner.
  void On(uint64_t request, const ReplaceLostShardsCommand& c);
  // The node that received the command asks this one to take over.
  void OnMessage(const proto::ReplaceShard& message);

  size_t waiting() const { return requests_.size(); }
  // `place`: the index in `topology` by Node::index.
  void Publish(const std::vector<NodeIndex>& place, Topology* topology) const;

 private:
  struct Shard {
    NodeId id, primary;
    NodeId heir;                 // the spare node that is to take over
    std::string obstacle;        // why it may not, or ""
    bool needs_command = false;  // only an operator may give the data up
    bool operator==(const Shard&) const = default;
  };
  struct Request {
    uint64_t id;
    int64_t until_ms;
    std::vector<NodeId> shards;
  };

  void Assess();
  // The nodes of the shard of `owner` if it is lost, else none.
  std::vector<const Node*> LostNodes(const Node& owner) const;
  const Node* ChooseHeir(const Node& owner, const std::vector<const Node*>& nodes,
                         const std::vector<Shard>& others) const;
  std::string Obstacle(const Node& owner) const;
  void TakeOver(const Shard& shard);
  void CountReplacements();
  void TendRequests();

  const Parts parts_;
  bool automatic_ = false;
  int64_t next_look_ms_ = 0;
  Tracked<std::vector<Shard>, Dirty::kPublish> lost_{parts_.dirty};
  std::vector<Request> requests_;
  uint64_t digest_ = 0;  // of the table, when replacements were last counted
  GoneMemory<NodeId> replaced_{kMaxNodes};
  Tracked<uint64_t, Dirty::kPublish> replacements_{parts_.dirty};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PLACEMENT_LOST_SHARDS_H_
