#include "node/log/repeat_filter.h"

#include "absl/strings/str_cat.h"
#include "bus/util/message_pattern.h"

namespace skein::node {

bool RepeatFilter::Admit(int severity, std::string_view message, int64_t now_ms) {
  const size_t pattern = bus::MessagePattern(message);
  if (windows_.size() >= kMaxPatterns && !windows_.contains(pattern)) return true;
  const auto [entry, added] = windows_.try_emplace(pattern);
  Window& window = entry->second;
  if (added) window.start_ms = now_ms;
  if (++window.seen <= window.allowed) return true;
  window.severity = severity;
  window.last = message.substr(0, kMaxText);
  window.last_ms = now_ms;
  return false;
}

std::vector<RepeatFilter::Summary> RepeatFilter::TakeSummaries(int64_t now_ms, bool all) {
  std::vector<Summary> summaries;
  for (auto next = windows_.begin(); next != windows_.end();) {
    const auto entry = next++;
    Window& window = entry->second;
    if (!all && now_ms - window.start_ms < kWindowMs) continue;
    if (window.seen > window.allowed) {
      summaries.push_back(
          {window.severity, absl::StrCat("repeated ", window.seen - window.allowed, " more times, last ",
                                         (now_ms - window.last_ms) / 1000, " s ago: ", window.last)});
    }
    if (window.seen > kBurst) {
      window.start_ms = now_ms;
      window.allowed = window.seen = 0;
    } else {
      windows_.erase(entry);
    }
  }
  return summaries;
}

}  // namespace skein::node
