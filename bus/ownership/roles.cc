#include "bus/ownership/roles.h"

#include "absl/strings/str_cat.h"
#include "bus/ownership/ownership.h"

namespace skein::bus {

void Roles::On(uint64_t request, const ReplicateCommand& c, bool failover_in_progress) {
  if (!c.id.has_value()) {
    if (own_.record().primary_id().empty()) return out_.Fail(request, "ERR This node has just become a primary");
    // Its former group may still need its voting right (voting_right.h).
    const Node* const primary = own_.PrimaryIn(table_);
    const bool yielding = right_.ToBeYielded(self()->id()) && primary != nullptr && primary->owner();
    if (yielding || failover_in_progress) {
      return out_.Fail(request, "ERR A failover is in progress in this shard: try again when it has ended");
    }
    own_.StartShard(NodeId::Make(&random_));
    Note(EventKind::kRole, "primary of a new shard: CLUSTER REPLICATE NO ONE");
    return own_.WaitDurable(request);
  }
  Node* node = table_.FindHex(*c.id);
  if (node == nullptr) return out_.Fail(request, absl::StrCat("ERR Unknown node ", *c.id));
  if (node->self) return out_.Fail(request, "ERR Can't replicate myself");
  if (!node->record().primary()) return out_.Fail(request, "ERR I can only replicate a master, not a replica.");
  if (node->record().databases > options_.databases) {
    return out_.Fail(request, absl::StrCat("ERR The primary has ", node->record().databases,
                                           " databases: set cluster-databases to at least that and restart this node"));
  }
  if (own_.record().primary_id().empty() &&
      (own_.slots().claimed().any() || self()->owned != 0 || c.has_keys || IncomingSlots(own_.transfers()).any())) {
    return out_.Fail(request, "ERR To set a master the node must be empty and without assigned slots.");
  }
  if (own_.record().primary_id() != node->id().bytes()) Follow(node, "CLUSTER REPLICATE");
  own_.WaitDurable(request);
}

void Roles::Follow(Node* primary, const std::string& why) {
  // Imported slots stay under the old lease until the data plane has closed them.
  if (!own_.importing().empty()) GiveUp({}, {});
  own_.Follow(primary->record());
  events_.OnFollow();
  promotion_.ForgetVictory();
  promotion_.Cancel();
  electorate_.ClearPast();
  // Until the data plane says otherwise.
  data_.age_ms = -1;
  if (self()->record().primary()) table_.SetLoading(self(), true);
  for (const auto& node : table_.all()) table_.confirmed_ms(*node) = table_.agreed_ms(*node) = 0;
  Note(EventKind::kRole, absl::StrCat("replica of ", Name(*primary), ": ", why));
}

Node* Roles::GroupOwner() const {
  Node* best = nullptr;
  for (const auto& node : table_.all()) {
    if (node->self || !node->owner() || node->record().shard_id.bytes() != own_.record().shard_id()) continue;
    if (best == nullptr || node->record().config_epoch > best->record().config_epoch) best = node.get();
  }
  return best;
}

// All slots are gone to others, one of them of our group: it has taken our place.
void Roles::StandDown() {
  own_.set_standing_down(false);
  Node* owner = GroupOwner();
  if (owner == nullptr) return;
  right_.Replaced(self()->id());
  Follow(owner, absl::StrCat("it has taken over with epoch ", owner->record().config_epoch));
}

void Roles::GiveUp(const SlotSet& slots, std::vector<Waiting> waiting) { ownership_.GiveUp(slots, std::move(waiting)); }

}  // namespace skein::bus
