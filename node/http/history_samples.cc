#include "node/http/history_samples.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <map>
#include <utility>

#include "node/util/json.h"
#include "proto/history.pb.h"

namespace skein::node {
namespace {

constexpr int64_t kRecentHistoryMs = 3'600'000, kWholeHistoryMs = 24 * kRecentHistoryMs;
constexpr int64_t kHistoryStepMs = 300'000;
// A sample that is later than this follows a gap. console/history.js has the same limit.
constexpr int64_t kMaxSampleDelayMs = 6000;
// Only a node that keeps restarting reaches this limit, because samples are not merged across gaps.
constexpr size_t kMaxMergedReadings = 64'000;

struct HistoryColumn {
  const char* name;
  // A merge takes the highest value instead of the average, so that an incident stays visible.
  bool keeps_peak = false;
};
constexpr HistoryColumn kHistoryColumns[] = {
    {"keys"},
    {"memory"},
    {"clients"},
    {"commands"},
    {"bytes_in"},
    {"bytes_out"},
    {"cpu_percent"},
    {"behind", true},
    {"errors", true},
    {"p99_us", true},
    {"commit_p99_us", true},
    {"disk_free"},
    {"replica", true},
};
static_assert(std::size(kHistoryColumns) == static_cast<size_t>(HistoryMetric::kCount));

std::string_view IdOfReading(const HistorySample::Reading& reading) { return *reading.id; }

// `weight` is the share of the merged time that `later` covers.
void MergeHistoryValues(const HistoryValues& later, float weight, HistoryValues* values) {
  for (size_t i = 0; i < later.all.size(); ++i) {
    const float a = values->all[i], b = later.all[i];
    values->all[i] = kHistoryColumns[i].keeps_peak || std::isunordered(a, b) ? std::fmax(a, b) : a + (b - a) * weight;
  }
}

void MergeHistorySample(const HistorySample& later, HistorySample* sample) {
  sample->interval_ms = later.at_ms + later.interval_ms - sample->at_ms;
  const float weight = static_cast<float>(later.interval_ms) / static_cast<float>(sample->interval_ms);
  MergeHistoryValues(later.total, weight, &sample->total);
  for (const HistorySample::Reading& reading : later.readings) {
    const auto place = std::ranges::lower_bound(sample->readings, IdOfReading(reading), {}, IdOfReading);
    if (place != sample->readings.end() && *place->id == *reading.id) {
      MergeHistoryValues(reading.values, weight, &place->values);
    } else {
      sample->readings.insert(place, reading);
    }
  }
}

void AddHistoryValues(std::string_view key, const HistoryValues& values, Json* json) {
  json->Object(key);
  for (size_t i = 0; i < values.all.size(); ++i) {
    if (std::isfinite(values.all[i])) json->Number(kHistoryColumns[i].name, values.all[i]);
  }
  json->End();
}

// Counts are integers here, and the role is a Boolean.
void AddLastHourValues(std::string_view id, const HistoryValues& values, Json* json) {
  using enum HistoryMetric;
  const auto name = [](HistoryMetric metric) { return kHistoryColumns[static_cast<size_t>(metric)].name; };
  json->Object(id);
  json->Flag(name(kReplica), values[kReplica] == 1);
  for (const HistoryMetric count : {kKeys, kMemory, kClients, kBehind}) {
    json->Number(name(count), std::llround(std::fmax(values[count], 0.0F)));
  }
  for (const HistoryMetric rate : {kCommands, kBytesIn, kBytesOut, kCpuPercent}) {
    if (std::isfinite(values[rate])) json->Number(name(rate), values[rate]);
  }
  json->End();
}

// Leaves the object open.
void BeginHistorySample(const HistorySample& sample, HistoryTime now, Json* json) {
  json->Line();
  json->Object();
  json->Number("unix_ms", now.unix_ms - (now.mono_ms - sample.at_ms));
  json->Number("interval_ms", sample.interval_ms);
}

HistoryValues DecodeHistoryValues(const google::protobuf::RepeatedField<float>& stored) {
  HistoryValues values;
  std::copy_n(stored.begin(), std::min(static_cast<size_t>(stored.size()), values.all.size()), values.all.begin());
  return values;
}

}  // namespace

void HistorySamples::Add(HistorySample sample) {
  const int64_t now_ms = sample.at_ms;
  std::ranges::sort(sample.readings, {}, IdOfReading);
  recent_.push_back(std::move(sample));
  for (; recent_.front().at_ms < now_ms - kRecentHistoryMs; recent_.pop_front()) Archive(std::move(recent_.front()));
  while (!merged_.empty() &&
         (merged_.front().at_ms < now_ms - kWholeHistoryMs || merged_readings_ > kMaxMergedReadings)) {
    merged_readings_ -= merged_.front().readings.size();
    merged_.pop_front();
  }
}

void HistorySamples::Archive(HistorySample sample) {
  const bool continues = !merged_.empty() && merged_.back().interval_ms < kHistoryStepMs &&
                         sample.at_ms <= merged_.back().at_ms + merged_.back().interval_ms + kMaxSampleDelayMs;
  if (continues) {
    merged_readings_ -= merged_.back().readings.size();
    MergeHistorySample(sample, &merged_.back());
  } else {
    merged_.push_back(std::move(sample));
  }
  merged_readings_ += merged_.back().readings.size();
}

std::string HistorySamples::LastHourJson(std::string_view self, HistoryTime now) const {
  Json json;
  json.Object();
  json.Array("samples");
  for (const HistorySample& sample : recent_) {
    BeginHistorySample(sample, now, &json);
    json.Object("nodes");
    for (const HistorySample::Reading& reading : sample.readings) {
      AddLastHourValues(reading.id->empty() ? self : IdOfReading(reading), reading.values, &json);
    }
    json.End();
    json.End();
  }
  return json.Closed();
}

std::string HistorySamples::TotalsJson(std::string_view self, HistoryTime now) const {
  Json json;
  json.Object();
  json.Array("samples");
  for (const auto* const samples : {&merged_, &recent_}) {
    for (const HistorySample& sample : *samples) {
      BeginHistorySample(sample, now, &json);
      AddHistoryValues("total", sample.total, &json);
      json.Object("nodes");
      for (size_t i = 0; samples == &recent_ && i < sample.readings.size(); ++i) {
        const HistorySample::Reading& reading = sample.readings[i];
        HistoryValues shown;
        shown[HistoryMetric::kCommands] = reading.values[HistoryMetric::kCommands];
        AddHistoryValues(reading.id->empty() ? self : IdOfReading(reading), shown, &json);
      }
      json.End();
      json.End();
    }
  }
  return json.Closed();
}

std::string HistorySamples::MemberJson(std::string_view id, std::string_view self, HistoryTime now) const {
  const std::string_view stored_id = id == self ? std::string_view() : id;
  Json json;
  json.Object();
  json.Array("samples");
  for (const auto* const samples : {&merged_, &recent_}) {
    for (const HistorySample& sample : *samples) {
      BeginHistorySample(sample, now, &json);
      json.Object("nodes");
      const auto reading = std::ranges::lower_bound(sample.readings, stored_id, {}, IdOfReading);
      if (reading != sample.readings.end() && *reading->id == stored_id) AddHistoryValues(id, reading->values, &json);
      json.End();
      json.End();
    }
  }
  return json.Closed();
}

std::string HistorySamples::Encode(HistoryTime now) const {
  proto::HistoryFile file;
  std::map<std::string_view, uint32_t> indexes;
  for (const auto* const samples : {&merged_, &recent_}) {
    for (const HistorySample& sample : *samples) {
      proto::HistoryFile::Sample* const stored = file.add_samples();
      stored->set_unix_ms(now.unix_ms - (now.mono_ms - sample.at_ms));
      stored->set_interval_ms(static_cast<uint32_t>(sample.interval_ms));
      stored->mutable_total()->Add(sample.total.all.begin(), sample.total.all.end());
      for (const HistorySample::Reading& reading : sample.readings) {
        const auto [index, is_new] = indexes.emplace(*reading.id, file.nodes_size());
        if (is_new) file.add_nodes(*reading.id);
        proto::HistoryFile::Reading* const row = stored->add_readings();
        row->set_node(index->second);
        row->mutable_values()->Add(reading.values.all.begin(), reading.values.all.end());
      }
    }
  }
  return file.SerializeAsString();
}

HistorySamples HistorySamples::Decode(const std::string& bytes, HistoryTime now) {
  HistorySamples samples;
  proto::HistoryFile file;
  if (!file.ParseFromString(bytes)) return samples;
  std::vector<std::shared_ptr<const std::string>> ids;
  ids.reserve(file.nodes().size());
  for (const std::string& id : file.nodes()) ids.push_back(std::make_shared<const std::string>(id));
  int64_t earliest_ms = now.unix_ms - kWholeHistoryMs;
  for (const proto::HistoryFile::Sample& stored : file.samples()) {
    if (stored.unix_ms() < earliest_ms || stored.unix_ms() > now.unix_ms) continue;
    earliest_ms = stored.unix_ms() + 1;
    HistorySample sample{
        now.mono_ms - (now.unix_ms - stored.unix_ms()), stored.interval_ms(), DecodeHistoryValues(stored.total()), {}};
    for (const proto::HistoryFile::Reading& row : stored.readings()) {
      if (row.node() < ids.size()) sample.readings.push_back({ids[row.node()], DecodeHistoryValues(row.values())});
    }
    samples.Add(std::move(sample));
  }
  return samples;
}

}  // namespace skein::node
