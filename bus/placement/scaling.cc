// The marks by which a cluster grows and shrinks. They stand in node records, so they are durable and gossiped.
// The engine moves no slots: node/balance does, by these marks.
//
// The stage (topology.h) belongs to a replica group: its primary says it, and a successor inherits it. `leaving`
// belongs to a node, whatever its role.
#include "bus/placement/scaling.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "bus/api/location.h"
#include "bus/placement/idle.h"

namespace skein::bus {
namespace {
constexpr int64_t kScalingLookMs = 250;
}  // namespace

Scaling::Scaling(const NodeTable* table, OwnState* own, const ClusterStatus* status, const Promotion* promotion,
                 EngineOptions* options, Clock clock, Outbox* out)
    : table_(table), own_(own), status_(status), promotion_(promotion), options_(options), clock_(clock), out_(out) {}

void Scaling::On(uint64_t request, const ScaleCommand& c) {
  scale_ = c;
  options_->form_replicas = c.replicas;
  if (options_->form_primaries != 0 && c.primaries != 0) options_->form_primaries = c.primaries;
  out_->Reply(request);
}

void Scaling::On(uint64_t request, MarkCommand c) {
  const GroupStage stage = ToGroupStage(own_->record().group_stage());
  const auto other_primary = [](const auto& node) {
    const Record& record = node->record();
    return !node->self && record.primary() && !record.witness && record.stage != GroupStage::kDraining;
  };
  switch (c) {
    case MarkCommand::kDrainSlots:
      if (!own_->record().primary_id().empty()) {
        return out_->Fail(request, "ERR A replica has no slots: drain its primary, or use CLUSTER DRAIN NODE");
      }
      if (std::none_of(table_->all().begin(), table_->all().end(), other_primary)) {
        return out_->Fail(request, "ERR No other primary is left to take the slots");
      }
      SetStage(GroupStage::kDraining, "gives its slots away: CLUSTER DRAIN");
      break;
    case MarkCommand::kDrainNode:
      if (!own_->record().leaving()) out_->Note(EventKind::kRole, "leaves the cluster: CLUSTER DRAIN NODE");
      own_->SetLeaving(true);
      break;
    case MarkCommand::kCancelDrain:
      if (own_->record().leaving()) out_->Note(EventKind::kRole, "stays in the cluster: CLUSTER DRAIN CANCEL");
      own_->SetLeaving(false);
      if (stage == GroupStage::kDraining) {
        const bool refill = scale_.has_value() && scale_->auto_balance && table_->self()->owner();
        SetStage(refill ? GroupStage::kFilling : GroupStage::kNone, "keeps its slots: CLUSTER DRAIN CANCEL");
      }
      break;
    case MarkCommand::kFilled:
      if (stage != GroupStage::kFilling) return out_->Reply(request);
      SetStage(GroupStage::kSettled, "has its share of the slots");
      break;
  }
  own_->WaitDurable(request);
}

void Scaling::SetStage(GroupStage stage, const char* why) {
  if (ToGroupStage(own_->record().group_stage()) == stage) return;
  own_->SetStage(stage);
  if (why != nullptr) out_->Note(EventKind::kSlots, why);
}

void Scaling::Tend() {
  if (!scale_.has_value() || clock_.now() < next_scaling_look_ms_) return;
  next_scaling_look_ms_ = clock_.now() + kScalingLookMs;
  if (!own_->started() || !status_->ok || own_->cluster().empty() || own_->newcomer() || promotion_->pending()) return;
  if (options_->witness) return SetStage(GroupStage::kNone, nullptr);
  if (scale_->primaries != 0 && options_->form_primaries == 0) TakePartAgain();
  if (!own_->record().primary_id().empty()) return;
  const GroupStage stage = ToGroupStage(own_->record().group_stage());
  if (!scale_->auto_balance || (own_->record().leaving() && own_->slots().claimed().none())) {
    if (IsJoining(stage)) SetStage(GroupStage::kNone, "no longer waits for slots");
  } else if (own_->slots().claimed().any()) {
    if (stage == GroupStage::kNone || stage == GroupStage::kForming) SetStage(GroupStage::kSettled, nullptr);
  } else if (scale_->primaries == 0) {
    if (stage == GroupStage::kNone || stage == GroupStage::kForming) {
      SetStage(GroupStage::kFilling, "waits for its share of the slots");
    }
  } else if (IsJoining(stage)) {
    TendNewGroup();
  } else if (stage == GroupStage::kNone && NextFounder() == table_->self()) {
    SetStage(GroupStage::kForming, "starts a new replica group");
  }
}

// Nodes with different views may have started too many groups. Those with the greatest ids give up.
void Scaling::TendNewGroup() {
  uint32_t ahead = 0, replicas = 0;
  for (const auto& node : table_->all()) {
    ahead += node->keeps_slots() && (node->owner() || node->id() < table_->self()->id());
    replicas += node->record().primary_id == table_->self()->id() && !node->fail && !node->loading;
  }
  if (ahead >= scale_->primaries) {
    SetStage(GroupStage::kNone, "gives up its new replica group: there are enough");
  } else if (replicas >= scale_->replicas) {
    SetStage(GroupStage::kFilling, "has its replicas, and waits for its share of the slots");
  }
}

// A node that has started with keys takes no place unasked, as they may be the only copy. Those of a replica or of a
// drained primary are not, and a cluster that changes its size needs these nodes.
void Scaling::TakePartAgain() {
  const bool drained = table_->self()->record().stage == GroupStage::kDraining && own_->slots().claimed().none();
  if (!drained && own_->PrimaryIn(*table_) == nullptr) return;
  const bool scaling = std::any_of(table_->all().begin(), table_->all().end(), [](const auto& node) {
    const Record& record = node->record();
    return record.leaving || record.stage == GroupStage::kDraining || record.stage == GroupStage::kForming;
  });
  if (!scaling) return;
  options_->form_primaries = scale_->primaries;
  own_->SetMayForm(true);
}

// As when a cluster forms, nothing starts before all nodes are there: only then can the groups be spread well.
const Node* Scaling::NextFounder() const {
  if (!scale_.has_value() || !scale_->auto_balance) return nullptr;
  std::vector<Location> primaries, spares;
  std::vector<const Node*> idle;
  std::vector<bool> followed(table_->places(), false);
  uint32_t staying = 0;
  for (const auto& node : table_->all()) {
    const Record& record = node->record();
    staying += !node->fail && !record.leaving && !record.witness;
    if (const Node* primary = table_->PrimaryOf(*node)) followed[primary->index] = true;
    if (node->keeps_slots()) {
      primaries.push_back(node->location());
    } else if (IsIdle(*node, *own_, *promotion_) && MayTakePart(*node) && record.stage == GroupStage::kNone &&
               !record.leaving) {
      idle.push_back(node.get());
      spares.push_back(node->location());
    }
  }
  if (primaries.size() >= scale_->primaries || staying < scale_->primaries * (1 + scale_->replicas) || idle.empty()) {
    return nullptr;
  }
  return std::ranges::min(idle, {}, [&](const Node* node) {
    const Location location = node->location();
    const Neighbors near = Neighbors::Of(location, spares);
    // The fullest domain leaves the most nodes elsewhere, as replicas.
    return std::tuple(!followed[node->index], Neighbors::Of(location, primaries).VoterCost(scale_->primaries),
                      spares.size() - near.zone, spares.size() - near.host);
  });
}

}  // namespace skein::bus
