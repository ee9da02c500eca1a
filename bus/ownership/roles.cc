// Whom this node follows: CLUSTER REPLICATE, a primary that was replaced, a primary that stands down.
#include "absl/strings/str_cat.h"
#include "bus/engine/core.h"

namespace skein::bus {

void EngineCore::On(uint64_t request, const ReplicateCommand& c) {
  if (!c.id.has_value()) {
    if (own_.record.primary_id().empty()) return out_.Fail(request, "ERR This node has just become a primary");
    // Its former group may still need its voting right (voting_right.h).
    const Node* const primary = Primary();
    const bool yielding = right_.ToBeYielded(self_->id()) && primary != nullptr && primary->owner();
    if (yielding || FailoverInProgress()) {
      return out_.Fail(request, "ERR A failover is in progress in this shard: try again when it has ended");
    }
    own_.record.clear_primary_id();
    own_.record.set_shard_id(NodeId::Make(&random_).Bytes());
    dirty_.publish = dirty_.urgent = true;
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
  if (own_.record.primary_id().empty() &&
      (own_.claims.any() || self_->owned != 0 || c.has_keys || IncomingSlots(own_.transfers).any())) {
    return out_.Fail(request, "ERR To set a master the node must be empty and without assigned slots.");
  }
  if (own_.record.primary_id() != node->id().bytes()) Follow(node, "CLUSTER REPLICATE");
  own_.WaitDurable(request);
}

bool EngineCore::FailoverInProgress() const {
  return promotion_.pending() || candidacy_.active() || failover_.requested();
}

void EngineCore::Follow(Node* primary, const std::string& why) {
  own_.record.set_primary_id(primary->id().Bytes());
  own_.record.set_shard_id(primary->record().shard_id.Bytes());
  own_.record.set_own_electorate(false);
  own_.record.clear_witnesses();
  own_.record.clear_group_stage();
  own_.migrating.clear();
  own_.importing.clear();
  transfers_.Drop();
  candidacy_.Cancel();
  promotion_.ForgetVictory();
  promotion_.Cancel();
  electorate_.ClearPast();
  own_.stand_down = false;
  // Until the data plane says otherwise.
  data_.age_ms = -1;
  self_->loading |= self_->record().primary();
  for (const auto& node : table_.all()) table_.confirmed_ms(*node) = table_.agreed_ms(*node) = 0;
  own_.Changed();
  dirty_.publish = dirty_.urgent = true;
  Note(EventKind::kRole, absl::StrCat("replica of ", Name(*primary), ": ", why));
}

Node* EngineCore::GroupOwner() const {
  Node* best = nullptr;
  for (const auto& node : table_.all()) {
    if (node->self || !node->owner() || node->record().shard_id.bytes() != own_.record.shard_id()) continue;
    if (best == nullptr || node->record().config_epoch > best->record().config_epoch) best = node.get();
  }
  return best;
}

// All slots are gone to others, one of them of our group: it has taken our place.
void EngineCore::StandDown() {
  own_.stand_down = false;
  Node* owner = GroupOwner();
  if (owner == nullptr) return;
  right_.Replaced(self_->id());
  Follow(owner, absl::StrCat("it has taken over with epoch ", owner->record().config_epoch));
}

// A replica stays with its group: it follows whoever took its primary's place, and never another replica.
// So does a primary without slots: its successor may have none either, before or after a migration.
void EngineCore::TendRole() {
  if (own_.started() && self_->record().primary() && own_.record.primary_id().empty() && own_.claims.none() &&
      own_.importing.empty()) {
    if (Node* successor = rules_.SuccessorOf(*self_)) {
      right_.Replaced(self_->id());
      Follow(successor, "it was elected in the place of this node");
    }
    return;
  }
  Node* primary = Primary();
  if (primary == nullptr || promotion_.pending() || own_.record.primary_id() != primary->id().bytes()) return;
  if (!primary->record().primary()) {
    Node* next = table_.PrimaryOf(*primary);
    if (next != nullptr && !next->self && next->record().primary()) {
      Follow(next, absl::StrCat("its primary ", Name(*primary), " is a replica of it"));
    }
    return;
  }
  if (primary->owned == 0 && !primary->record().claims.empty()) {
    if (Node* owner = GroupOwner(); owner != nullptr && owner != primary) {
      return Follow(owner, absl::StrCat("it has taken over from ", Name(*primary)));
    }
  }
  if (primary->owned == 0) {
    if (Node* next = rules_.SuccessorOf(*primary))
      return Follow(next, absl::StrCat("it has taken over from ", Name(*primary)));
  }
  if (own_.record.shard_id() != primary->record().shard_id.bytes()) {
    own_.record.set_shard_id(primary->record().shard_id.Bytes());
    own_.Changed();
  }
}

}  // namespace skein::bus
