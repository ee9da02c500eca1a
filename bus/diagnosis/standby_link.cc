#include "bus/diagnosis/standby_link.h"

#include <string>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus {

const proto::NodeStatus::Standby* StandbyLinkOf(std::span<const proto::NodeStatus* const> statuses) {
  // A node that has just restarted has no report, and must not hide an old one.
  const auto rank = [](const proto::NodeStatus::Standby& link) {
    return std::tuple(link.serial(), link.reported(), link.reported() ? ~link.silent_ms() : link.silent_ms());
  };
  const proto::NodeStatus::Standby* newest = nullptr;
  for (const proto::NodeStatus* const status : statuses) {
    if (status == nullptr || !status->has_standby()) continue;
    if (newest == nullptr || rank(status->standby()) > rank(*newest)) newest = &status->standby();
  }
  return newest != nullptr && newest->role() != "primary" ? newest : nullptr;
}

namespace diagnosis {

void CheckStandby(const proto::NodeStatus::Standby* link, Findings* out) {
  constexpr uint64_t kMaxSwitchMs = 5000, kMaxLagMs = 30'000;
  if (link == nullptr) return;
  const auto add = [out](Finding::Severity severity, const char* code, const std::string& text, const char* advice) {
    out->push_back({severity, code, text, advice, {}, "Nothing.", "docs/standby.md#monitoring"});
  };
  if (link->role() == "yielding") {
    if (link->silent_ms() < kMaxSwitchMs) return;
    add(kProblem, "switchover-unfinished",
        "This cluster refuses writes, because a switchover or rejoin has not finished",
        "Run the same skein-admin command again. To undo a switchover instead, add --cancel.");
  } else if (!link->problem().empty()) {
    add(kRisk, "standby-stopped", "The link of this standby has stopped: " + link->problem(),
        "Remove the cause, and start skein-admin standby again if it has exited. The standby keeps its data.");
  } else if (link->lag_ms() >= kMaxLagMs) {
    add(kRisk, "standby-behind", absl::StrCat("This standby is ", link->lag_ms() / 1000, " s behind its source"),
        link->silent_ms() >= kMaxLagMs
            ? "No link is reporting. Start skein-admin standby, or check its log."
            : "Check the log of skein-admin standby. It may be copying slots, or be unable to reach a primary.");
  }
}

}  // namespace diagnosis
}  // namespace skein::bus
