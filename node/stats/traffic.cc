#include "node/stats/traffic.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>
#include <vector>

namespace skein::node {
namespace {

constexpr double kBucketsPerDoubling = 4;
constexpr uint32_t kLastLatencyBucket = 160;  // 18 minutes

double ValidRate(float rate) { return std::isfinite(rate) && rate > 0 ? rate : 0; }

void AddCommandReport(const proto::Traffic::Command& report, CommandTraffic* sum) {
  sum->calls += ValidRate(report.calls());
  sum->errors += ValidRate(report.errors());
  sum->latency.Add(report.latency());
}

void WriteCommandReport(const CommandTraffic& traffic, proto::Traffic::Command* out) {
  out->set_calls(static_cast<float>(traffic.calls));
  out->set_errors(static_cast<float>(traffic.errors));
  traffic.latency.Write(out->mutable_latency());
}

// Adds the keys with the highest positive weights, until `chosen` has `limit` of them.
template <typename Map, typename Weight>
void ChooseHeaviest(const Map& map, Weight weight, size_t limit, std::set<std::string>* chosen) {
  std::vector<std::pair<double, const std::string*>> ranked;
  ranked.reserve(map.size());
  for (const auto& [name, value] : map) ranked.emplace_back(weight(value), &name);
  std::ranges::stable_sort(ranked, [](const auto& a, const auto& b) { return a.first > b.first; });
  for (const auto& [its_weight, name] : ranked) {
    if (its_weight > 0 && chosen->size() < limit) chosen->insert(*name);
  }
}

}  // namespace

void LatencyRates::Add(double nanos, double per_second) {
  const double bucket = std::ceil(std::log2(std::max(nanos, 1.0)) * kBucketsPerDoubling);
  if (per_second > 0) rates_[static_cast<uint32_t>(std::min<double>(bucket, kLastLatencyBucket))] += per_second;
}

void LatencyRates::Add(const proto::Traffic::Histogram& histogram) {
  for (int i = 0; i < std::min(histogram.bucket_size(), histogram.rate_size()); ++i) {
    const double rate = ValidRate(histogram.rate(i));
    if (rate > 0) rates_[std::min(histogram.bucket(i), kLastLatencyBucket)] += rate;
  }
}

void LatencyRates::Write(proto::Traffic::Histogram* out) const {
  for (const auto& [bucket, rate] : rates_) {
    out->add_bucket(bucket);
    out->add_rate(static_cast<float>(rate));
  }
}

double LatencyRates::per_second() const {
  double sum = 0;
  for (const auto& [bucket, rate] : rates_) sum += rate;
  return sum;
}

double LatencyRates::PercentileMicros(double percent) const {
  double left = per_second() * percent / 100, micros = -1;
  for (const auto& [bucket, rate] : rates_) {
    micros = std::exp2(bucket / kBucketsPerDoubling) / 1000;
    left -= rate;
    if (left <= 0) break;
  }
  return micros;
}

void Traffic::Add(const proto::Traffic& report) {
  AddCommandReport(report.all(), &all);
  for (const proto::Traffic::Command& command : report.command()) AddCommandReport(command, &commands[command.name()]);
  for (const proto::Traffic::Error& error : report.error()) errors[error.code()] += ValidRate(error.rate());
  commit_wait.Add(report.commit_wait());
  failures += ValidRate(report.failures());
  truncated |= report.truncated();
}

proto::Traffic Traffic::Report(size_t limit) const {
  const auto by_errors = [](const CommandTraffic& command) { return command.errors; };
  const auto by_latency = [](const CommandTraffic& command) { return command.latency.PercentileMicros(99); };
  const auto by_calls = [](const CommandTraffic& command) { return command.calls; };
  const auto by_rate = [](double rate) { return rate; };
  std::set<std::string> names, codes;
  ChooseHeaviest(commands, by_errors, limit / 4, &names);
  ChooseHeaviest(commands, by_latency, limit / 2, &names);
  ChooseHeaviest(commands, by_calls, limit, &names);
  ChooseHeaviest(errors, by_rate, limit, &codes);

  proto::Traffic report;
  WriteCommandReport(all, report.mutable_all());
  for (const std::string& name : names) {
    proto::Traffic::Command* const command = report.add_command();
    command->set_name(name);
    WriteCommandReport(commands.at(name), command);
  }
  for (const std::string& code : codes) {
    proto::Traffic::Error* const error = report.add_error();
    error->set_code(code);
    error->set_rate(static_cast<float>(errors.at(code)));
  }
  commit_wait.Write(report.mutable_commit_wait());
  report.set_failures(static_cast<float>(failures));
  report.set_truncated(truncated || commands.size() > limit || errors.size() > limit);
  return report;
}

}  // namespace skein::node
