#include "bus/quorum/copy_lag.h"

#include <algorithm>
#include <functional>

#include "bus/state/configuration.h"

namespace skein::bus::quorum {
namespace {

constexpr int64_t kFirstProbationMs = 500;
// A copy that has behaved for this many of the longest probations starts afresh.
constexpr int64_t kForgetAfter = 4;

}  // namespace

bool Reaches(const Progress& progress, const Progress& goal) {
  return !goal.empty() && std::ranges::equal(progress, goal, std::greater_equal<>());
}

bool Lag::Update(const Progress& progress, const Progress& goal, int64_t now_ms) {
  if (!goal_.empty() && !Reaches(progress, goal_)) {
    open_ms_ = now_ms - since_ms_;
    return false;
  }
  took_ms_ = open_ms_;
  open_ms_ = 0;
  since_ms_ = now_ms;
  goal_ = Reaches(progress, goal) ? Progress() : goal;
  return true;
}

int64_t Lag::AgeMs(int64_t seen_ms) const { return goal_.empty() ? 0 : std::max<int64_t>(0, seen_ms - since_ms_); }

void Probation::Add(const NodeId& node, int64_t now_ms, int64_t max_ms) {
  std::erase_if(entries_, [&](const Entry& entry) { return now_ms - entry.until_ms > kForgetAfter * max_ms; });
  auto entry = std::ranges::find(entries_, node, &Entry::node);
  if (entry == entries_.end()) {
    if (entries_.size() >= kMaxMembers) entries_.erase(entries_.begin());
    entry = entries_.insert(entries_.end(), {node, kFirstProbationMs / 2, 0});
  }
  entry->duration_ms = std::min(2 * entry->duration_ms, max_ms);
  entry->until_ms = now_ms + entry->duration_ms;
}

bool Probation::Bars(const NodeId& node, int64_t now_ms) const {
  const auto entry = std::ranges::find(entries_, node, &Entry::node);
  return entry != entries_.end() && now_ms < entry->until_ms;
}

}  // namespace skein::bus::quorum
