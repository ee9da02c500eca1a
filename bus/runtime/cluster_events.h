// The last things that happened to the cluster as this node saw it (CLUSTER EVENTS). The bus thread's own.
#ifndef SKEIN_BUS_RUNTIME_CLUSTER_EVENTS_H_
#define SKEIN_BUS_RUNTIME_CLUSTER_EVENTS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "bus/api/event_kind.h"

namespace skein::bus {

struct ClusterEvent {
  uint64_t id = 0;  // grows by one with each
  EventKind kind = EventKind::kConfig;
  int64_t unix_ms = 0;  // of the newest
  uint64_t times = 1;   // occurrences folded into this event
  std::string text;
  size_t pattern = 0;  // MessagePattern(text)
};

class ClusterEvents {
 public:
  static constexpr size_t kMaxEvents = 512;
  static constexpr size_t kMaxText = 512;

  static constexpr size_t kUnfolded = 8;
  static constexpr int64_t kFoldWithinMs = 60'000;

  // An exact repetition of the newest event is only counted. Once kUnfolded events have the same pattern, another one
  // within kFoldWithinMs replaces the last of them, so that retries cannot push their cause out of the list.
  void Add(EventKind kind, std::string text, int64_t unix_ms);
  void Clear() { events_.clear(); }
  const std::deque<ClusterEvent>& events() const { return events_; }  // oldest first

 private:
  std::deque<ClusterEvent> events_;
  uint64_t last_id_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_RUNTIME_CLUSTER_EVENTS_H_
