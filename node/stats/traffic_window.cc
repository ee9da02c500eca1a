#include "node/stats/traffic_window.h"

#include <algorithm>

namespace skein::node {
namespace {

constexpr int64_t kWindowStepMs = 5000, kWindowLongestMs = 15'000, kWindowShortestMs = 500;

class CounterRates {
 public:
  CounterRates(int64_t ms, double nanos_per_cycle)
      : seconds_(static_cast<double>(std::max(ms, kWindowShortestMs)) / 1000), nanos_per_cycle_(nanos_per_cycle) {}

  double Of(uint64_t now, uint64_t before) const { return static_cast<double>(now - std::min(now, before)) / seconds_; }

  void AddTo(const TrafficCounts::Durations& now, const TrafficCounts::Durations& before, LatencyRates* out) const {
    auto old = before.begin();
    for (const auto& [cycles, count] : now) {
      while (old != before.end() && old->first < cycles) ++old;
      const double rate = Of(count, old != before.end() && old->first == cycles ? old->second : 0);
      if (rate > 0) out->Add(static_cast<double>(cycles) * nanos_per_cycle_, rate);
    }
  }

 private:
  const double seconds_, nanos_per_cycle_;
};

}  // namespace

Traffic TrafficWindow::Rates(const TrafficCounts& now, double nanos_per_cycle) {
  if (now.at_ms - newer_.at_ms >= kWindowStepMs) older_ = std::exchange(newer_, now);
  const bool outdated = now.at_ms - older_.at_ms > kWindowLongestMs && now.at_ms - newer_.at_ms >= kWindowShortestMs;
  TrafficCounts& base = outdated ? newer_ : older_;  // looking up a new name adds it with counts of 0
  const CounterRates rates(now.at_ms - base.at_ms, nanos_per_cycle);
  Traffic traffic;
  for (const auto& [name, counts] : now.commands) {
    const TrafficCounts::Command& before = base.commands[name];
    if (counts.calls == before.calls && counts.errors == before.errors) continue;
    CommandTraffic& command = traffic.commands[name];
    command.calls = rates.Of(counts.calls, before.calls);
    command.errors = rates.Of(counts.errors, before.errors);
    rates.AddTo(counts.durations, before.durations, &command.latency);
    rates.AddTo(counts.durations, before.durations, &traffic.all.latency);
    traffic.all.calls += command.calls;
  }
  for (const auto& [code, count] : now.errors) {
    const double rate = rates.Of(count, base.errors[code]);
    if (rate > 0) traffic.errors[code] = rate;
    traffic.all.errors += rate;
  }
  rates.AddTo(now.commit_waits, base.commit_waits, &traffic.commit_wait);
  traffic.failures = rates.Of(now.failures, base.failures);
  return traffic;
}

}  // namespace skein::node
