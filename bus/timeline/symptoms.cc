#include "bus/timeline/symptoms.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace skein::bus::timeline {

void Symptoms::Add(Draft draft, int64_t due_ms) {
  if (pending_.size() < kEnough) pending_.push_back({std::move(draft), due_ms});
}

int64_t Symptoms::Tick(const EntrySet& entries, int64_t now_ms, int64_t unix_ms, std::vector<Draft>* out) {
  const auto is_recent = [unix_ms](const EntryPtr& entry) {
    return static_cast<Section>(entry->section()) == Section::kClients &&
           std::abs(unix_ms - entry->unix_ms()) < kPeriodMs;
  };
  for (; !pending_.empty() && pending_.front().due_ms <= now_ms; pending_.pop_front()) {
    if (std::cmp_less(std::ranges::count_if(entries.List(), is_recent), kEnough))
      out->push_back(std::move(pending_.front().draft));
  }
  return pending_.empty() ? INT64_MAX : pending_.front().due_ms;
}

}  // namespace skein::bus::timeline
