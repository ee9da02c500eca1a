// How long commands took on all loops together: INFO latencystats and LATENCY HISTOGRAM.
#ifndef SKEIN_NODE_COMMANDS_SERVER_LATENCY_FIGURES_H_
#define SKEIN_NODE_COMMANDS_SERVER_LATENCY_FIGURES_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "node/api/call.h"
#include "node/api/diagnostics.h"
#include "node/util/time_histogram.h"

namespace skein::node {

struct Figures;

class CommandLatency {
 public:
  void Add(const std::vector<LatencyCount>& counts);
  uint64_t calls() const { return calls_; }
  // In microseconds.
  double Percentile(double percent) const;
  // The number of calls that took at most this long.
  uint64_t CallsWithin(double micros) const;
  TimeHistogram Histogram() const;

 private:
  std::map<double, uint64_t> counts_;  // by microseconds
  uint64_t calls_ = 0;
};

// The commands that have been called, by full name ("client|list").
std::map<std::string, CommandLatency> LatenciesOf(const Figures& figures);

void LatencyHistogram(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_LATENCY_FIGURES_H_
