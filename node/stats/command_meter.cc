#include "node/stats/command_meter.h"

#include <algorithm>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "node/runtime/loops.h"
#include "node/stats/secrets.h"
#include "node/util/quoted.h"

namespace skein::node {

void CommandMeter::Configure() {
  const Config& config = loop_->config();
  const auto cycles = [this](int64_t count, double nanos) {
    constexpr double kMost = 1e17;  // three years
    return loop_->rate().Cycles(std::min(static_cast<double>(count) * nanos, kMost));
  };
  const int64_t logged = config.slowlog_log_slower_than, monitored = config.latency_monitor_threshold;
  logged_cycles_ = logged < 0 ? UINT64_MAX : cycles(logged, 1e3);
  slow_cycles_ = monitored == 0 ? logged_cycles_ : std::min(logged_cycles_, cycles(monitored, 1e6));
  tracks_latency_ = config.latency_tracking;
  slowlog_.Trim(config.slowlog_max_len);
  loop_->latency_monitor().set_threshold(monitored);
}

void CommandMeter::ResetStats() {
  LoopStats& stats = loop_->stats();
  const LoopStats before = std::exchange(stats, {});
  stats.blocked = before.blocked;
  stats.clients = before.clients;
  stats.output_bytes = before.output_bytes;
  errors_.clear();
  commands_.ResetStats();
}

void CommandMeter::ForEach(const std::function<void(const CommandStats&)>& fn) const {
  const CycleRate& rate = loop_->rate();
  commands_.ForEach([&](const CommandInfo& info) {
    CommandStats stats = info.stats;
    if (stats.calls == 0 && stats.rejected_calls == 0) return;
    stats.nanos = static_cast<uint64_t>(rate.Nanos(info.cycles));
    info.latencies.ForEach([&](uint64_t cycles, uint64_t calls) {
      stats.latencies.push_back({rate.Nanos(cycles) / 1000, calls});
    });
    fn(stats);
  });
}

void CommandMeter::CountError(std::string_view reply) {
  ++loop_->stats().errors;
  constexpr size_t kMaxCodes = 128;
  size_t end = 1;
  while (end < reply.size() && end < 64 && reply[end] != ' ' && reply[end] != '\r') ++end;
  const std::string_view code = reply.substr(1, end - 1);
  auto it = errors_.find(code);
  if (it == errors_.end()) it = errors_.emplace(errors_.size() < kMaxCodes ? code : "ERRORSTATS_OVERFLOW", 0).first;
  ++it->second;
}

void CommandMeter::LogSlow(const CommandSpec& spec, Args argv, uint64_t client, uint64_t cycles) {
  const double nanos = loop_->rate().Nanos(cycles);
  loop_->latency_monitor().Note((spec.flags & kFlagFast) != 0 ? LatencyEvent::kFastCommand : LatencyEvent::kCommand,
                                static_cast<int64_t>(nanos / 1e6));
  if (cycles < logged_cycles_ || (spec.flags & kFlagSkipSlowlog) != 0) return;
  SlowLogEntry entry;
  entry.id = loop_->loops().NextSlowLogId();
  entry.unix_seconds = loop_->now_unix_ms() / 1000;
  entry.micros = static_cast<int64_t>(nanos / 1000);
  std::vector<std::string_view> redacted;
  entry.argv = SlowLog::Shorten(RedactSecrets(spec, argv, &redacted));
  const ClientState* const state = find_client_(client);
  entry.client_addr = state != nullptr ? state->addr : "?:0";
  if (state != nullptr) entry.client_name = state->name;
  slowlog_.Add(std::move(entry), loop_->config().slowlog_max_len);
}

void CommandMeter::AddMonitorLine(const CommandSpec& spec, const Caller& caller, Args argv) {
  if ((spec.flags & kFlagAdmin) != 0) return;
  const ClientState* const client = find_client_(caller.client_id);
  const int64_t micros = ReadClockNanos(CLOCK_REALTIME) / 1000;
  const std::string_view source = caller.scripted ? "lua" : client != nullptr ? std::string_view(client->addr) : "?:0";
  std::string line = fmt::format("+{}.{:06} [{} {}]", micros / 1'000'000, micros % 1'000'000, caller.db, source);
  std::vector<std::string_view> redacted;
  for (const std::string_view word : RedactSecrets(spec, argv, &redacted)) {
    if (line.size() > Broker::kMaxInboxBytes) break;
    line.push_back(' ');
    AppendQuoted(word.substr(0, Broker::kMaxInboxBytes), &line);
  }
  outbox_->AddMonitorLine(line.append("\r\n"));
}

}  // namespace skein::node
