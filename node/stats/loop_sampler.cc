#include "node/stats/loop_sampler.h"

#include <algorithm>

namespace skein::node {
namespace {

constexpr int64_t kSamplePeriodMs = 100, kRateWindowMs = 1600, kBufferWindowMs = 8000;

}  // namespace

LoopSampler::Sample LoopSampler::Now() const {
  const LoopStats& s = loop_->stats();
  return {loop_->now_mono_ms(), s.commands, s.net_in,      s.net_out,       s.repl_in,
          s.repl_out,           s.turns,    s.busy_cycles, s.largest_input, s.largest_output};
}

void LoopSampler::Reset() { samples_.assign(1, Now()); }

void LoopSampler::Tick() {
  const int64_t now = loop_->now_mono_ms();
  // A tick at the default hz may be a little early.
  if (now - samples_.back().at_ms < kSamplePeriodMs * 9 / 10) return;
  samples_.push_back(Now());
  loop_->stats().largest_input = loop_->stats().largest_output = 0;
  while (now - samples_.front().at_ms > kBufferWindowMs) samples_.pop_front();
}

RecentFigures LoopSampler::Figures(const bus::Bus* bus) const {
  const Sample now = Now();
  const Sample* from = &samples_.front();
  RecentFigures f;
  f.largest_input = now.largest_input;
  f.largest_output = now.largest_output;
  for (const Sample& sample : samples_) {
    if (now.at_ms - sample.at_ms >= kRateWindowMs) from = &sample;
    f.largest_input = std::max(f.largest_input, sample.largest_input);
    f.largest_output = std::max(f.largest_output, sample.largest_output);
  }
  const double seconds = static_cast<double>(std::max(now.at_ms - from->at_ms, kSamplePeriodMs)) / 1000;
  const auto rate = [&](uint64_t Sample::*counter) {
    return static_cast<double>(now.*counter - from->*counter) / seconds;
  };
  f.commands = rate(&Sample::commands);
  f.net_in = rate(&Sample::net_in);
  f.net_out = rate(&Sample::net_out);
  f.repl_in = rate(&Sample::repl_in);
  f.repl_out = rate(&Sample::repl_out);
  f.turns = rate(&Sample::turns);
  f.busy_nanos = loop_->rate().Nanos(now.busy_cycles - from->busy_cycles) / seconds;
  if (bus != nullptr) {
    const bus::BusStats stats = bus->stats();
    f.bus_links = stats.links_up;
    f.bus_link_bytes = stats.link_buffer_bytes;
  }
  return f;
}

}  // namespace skein::node
