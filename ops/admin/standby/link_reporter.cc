#include "ops/admin/standby/link_reporter.h"

#include <utility>
#include <vector>

#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/standby/resume_point.h"

namespace skein::admin {
namespace {

constexpr std::chrono::milliseconds kLinkReportPause(200);

std::vector<absl::StatusOr<Reply>> SendLinkReport(Site& standby, const std::vector<Address>& nodes,
                                                  std::string_view turn, int64_t lag_ms, std::string_view problem) {
  static const uint64_t process = RandomPosition();
  const int64_t generation = standby.role().writable() ? 0 : standby.role().generation;
  return standby.CallAll(nodes, {"STANDBY", "REPORT", std::to_string(generation), std::to_string(process), turn,
                                 std::to_string(lag_ms), problem});
}

absl::Status AnotherLinkRuns(const Site& standby) {
  return absl::UnavailableError("another skein-admin is working on the standby " + standby.name());
}

}  // namespace

void LinkReporter::Linger() {
  if (task_.status().ok() || Clock::now() < next_lingering_) return;
  task_.Stop();
  next_lingering_ = Clock::now() + kLinkReportPause;
  if (const absl::StatusOr<Address> arbiter = standby_.FirstPrimary(); arbiter.ok())
    SendLinkReport(standby_, {*arbiter}, "LINGER", -1, "");
}

void LinkReporter::Leave() {
  task_.Stop();
  if (std::exchange(started_, false)) ReportEnd(standby_, "");
}

void LinkReporter::ReportEnd(Site& standby, std::string_view problem) {
  const std::vector<Address> nodes = standby.LiveNodes();
  const std::vector<absl::StatusOr<Reply>> replies = SendLinkReport(standby, nodes, "LEAVE", -1, problem);
  // An idle connection may have been closed long ago, and no later report makes up for this one.
  std::vector<Address> missed;
  for (size_t i = 0; i < nodes.size() && !problem.empty(); ++i) {
    if (!replies[i].ok() && ErrorOf(replies[i].status()) == ServerError::kNone) missed.push_back(nodes[i]);
  }
  SendLinkReport(standby, missed, "LEAVE", -1, problem);
}

absl::Status LinkReporter::Start(bool displace) {
  ASSIGN_OR_RETURN(const Address arbiter, standby_.FirstPrimary());
  constexpr int64_t kRefused = 0, kShared = 2;
  // The nodes wait for three seconds after a link has fallen silent, so only one that is still working takes longer.
  const Clock::time_point deadline = Clock::now() + std::chrono::seconds(5);
  for (const char* turn = displace ? "TAKE" : "ASK";; turn = "ASK") {
    ASSIGN_OR_RETURN(const Reply granted, SendLinkReport(standby_, {arbiter}, turn, -1, "").front());
    if (granted.integer == kRefused) return AnotherLinkRuns(standby_);
    if (granted.integer != kShared) break;
    if (Clock::now() >= deadline)
      return absl::UnavailableError("another skein-admin is still sending changes to the standby " + standby_.name());
    RETURN_IF_ERROR(Sleep(std::chrono::milliseconds(20)));
  }
  started_ = true;
  return task_.Start("report", kLinkReportPause, [this] { return Report(); });
}

void LinkReporter::Update(std::optional<Clock::time_point> complete, std::string problem) {
  const storage::MutexLock lock(&mutex_);
  complete_ = complete;
  problem_ = std::move(problem);
}

absl::Status LinkReporter::Report() {
  if (Clock::now() >= next_refresh_) {
    if (absl::Status found = standby_.Refresh(); absl::IsFailedPrecondition(found)) return found;
    next_refresh_ = Clock::now() + std::chrono::seconds(2);
  }
  int64_t lag_ms = -1;
  std::string problem;
  {
    const storage::MutexLock lock(&mutex_);
    if (complete_) lag_ms = std::chrono::ceil<std::chrono::milliseconds>(Clock::now() - *complete_).count();
    problem = problem_;
  }
  std::vector<Address> others = standby_.LiveNodes();
  if (const absl::StatusOr<Address> arbiter = standby_.FirstPrimary(); arbiter.ok()) {
    const absl::StatusOr<Reply> granted = SendLinkReport(standby_, {*arbiter}, "ASK", lag_ms, problem).front();
    if (granted.ok() && granted->integer == 0) return AnotherLinkRuns(standby_);
    if (!absl::IsUnavailable(granted.status())) RETURN_IF_ERROR(OutlastingFaults(granted.status()));
    std::erase(others, *arbiter);
  }
  SendLinkReport(standby_, others, "TAKE", lag_ms, problem);  // A node that misses a report gets the next one.
  return absl::OkStatus();
}

}  // namespace skein::admin
