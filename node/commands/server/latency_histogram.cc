// LATENCY HISTOGRAM, and the figures that INFO latencystats shows as well.
// Source: the Redis 7.2 documentation; the steps of the histogram are those that redis-server shows.
#include <algorithm>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "node/api/command_words.h"
#include "node/commands/parse.h"
#include "node/commands/server/latency_figures.h"
#include "node/commands/server/server_figures.h"
#include "node/config/text.h"

namespace skein::node {

void CommandLatency::Add(const std::vector<LatencyCount>& counts) {
  for (const LatencyCount& count : counts) {
    counts_[count.micros] += count.calls;
    calls_ += count.calls;
  }
}

double CommandLatency::Percentile(double percent) const {
  const double wanted = std::ceil(static_cast<double>(calls_) * percent / 100);
  uint64_t seen = 0;
  for (const auto& [micros, calls] : counts_) {
    seen += calls;
    if (static_cast<double>(seen) >= wanted) return micros;
  }
  return 0;
}

uint64_t CommandLatency::CallsWithin(double micros) const {
  uint64_t seen = 0;
  for (auto it = counts_.begin(); it != counts_.end() && it->first <= micros; ++it) seen += it->second;
  return seen;
}

TimeHistogram CommandLatency::Histogram() const {
  TimeHistogram histogram;
  for (const auto& [micros, calls] : counts_) histogram.Add(static_cast<uint64_t>(micros * 1000), calls);
  return histogram;
}

std::map<std::string, CommandLatency> LatenciesOf(const Figures& figures) {
  std::map<std::string, CommandLatency> sum;
  for (const LoopFigures& loop : figures.loops) {
    for (const CommandStats& stats : loop.commands) {
      if (stats.spec != nullptr && !stats.latencies.empty()) sum[FullName(*stats.spec)].Add(stats.latencies);
    }
  }
  return sum;
}

namespace {

// The end of a step, in nanoseconds: a power of two, with what redis-server counts as equal to it.
uint64_t EndOfStep(int step) { return (uint64_t{1024} << step) + (uint64_t{8} << step) - 1; }

void WriteHistogram(ReplyWriter& reply, const std::string& name, const CommandLatency& latency) {
  std::vector<std::pair<uint64_t, uint64_t>> steps;
  uint64_t before = 0;
  for (int step = 0; before < latency.calls() && step < 40; ++step) {
    const uint64_t end = EndOfStep(step), calls = latency.CallsWithin(static_cast<double>(end) / 1000);
    if (calls > before) steps.emplace_back(end / 1000, calls);
    before = calls;
  }
  reply.Bulk(name);
  reply.Map(2);
  reply.Bulk("calls");
  reply.Integer(static_cast<int64_t>(latency.calls()));
  reply.Bulk("histogram_usec");
  reply.Map(steps.size());
  for (const auto& [micros, calls] : steps) {
    reply.Integer(static_cast<int64_t>(micros));
    reply.Integer(static_cast<int64_t>(calls));
  }
}

}  // namespace

void LatencyHistogram(Call& call) {
  std::vector<std::string> names;
  for (const std::string_view word : call.argv.subspan(2)) names.push_back(Lower(word));
  GatherFigures(call, [names](ReplyWriter& reply, const Figures& figures) {
    std::map<std::string, CommandLatency> all = LatenciesOf(figures);
    // The name of a container stands for all its subcommands.
    std::erase_if(all, [&names](const auto& entry) {
      return !names.empty() && std::none_of(names.begin(), names.end(), [&entry](const std::string& name) {
        return entry.first == name || entry.first.starts_with(name + "|");
      });
    });
    reply.Map(all.size());
    for (const auto& [name, latency] : all) WriteHistogram(reply, name, latency);
  });
}

}  // namespace skein::node
