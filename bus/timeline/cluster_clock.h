// The median of this node's clock and those of a few peers, so that one wrong clock does not misplace events.
#ifndef SKEIN_BUS_TIMELINE_CLUSTER_CLOCK_H_
#define SKEIN_BUS_TIMELINE_CLUSTER_CLOCK_H_

#include <cstdint>
#include <deque>
#include <string>

#include "bus/api/engine.h"

namespace skein::bus::timeline {

class ClusterClock {
 public:
  // The peer has read `unix_ms` between two times of this node's monotonic clock.
  void AddSample(const std::string& peer, int64_t unix_ms, int64_t asked_ms, int64_t answered_ms);
  int64_t UnixTime(Now now) const;

 private:
  struct Sample {
    std::string peer;
    int64_t offset_ms;  // from the monotonic clock
  };

  std::deque<Sample> samples_;  // oldest first
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_CLUSTER_CLOCK_H_
