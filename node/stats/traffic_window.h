// Turns the counters of one loop into recent rates. It takes samples only when it is asked, so it costs an idle node
// nothing.
#ifndef SKEIN_NODE_STATS_TRAFFIC_WINDOW_H_
#define SKEIN_NODE_STATS_TRAFFIC_WINDOW_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/api/diagnostics.h"
#include "node/stats/traffic.h"

namespace skein::node {

// Totals since the statistics were reset.
struct TrafficCounts {
  // Durations with their counts, in ascending order. They are in cycles, because a recalibration of the cycle counter
  // would move old events between buckets of time.
  using Durations = std::vector<std::pair<uint64_t, uint64_t>>;
  struct Command {
    uint64_t calls = 0, errors = 0;
    Durations durations;
  };

  int64_t at_ms = 0;
  std::map<std::string, Command> commands;
  ErrorStats errors;
  Durations commit_waits;
  uint64_t failures = 0;
};

class TrafficWindow {
 public:
  // All counters are 0 at `now_ms`.
  explicit TrafficWindow(int64_t now_ms) { older_.at_ms = newer_.at_ms = now_ms; }

  // The rates of the last 5 to 15 seconds. After a long pause, the first call covers that pause, and later calls the
  // time since then.
  Traffic Rates(const TrafficCounts& now, double nanos_per_cycle);

 private:
  TrafficCounts older_, newer_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_TRAFFIC_WINDOW_H_
