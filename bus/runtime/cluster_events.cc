#include "bus/runtime/cluster_events.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "bus/util/message_pattern.h"

namespace skein::bus {

void ClusterEvents::Add(EventKind kind, std::string text, int64_t unix_ms) {
  if (text.size() > kMaxText) text.resize(kMaxText);
  if (!events_.empty() && events_.back().kind == kind && events_.back().text == text) {
    ++events_.back().times;
    events_.back().unix_ms = unix_ms;
    return;
  }
  const size_t pattern = MessagePattern(text);
  const auto similar = [&](const ClusterEvent& event) { return event.kind == kind && event.pattern == pattern; };
  uint64_t times = 1;
  if (static_cast<size_t>(std::ranges::count_if(events_, similar)) >= kUnfolded) {
    const auto last = std::find_if(events_.rbegin(), events_.rend(), similar);
    if (unix_ms - last->unix_ms <= kFoldWithinMs) {
      times += last->times;
      events_.erase(std::prev(last.base()));
    }
  }
  if (events_.size() == kMaxEvents) events_.pop_front();
  events_.push_back({++last_id_, kind, unix_ms, times, std::move(text), pattern});
}

}  // namespace skein::bus
