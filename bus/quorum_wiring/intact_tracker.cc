#include "bus/quorum_wiring/intact_tracker.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace skein::bus {

void IntactTracker::OnConfiguration(const quorum::ConfigurationPtr& next, const quorum::Member& self) {
  const quorum::ConfigurationPtr previous = std::exchange(newest_, next);
  if (previous != nullptr && previous->term == next->term) return;
  const uint64_t previous_epoch = std::exchange(elected_epoch_, next->epoch);
  verified_ = false;
  if (previous == nullptr) return;
  const auto sequence = [](const quorum::Configuration& c) {
    return std::tie(c.group, c.version.generation, c.version.founder, c.takeovers);
  };
  // A voter that was rolled back can elect a copy that had been removed, and that copy does not know of its removal.
  const bool ordinary = !previous->ended && sequence(*previous) == sequence(*next) &&
                        std::ranges::count(previous->members, next->primary, &quorum::Member::node) != 0;
  doubts_ = next->primary != self.node && (doubts_ || !ordinary);
  resumed_term_ = ordinary && previous->primary == self.node && log_epoch_ == previous_epoch ? previous->term : 0;
  if (!ordinary || !next->HasMember(self) || own_.from.empty()) {
    own_ = {};
    return;
  }
  own_.term = next->term;
  if (own_.epochs.size() >= IntactHistory::kMaxEpochs) own_.epochs.erase(own_.epochs.begin());
  own_.epochs.push_back(previous_epoch);
}

void IntactTracker::OnReport(const CopyReport& report) {
  ends_.clear();
  log_epoch_ = report.logs.empty() ? 0 : std::ranges::min(report.logs, {}, &LogTip::epoch).epoch;
  if (report.logs.size() > IntactHistory::kMaxLogs) return;
  for (const LogTip& log : report.logs) ends_.push_back(log.end);
}

void IntactTracker::OnVerified(const Node* primary) {
  if (ends_.empty() || std::exchange(verified_, true)) return;
  own_ = Of(primary);
  if (own_.from.size() != ends_.size() || own_.term != newest_->term) own_ = {.from = ends_};
  doubts_ = false;
}

IntactHistory IntactTracker::Announcement(const IntactHistory& saved) const {
  return own_.from.empty() && resumed_term_ != 0 && saved.term == resumed_term_ ? saved : own_;
}

IntactHistory IntactTracker::Of(const Node* primary) const {
  if (primary == nullptr || newest_ == nullptr || newest_->ended || doubts_) return {};
  const Record& record = primary->record();
  const bool repeated = record.primary() && record.elected_epoch == elected_epoch_;
  return record.intact_history.term == newest_->term || repeated ? record.intact_history : IntactHistory();
}

}  // namespace skein::bus
