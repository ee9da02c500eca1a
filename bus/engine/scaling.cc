// The marks by which a cluster grows and shrinks. They stand in node records, so they are durable and gossiped, and a
// release that does not know them relays them. The engine moves no slots: node/balance does, by these marks.
//
// The stage (topology.h) belongs to a replica group: its primary says it, and a successor inherits it. `leaving`
// belongs to a node, whatever its role.
#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>
#include <vector>

#include "bus/engine/core.h"

namespace skein::bus {
namespace {
constexpr int64_t kScalingLookMs = 250;
}  // namespace

void EngineCore::On(uint64_t request, const ScaleCommand& c) {
  scale_ = c;
  options_.form_replicas = c.replicas;
  if (options_.form_primaries != 0 && c.primaries != 0) options_.form_primaries = c.primaries;
  Reply(request);
}

void EngineCore::On(uint64_t request, MarkCommand c) {
  const GroupStage stage = ToGroupStage(own_.group_stage());
  const auto other_primary = [](const auto& node) {
    const Record& record = node->record();
    return !node->self && record.primary() && record.stage != GroupStage::kDraining;
  };
  switch (c) {
    case MarkCommand::kDrainSlots:
      if (!own_.primary_id().empty()) {
        return Fail(request, "ERR A replica has no slots: drain its primary, or use CLUSTER DRAIN NODE");
      }
      if (std::none_of(table_.all().begin(), table_.all().end(), other_primary)) {
        return Fail(request, "ERR No other primary is left to take the slots");
      }
      SetStage(GroupStage::kDraining, "gives its slots away: CLUSTER DRAIN");
      break;
    case MarkCommand::kDrainNode:
      if (!own_.leaving()) Note(EventKind::kRole, "leaves the cluster: CLUSTER DRAIN NODE");
      own_.set_leaving(true);
      break;
    case MarkCommand::kCancelDrain:
      if (own_.leaving()) Note(EventKind::kRole, "stays in the cluster: CLUSTER DRAIN CANCEL");
      own_.clear_leaving();
      if (stage == GroupStage::kDraining) {
        const bool refill = scale_.has_value() && scale_->auto_balance && self_->owner();
        SetStage(refill ? GroupStage::kFilling : GroupStage::kNone, "keeps its slots: CLUSTER DRAIN CANCEL");
      }
      break;
    case MarkCommand::kFilled:
      if (stage != GroupStage::kFilling) return Reply(request);
      SetStage(GroupStage::kSettled, "has its share of the slots");
      break;
  }
  WaitDurable(request);
}

void EngineCore::SetStage(GroupStage stage, const char* why) {
  if (ToGroupStage(own_.group_stage()) == stage) return;
  own_.set_group_stage(static_cast<uint32_t>(stage));
  OwnChanged();
  if (why != nullptr) Note(EventKind::kSlots, why);
}

void EngineCore::TendScaling() {
  if (!scale_.has_value() || now() < next_scaling_look_ms_) return;
  next_scaling_look_ms_ = now() + kScalingLookMs;
  if (!started() || !ok_ || cluster_.empty() || newcomer_ || promote_epoch_ != 0) return;
  if (scale_->primaries != 0 && options_.form_primaries == 0) TakePartAgain();
  if (!own_.primary_id().empty()) return;
  const GroupStage stage = ToGroupStage(own_.group_stage());
  if (!scale_->auto_balance || (own_.leaving() && own_claims_.none())) {
    if (IsJoining(stage)) SetStage(GroupStage::kNone, "no longer waits for slots");
  } else if (own_claims_.any()) {
    if (stage == GroupStage::kNone || stage == GroupStage::kForming) SetStage(GroupStage::kSettled, nullptr);
  } else if (scale_->primaries == 0) {
    if (stage == GroupStage::kNone || stage == GroupStage::kForming) {
      SetStage(GroupStage::kFilling, "waits for its share of the slots");
    }
  } else if (IsJoining(stage)) {
    TendNewGroup();
  } else if (stage == GroupStage::kNone && NextFounder() == self_) {
    SetStage(GroupStage::kForming, "starts a new replica group");
  }
}

// Nodes with different views may have started too many groups. Those with the greatest ids give up.
void EngineCore::TendNewGroup() {
  uint32_t ahead = 0, replicas = 0;
  for (const auto& node : table_.all()) {
    ahead += node->keeps_slots() && (node->owner() || node->id() < self_->id());
    replicas += node->record().primary_id == self_->id() && !node->fail && !node->loading;
  }
  if (ahead >= scale_->primaries) {
    SetStage(GroupStage::kNone, "gives up its new replica group: there are enough");
  } else if (replicas >= scale_->replicas) {
    SetStage(GroupStage::kFilling, "has its replicas, and waits for its share of the slots");
  }
}

// A node that has started with keys takes no place unasked, as they may be the only copy. Those of a replica or of a
// drained primary are not, and a cluster that changes its size needs these nodes.
void EngineCore::TakePartAgain() {
  const bool drained = self_->record().stage == GroupStage::kDraining && own_claims_.none();
  if (!drained && Primary() == nullptr) return;
  const bool scaling = std::any_of(table_.all().begin(), table_.all().end(), [](const auto& node) {
    const Record& record = node->record();
    return record.leaving || record.stage == GroupStage::kDraining || record.stage == GroupStage::kForming;
  });
  if (!scaling) return;
  options_.form_primaries = scale_->primaries;
  own_.set_may_form(true);
  OwnChanged();
}

// As when a cluster forms, nothing starts before all nodes are there: only then can the zones be chosen well.
const Node* EngineCore::NextFounder() const {
  if (!scale_.has_value() || !scale_->auto_balance) return nullptr;
  struct InZone {
    int primaries = 0, idle = 0;
  };
  std::map<std::string_view, InZone> zones;
  std::vector<const Node*> idle;
  std::vector<bool> followed(table_.places(), false);
  uint32_t groups = 0, staying = 0;
  for (const auto& node : table_.all()) {
    const Record& record = node->record();
    staying += !node->fail && !record.leaving;
    if (const Node* primary = table_.PrimaryOf(*node)) followed[primary->index] = true;
    if (node->keeps_slots()) {
      ++groups;
      ++zones[record.zone].primaries;
    } else if (IsIdle(*node) && MayTakePart(*node) && record.stage == GroupStage::kNone && !record.leaving) {
      idle.push_back(node.get());
      ++zones[record.zone].idle;
    }
  }
  if (groups >= scale_->primaries || staying < scale_->primaries * (1 + scale_->replicas) || idle.empty()) {
    return nullptr;
  }
  return *std::min_element(idle.begin(), idle.end(), [&](const Node* a, const Node* b) {
    const auto rank = [&](const Node* node) {
      const InZone& zone = zones[node->record().zone];
      return std::tuple(!followed[node->index], zone.primaries, -zone.idle);
    };
    return rank(a) < rank(b);
  });
}

}  // namespace skein::bus
