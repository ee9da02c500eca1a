#include "node/http/load_history.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <utility>

#include "node/stats/traffic.h"

namespace skein::node {
namespace {

constexpr int64_t kFirstSampleMs = 3000;
constexpr int64_t kCollectMs = 3000;
// Together they limit an hour of history to 2,160 readings and one sample.
constexpr int64_t kMinIntervalMs = 10'000;
constexpr int64_t kMembersPerMinInterval = 6;

void AddLatencyValues(const Traffic& traffic, HistoryValues* values) {
  const auto add = [values](HistoryMetric metric, double micros) {
    if (micros >= 0) (*values)[metric] = static_cast<float>(micros);
  };
  add(HistoryMetric::kP99Micros, traffic.all.latency.PercentileMicros(99));
  add(HistoryMetric::kCommitP99Micros, traffic.commit_wait.PercentileMicros(99));
}

// The values that need no earlier status.
HistoryValues HistoryValuesOf(const proto::NodeStatus& status) {
  HistoryValues values;
  values[HistoryMetric::kKeys] = static_cast<float>(status.keys());
  values[HistoryMetric::kMemory] = static_cast<float>(status.memory());
  values[HistoryMetric::kClients] = static_cast<float>(status.clients());
  values[HistoryMetric::kBehind] = static_cast<float>(status.behind());
  if (status.has_disk()) values[HistoryMetric::kDiskFree] = static_cast<float>(status.disk().free_bytes());
  if (!status.has_traffic()) return values;
  Traffic traffic;
  traffic.Add(status.traffic());
  values[HistoryMetric::kErrors] = static_cast<float>(traffic.all.errors);
  values[HistoryMetric::kReplica] = status.follows().empty() ? 0 : 1;
  AddLatencyValues(traffic, &values);
  return values;
}

void AddToHistoryTotal(const HistoryValues& values, HistoryValues* total) {
  const bool replica = values[HistoryMetric::kReplica] == 1;
  for (const HistoryMetric metric : {HistoryMetric::kKeys, HistoryMetric::kMemory, HistoryMetric::kClients,
                                     HistoryMetric::kCommands, HistoryMetric::kErrors}) {
    if (std::isnan(values[metric]) || (replica && metric == HistoryMetric::kKeys)) continue;
    float& sum = (*total)[metric];
    sum = std::isnan(sum) ? values[metric] : sum + values[metric];
  }
  float& least_free = (*total)[HistoryMetric::kDiskFree];
  least_free = std::fmin(least_free, values[HistoryMetric::kDiskFree]);
}

}  // namespace

LoadHistory::LoadHistory(MemberStatusCache::Inquire inquire, std::function<void()> wake, int64_t now_ms)
    : statuses_(std::move(inquire), /*details=*/false, std::move(wake)),
      due_ms_(now_ms + kFirstSampleMs),
      sampled_ms_(now_ms) {}

std::optional<HistorySample> LoadHistory::Collect(const std::vector<std::string>& ids, const std::string& self,
                                                  int64_t now_ms) {
  if (!collecting_since_ms_.has_value()) {
    collecting_since_ms_ = now_ms;
    // Answers that came too late for the previous sample must not count for this one.
    statuses_.Refresh({}, sampled_ms_);
  }
  const int64_t since_ms = *collecting_since_ms_;
  if (!statuses_.Refresh(ids, now_ms) && now_ms < since_ms + kCollectMs) return std::nullopt;
  HistorySample sample = Sample(ids, self, since_ms, now_ms);
  collecting_since_ms_.reset();
  due_ms_ = now_ms + sample.interval_ms;
  return sample;
}

HistorySample LoadHistory::Sample(const std::vector<std::string>& ids, const std::string& self, int64_t since_ms,
                                  int64_t now_ms) {
  HistorySample sample;
  sample.at_ms = now_ms;
  sample.interval_ms = std::max<int64_t>(kMinIntervalMs, kMinIntervalMs * std::ssize(ids) / kMembersPerMinInterval);
  sample.readings.reserve(ids.size());
  const std::map<std::string, Counters> previous = std::exchange(counters_, {});
  Traffic traffic;
  for (const std::string& id : ids) {
    const CachedStatus* const cached = statuses_.Find(id, now_ms);
    if (cached == nullptr || cached->at_ms < since_ms) continue;
    const proto::NodeStatus& status = cached->status;
    Counters& counters = counters_[id];
    counters = {nullptr, status.uptime_ms(), status.commands(), status.bytes_in(), status.bytes_out(), status.cpu_ms()};
    HistoryValues values = HistoryValuesOf(status);
    if (const auto before = previous.find(id); before != previous.end()) {
      counters.stored_id = before->second.stored_id;
      AddRates(counters, before->second, now_ms - sampled_ms_, &values);
    } else {
      counters.stored_id = std::make_shared<const std::string>(id == self ? "" : id);
    }
    sample.readings.push_back({counters.stored_id, values});
    AddToHistoryTotal(values, &sample.total);
    traffic.Add(status.traffic());
  }
  AddLatencyValues(traffic, &sample.total);
  sampled_ms_ = now_ms;
  return sample;
}

void LoadHistory::AddRates(const Counters& now, const Counters& before, int64_t elapsed_ms, HistoryValues* values) {
  // A restart resets the counters, as does CONFIG RESETSTAT.
  if (now.uptime_ms <= before.uptime_ms || std::cmp_less(now.uptime_ms, elapsed_ms)) return;
  const auto uptime_ms = static_cast<double>(now.uptime_ms - before.uptime_ms);
  const auto add = [&](HistoryMetric metric, uint64_t Counters::*counter, double scale) {
    if (now.*counter < before.*counter) return;
    (*values)[metric] = static_cast<float>(static_cast<double>(now.*counter - before.*counter) * scale / uptime_ms);
  };
  add(HistoryMetric::kCommands, &Counters::commands, 1000);
  add(HistoryMetric::kBytesIn, &Counters::bytes_in, 1000);
  add(HistoryMetric::kBytesOut, &Counters::bytes_out, 1000);
  add(HistoryMetric::kCpuPercent, &Counters::cpu_ms, 100);
}

}  // namespace skein::node
