#include "bus/placement/access_check.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/diagnosis/access_rules.h"

namespace skein::bus {
namespace {
constexpr int64_t kCompareEveryMs = 500;
constexpr int64_t kComparisonLastsMs = 1500;
// A change of users reaches the nodes one by one, which should not rearrange the spare nodes.
constexpr int64_t kWithdrawAfterMs = 2000;
}  // namespace

bool AccessCheck::MayCopyFrom(const Node& primary) {
  if (!options_.checks_access) return true;
  if (source_ != primary.id()) {
    if (unanswered_ != 0) return false;
    source_ = primary.id();
    next_ask_ms_ = allowed_until_ms_ = 0;
  }
  Ask();
  return now() < allowed_until_ms_;
}

bool AccessCheck::MayTakeSlots() {
  const Node* model = nullptr;
  for (const auto& node : table_.all()) {
    if (node->self || !node->owner() || !node->reachable()) continue;
    if (model == nullptr || node->id() == source_) model = node.get();
  }
  return model == nullptr || MayCopyFrom(*model);
}

void AccessCheck::Tend() {
  if (refusal_.empty()) return;
  const Node* const source = table_.Find(source_);
  if (source == nullptr || source->fail || !source->keeps_slots() || self()->owner() ||
      self()->record().primary_id == source_) {
    return SetRefusal("");
  }
  if (own_.record().may_form() && now() - refused_since_ms_ >= kWithdrawAfterMs) {
    withdrawn_ = true;
    own_.SetMayForm(false);
  }
  Ask();
}

void AccessCheck::Ask() {
  if (unanswered_ != 0 || now() < next_ask_ms_) return;
  next_ask_ms_ = now() + kCompareEveryMs;
  unanswered_ = 2;
  const auto into = [this](std::optional<std::string>* place) {
    return [this, place](std::optional<std::string> status) {
      *place = std::move(status);
      if (--unanswered_ == 0) Compare();
    };
  };
  inquiries_.Ask(self()->id(), into(&own_status_));
  inquiries_.Ask(source_, into(&source_status_));
}

void AccessCheck::Compare() {
  allowed_until_ms_ = 0;
  proto::NodeStatus own, source;
  if (!own_status_.has_value() || !source_status_.has_value() || !own.ParseFromString(*own_status_) ||
      !source.ParseFromString(*source_status_)) {
    return;
  }
  SetRefusal(WhyWeaker(own, source));
  if (refusal_.empty()) allowed_until_ms_ = now() + kComparisonLastsMs;
}

void AccessCheck::SetRefusal(std::string why) {
  if (why == refusal_) return;
  if (refusal_.empty()) refused_since_ms_ = now();
  refusal_ = std::move(why);
  if (!refusal_.empty()) {
    const Node* const source = table_.Find(source_);
    Note(EventKind::kRole,
         absl::StrCat("takes no data automatically while its own access rules are weaker: ", refusal_,
                      ". Give it the users and passwords of ", source != nullptr ? Name(*source) : source_.Hex()));
  } else if (std::exchange(withdrawn_, false)) {
    own_.SetMayForm(true);
  }
}

}  // namespace skein::bus
