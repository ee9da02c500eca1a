#include "bus/link/alarms.h"

#include <algorithm>

namespace skein::bus {

bool Alarms::Due(const std::string& place, CloseReason reason, AlarmKind kind, int64_t now_ms) {
  if (kind == AlarmKind::kNone) return false;
  auto [at, is_new] = faults_.try_emplace({place, reason});
  Fault& fault = at->second;
  fault.row = is_new || now_ms - fault.last_ms > kRowMs ? 1 : fault.row + 1;
  fault.last_ms = now_ms;
  const bool due = now_ms >= fault.again_ms && (kind == AlarmKind::kAtOnce || fault.row >= kRow);
  if (faults_.size() > kMost) {
    faults_.erase(std::min_element(faults_.begin(), faults_.end(),
                                   [](const auto& a, const auto& b) { return a.second.last_ms < b.second.last_ms; }));
  }
  return due;
}

void Alarms::Said(const std::string& place, CloseReason reason, int64_t now_ms) {
  if (auto at = faults_.find({place, reason}); at != faults_.end()) at->second.again_ms = now_ms + kAgainMs;
}

void Alarms::Over(const std::string& place) {
  if (rejected_.first == place) rejected_ = {};
  const auto first = faults_.lower_bound({place, CloseReason::kNone});
  auto last = first;
  while (last != faults_.end() && last->first.first == place) ++last;
  faults_.erase(first, last);
}

}  // namespace skein::bus
