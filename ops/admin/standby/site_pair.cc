#include "ops/admin/standby/site_pair.h"

#include <utility>
#include <variant>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/standby/link_reporter.h"
#include "ops/admin/standby/resume_point.h"
#include "ops/admin/standby/saved_copy.h"

namespace skein::admin {

absl::StatusOr<SitePair> SitePair::Read(const Arguments& arguments) {
  const std::vector<std::string>& operands = arguments.operands();
  SitePair pair;
  if (operands.size() > 1) {
    ASSIGN_OR_RETURN(pair.source_.address, SiteAddress::Read(operands.front(), arguments, Side::kSource));
  }
  ASSIGN_OR_RETURN(pair.target_.address, SiteAddress::Read(operands.back(), arguments, Side::kTarget));
  return pair;
}

absl::Status SitePair::Operand::Update() {
  if (!address) return absl::OkStatus();
  if (site) {
    RETURN_IF_ERROR(site->Refresh());
  } else {
    ASSIGN_OR_RETURN(Site opened, Site::Open(*address));
    site.emplace(std::move(opened));
  }
  RETURN_IF_ERROR(site->Survey());
  view = role::SiteView{site->name(), site->role()};
  if (view->role.serial == 0) return absl::OkStatus();  // A note is stored only with a role.
  ASSIGN_OR_RETURN(view->note, site->ReadNote());
  view->has_point = ResumePoint::Parse(role::PromotionNote::Parse(view->note).point).has_value();
  return absl::OkStatus();
}

role::Surveyed SitePair::SurveyBoth() {
  absl::Status status = source_.Update();
  status.Update(target_.Update());
  return {OutlastingFaults(status), source_.view, target_.view};
}

absl::Status SitePair::Attempt(role::RoleMachine& machine, Output& output, Jobs jobs) {
  for (role::Event event = role::Begin();;) {
    const role::Effect effect = machine.Handle(event, Clock::now());
    if (const auto* const finish = std::get_if<role::Finish>(&effect)) return finish->status;
    if (std::holds_alternative<role::Survey>(effect)) {
      event = SurveyBoth();
    } else {
      role::Done done = Perform(effect, output, jobs);
      done.status = OutlastingFaults(done.status);
      event = std::move(done);
    }
  }
}

role::Done SitePair::Perform(const role::Effect& effect, Output& output, Jobs jobs) {
  if (const auto* const change = std::get_if<role::SetRole>(&effect))
    return {site(change->party).SetRole(change->role, change->note)};
  if (const auto* const task = std::get_if<role::Task>(&effect)) {
    Site& party = site(task->party);
    if (task->job == role::Job::kConfirmRole) return {party.ConfirmRole()};
    if (task->job == role::Job::kCheckCanFollow) return {CheckCanFollow(site(role::Other(task->party)), party)};
    if (task->job == role::Job::kFinishSavedCopies) return {FinishSavedCopies(party, output)};
    return jobs(*task);
  }
  if (const auto* const pause = std::get_if<role::Pause>(&effect)) return {Sleep(pause->length)};
  if (const auto* const report = std::get_if<role::Report>(&effect))
    LinkReporter::ReportEnd(site(report->party), report->problem);
  if (const auto* const warning = std::get_if<role::Warn>(&effect)) output.Warn(warning->text);
  if (const auto* const reach = std::get_if<role::Reach>(&effect)) storage::KillPoint(reach->point);
  return {};
}

role::Done SitePair::NoJob(const role::Task& task) {
  return {absl::InternalError(fmt::format("this command cannot do job {}", static_cast<int>(task.job)))};
}

Site* SitePair::standby() {
  for (Operand* const operand : {&target_, &source_}) {
    if (operand->site && operand->site->role().name == kStandbyRole) return &*operand->site;
  }
  return nullptr;
}

}  // namespace skein::admin
