#include "node/http/load_history.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace skein::node {
namespace {

constexpr int64_t kHistoryMs = 3'600'000;
constexpr int64_t kFirstSampleMs = 3000;
constexpr int64_t kCollectMs = 3000;
// Together they limit the history to 2,160 readings and one sample.
constexpr int64_t kMinIntervalMs = 10'000;
constexpr int64_t kMembersPerMinInterval = 6;

}  // namespace

LoadHistory::LoadHistory(MemberStatusCache::Inquire inquire, std::function<void()> wake, int64_t now_ms)
    : statuses_(std::move(inquire), /*details=*/false, std::move(wake)), due_ms_(now_ms + kFirstSampleMs) {}

void LoadHistory::Collect(const std::vector<std::string>& ids, int64_t now_ms) {
  if (!collecting_since_ms_.has_value()) {
    collecting_since_ms_ = now_ms;
    // Answers that came too late for the previous sample must not count for this one.
    if (!samples_.empty()) statuses_.Refresh({}, samples_.back().at_ms);
  }
  const int64_t since_ms = *collecting_since_ms_;
  if (!statuses_.Refresh(ids, now_ms) && now_ms < since_ms + kCollectMs) return;

  const int64_t interval_ms =
      std::max<int64_t>(kMinIntervalMs, kMinIntervalMs * std::ssize(ids) / kMembersPerMinInterval);
  Sample sample{now_ms, interval_ms, {}};
  sample.readings.reserve(ids.size());
  for (const std::string& id : ids) {
    const CachedStatus* const cached = statuses_.Find(id, now_ms);
    if (cached == nullptr || cached->at_ms < since_ms) continue;
    const proto::NodeStatus& status = cached->status;
    sample.readings.push_back({id, !status.follows().empty(), status.keys(), status.memory(), status.clients(),
                               status.behind(), status.uptime_ms(), status.commands(), status.bytes_in(),
                               status.bytes_out(), status.cpu_ms()});
  }
  std::ranges::sort(sample.readings, {}, &Reading::id);
  samples_.push_back(std::move(sample));
  while (samples_.front().at_ms < now_ms - kHistoryMs) samples_.pop_front();
  collecting_since_ms_.reset();
  due_ms_ = now_ms + interval_ms;
}

void LoadHistory::AddRates(const Reading& reading, const Sample& previous, int64_t at_ms, Json* json) {
  const auto before = std::ranges::lower_bound(previous.readings, reading.id, {}, &Reading::id);
  if (before == previous.readings.end() || before->id != reading.id) return;
  // A restart resets the counters, as does CONFIG RESETSTAT.
  if (reading.uptime_ms <= before->uptime_ms || std::cmp_less(reading.uptime_ms, at_ms - previous.at_ms)) return;
  const auto elapsed_ms = static_cast<double>(reading.uptime_ms - before->uptime_ms);
  const auto add = [&](const char* key, uint64_t now, uint64_t then, double scale) {
    if (now >= then) json->Number(key, static_cast<double>(now - then) * scale / elapsed_ms);
  };
  add("commands", reading.commands, before->commands, 1000);
  add("bytes_in", reading.bytes_in, before->bytes_in, 1000);
  add("bytes_out", reading.bytes_out, before->bytes_out, 1000);
  add("cpu_percent", reading.cpu_ms, before->cpu_ms, 100);
}

std::string LoadHistory::ToJson(int64_t now_ms, int64_t unix_ms) const {
  Json json;
  json.Object();
  json.Array("samples");
  const Sample* previous = nullptr;
  for (const Sample& sample : samples_) {
    json.Line();
    json.Object();
    json.Number("unix_ms", unix_ms - (now_ms - sample.at_ms));
    json.Number("interval_ms", sample.interval_ms);
    json.Object("nodes");
    for (const Reading& reading : sample.readings) {
      json.Object(reading.id);
      json.Flag("replica", reading.replica);
      json.Number("keys", reading.keys);
      json.Number("memory", reading.memory);
      json.Number("clients", reading.clients);
      json.Number("behind", reading.behind);
      if (previous != nullptr) AddRates(reading, *previous, sample.at_ms, &json);
      json.End();
    }
    json.End();
    json.End();
    previous = &sample;
  }
  json.End();
  json.End();
  return json.Take();
}

}  // namespace skein::node
