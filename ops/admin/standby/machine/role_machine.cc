#include "ops/admin/standby/machine/role_machine.h"

#include <charconv>
#include <string_view>

#include "fmt/format.h"
#include "glog/logging.h"

namespace skein::admin::role {
namespace {

constexpr std::string_view kStopLabel = "\nstop ";

void ApplyRole(const SetRole& change, std::optional<SiteView>& view) {
  view = SiteView{view->name, change.role, change.note};
}

}  // namespace

PromotionNote PromotionNote::Parse(const std::string& note) {
  const size_t label = note.rfind(kStopLabel);
  if (label == std::string::npos) return {note};
  int64_t serial = 0;
  const auto parsed = std::from_chars(note.data() + label + kStopLabel.size(), note.data() + note.size(), serial);
  return {note.substr(0, label), parsed.ec == std::errc() ? std::optional(serial) : std::nullopt};
}

std::string PromotionNote::Text() const {
  return stop_serial ? fmt::format("{}{}{}", point, kStopLabel, *stop_serial) : point;
}

bool Replaces(const SiteView& promoted, const SiteView& former) {
  const bool was_promoted_later = former.has_point && former.role.generation >= promoted.role.generation;
  const bool has_resumed = former.role.serial > PromotionNote::Parse(promoted.note).stop_serial.value_or(INT64_MAX);
  return promoted.role.writable() && promoted.role.peer == former.role.cluster && promoted.has_point &&
         !was_promoted_later && !has_resumed;
}

Effect RoleMachine::Handle(const Event& event, LinkTime now) {
  now_ = now;
  std::visit([this](const auto& each) { On(each); }, event);
  while (!plan_.empty()) {
    const auto next = std::move(plan_.front());
    plan_.pop_front();
    if (const Effect* const effect = std::get_if<Effect>(&next)) return pending_ = *effect;
    std::get<std::function<void()>>(next)();
  }
  return pending_ = Finish{result_};
}

void RoleMachine::Change(Party party, ClusterRole role, std::string note) {
  DCHECK(!dry_run_);
  DCHECK(role.cluster == RoleOf(party).cluster);
  DCHECK(role.serial == RoleOf(party).serial || role.serial == RoleOf(party).serial + 1);
  const SetRole change{party, std::move(role), std::move(note)};
  ApplyRole(change, planned_[static_cast<size_t>(party)]);
  Add(change);
}

void RoleMachine::On(const Begin& /*event*/) {
  DCHECK(std::holds_alternative<Finish>(pending_));
  Add(Survey{});
}

void RoleMachine::On(const Surveyed& event) {
  DCHECK(std::holds_alternative<Survey>(pending_) && plan_.empty());
  known_ = planned_ = {event.source, event.target};
  if (event.status.ok() && event.source && event.target) {
    if (event.source->role.cluster == event.target->role.cluster) {
      result_ =
          absl::InvalidArgumentError(event.source->name + " and " + event.target->name + " have the same cluster ID");
      return;
    }
    // Every command takes the last step of an interrupted switchover.
    for (const Party party : {Party::kSource, Party::kTarget}) {
      if (RoleOf(party).HasHandedOverTo(RoleOf(Other(party))) && !dry_run_)
        Change(party, RoleOf(party).Become(kStandbyRole));
    }
  }
  result_ = Plan(event.status);
}

void RoleMachine::On(const Done& event) {
  DCHECK(!std::holds_alternative<Survey>(pending_) && !std::holds_alternative<Finish>(pending_));
  absl::Status status = event.status;
  if (status.ok() && !event.met) {
    const Task& task = std::get<Task>(pending_);
    DCHECK(!task.unmet.ok());
    if (task.pause && now_ < deadline_) {
      plan_.insert(plan_.begin(), {Effect(Pause{*task.pause}), pending_});
      return;
    }
    status = task.unmet;
  }
  if (!status.ok()) {
    plan_.clear();
    planned_ = known_;
    result_ = Recover(status);
    return;
  }
  answer_ = event.answer;
  if (const SetRole* const change = std::get_if<SetRole>(&pending_))
    ApplyRole(*change, known_[static_cast<size_t>(change->party)]);
}

}  // namespace skein::admin::role
