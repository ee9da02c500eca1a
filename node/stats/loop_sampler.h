// The INFO statistics that need a history: rates over the last 1.6 seconds and the largest client buffers of the last 8
// seconds, as in Redis. One per loop, used only on its thread.
#ifndef SKEIN_NODE_STATS_LOOP_SAMPLER_H_
#define SKEIN_NODE_STATS_LOOP_SAMPLER_H_

#include <cstdint>
#include <deque>

#include "bus/runtime/bus.h"
#include "node/api/loop.h"
#include "node/runtime/event_loop.h"

namespace skein::node {

class LoopSampler {
 public:
  explicit LoopSampler(EventLoop* loop) : loop_(loop) { Reset(); }

  // Call after the loop's counters have been reset.
  void Reset();
  void Tick();

  // Includes the figures of the links of `bus`, unless that is null.
  RecentFigures Figures(const bus::Bus* bus) const;

 private:
  struct Sample {
    int64_t at_ms;
    uint64_t commands, net_in, net_out, repl_in, repl_out, turns, busy_cycles, largest_input, largest_output;
  };

  Sample Now() const;

  EventLoop* const loop_;
  std::deque<Sample> samples_;  // oldest first; never empty
};

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_LOOP_SAMPLER_H_
