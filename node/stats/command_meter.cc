// What commands cost and how they fail: INFO commandstats, errorstats, the slow log, and what LATENCY has of them.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"
#include "node/stats/secrets.h"

namespace skein::node {

void LoopImpl::CountError(std::string_view reply) {
  ++stats_.errors;
  constexpr size_t kMaxCodes = 128;
  size_t end = 1;
  while (end < reply.size() && end < 64 && reply[end] != ' ' && reply[end] != '\r') ++end;
  const std::string_view code = reply.substr(1, end - 1);
  auto it = error_stats_.find(code);
  if (it == error_stats_.end()) {
    it = error_stats_
             .emplace(error_stats_.size() < kMaxCodes ? std::string(code) : std::string("ERRORSTATS_OVERFLOW"), 0)
             .first;
  }
  ++it->second;
}

void LoopImpl::CountTime(const ClientSession& s, size_t begin, size_t end, uint64_t cycles) {
  const uint64_t each = cycles / (end - begin);
  for (size_t i = begin; i < end; ++i) {
    const Prepared& p = batch_[i];
    // What went to another loop is timed there.
    if (p.info == nullptr || p.kind == Prepared::Kind::kElsewhere) continue;
    p.info->cycles += each;
    if (tracks_latency_) p.info->latencies.Add(each);
  }
  if (cycles < slow_cycles_) [[likely]]
    return;
  for (size_t i = slow_cycles_ == 0 ? begin : end - 1; i < end; ++i) {
    const Prepared& p = batch_[i];
    if (p.info == nullptr || p.kind == Prepared::Kind::kElsewhere) continue;
    LogSlow(*p.info->stats.spec, Args(args_.data() + p.argv_begin, p.argc), s.st.addr, s.st.name,
            slow_cycles_ == 0 ? each : cycles);
  }
}

void LoopImpl::CountInside(CommandInfo& info, Args argv, uint64_t client, uint64_t began) {
  latest_cycles_ = ReadCycles();
  const uint64_t cycles = latest_cycles_ - began;
  info.cycles += cycles;
  if (tracks_latency_) info.latencies.Add(cycles);
  if (cycles < slow_cycles_) [[likely]]
    return;
  const ClientSession* const s = Find(client);  // null if it is another loop's
  LogSlow(*info.stats.spec, argv, s != nullptr ? s->st.addr : "?:0", s != nullptr ? s->st.name : "", cycles);
}

void LoopImpl::NoteCycles(LatencyEvent event, uint64_t cycles) {
  latency_monitor_.Note(event, static_cast<int64_t>(rate_.Nanos(cycles) / 1'000'000));
}

void LoopImpl::LogSlow(const CommandSpec& spec, Args argv, const std::string& addr, const std::string& name,
                       uint64_t cycles) {
  NoteCycles((spec.flags & kFlagFast) != 0 ? LatencyEvent::kFastCommand : LatencyEvent::kCommand, cycles);
  if (cycles < logged_cycles_ || (spec.flags & kFlagSkipSlowlog) != 0) return;
  SlowLogEntry e;
  e.id = node_->NextSlowLogId();
  e.unix_seconds = unix_ms_ / 1000;
  e.micros = static_cast<int64_t>(rate_.Nanos(cycles) / 1000);
  std::vector<std::string_view> redacted;
  e.argv = SlowLog::Shorten(RedactSecrets(spec, argv, &redacted));
  e.client_addr = addr;
  e.client_name = name;
  slowlog_.Add(std::move(e), config_->slowlog_max_len);
}

}  // namespace skein::node
