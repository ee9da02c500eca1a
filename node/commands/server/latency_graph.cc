#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "node/commands/server/latency_report.h"

namespace skein::node {
namespace {

constexpr size_t kColumns = 80;
// Each row of characters shows three heights: "_", "o" and "#"; what rises above a row is "|" in it.
constexpr int64_t kRows = 4;
constexpr std::string_view kHeights = "_o#";
constexpr int64_t kSteps = kRows * static_cast<int64_t>(kHeights.size());

struct Column {
  int64_t height;   // 0 to kSteps - 1
  std::string age;  // "12s", written downwards
};

std::string Age(int64_t seconds) {
  if (seconds < 60) return fmt::format("{}s", seconds);
  if (seconds < 3600) return fmt::format("{}m", seconds / 60);
  if (seconds < 86400) return fmt::format("{}h", seconds / 3600);
  return fmt::format("{}d", seconds / 86400);
}

void DrawColumns(std::span<const Column> columns, std::string* out) {
  for (int64_t row = kRows - 1; row >= 0; --row) {
    for (const Column& column : columns) {
      const int64_t above = column.height - row * static_cast<int64_t>(kHeights.size());
      *out += above < 0 ? ' ' : above < static_cast<int64_t>(kHeights.size()) ? kHeights[above] : '|';
    }
    *out += '\n';
  }
  out->append(columns.size(), ' ') += '\n';
  size_t longest = 0;
  for (const Column& column : columns) longest = std::max(longest, column.age.size());
  for (size_t i = 0; i < longest; ++i) {
    for (const Column& column : columns) *out += i < column.age.size() ? column.age[i] : ' ';
    *out += '\n';
  }
}

}  // namespace

std::string DrawLatencies(std::string_view event, const LatencyHistory& history, int64_t now) {
  const std::vector<LatencySample>& samples = history.samples();
  const auto [low, high] = std::minmax_element(samples.begin(), samples.end(),
                                               [](const auto& a, const auto& b) { return a.millis < b.millis; });
  std::string out = fmt::format("{} - high {} ms, low {} ms (all time high {} ms)\n{}\n", event, high->millis,
                                low->millis, history.longest(), std::string(kColumns, '-'));
  const int64_t range = std::max<int64_t>(high->millis - low->millis, 1);
  std::vector<Column> columns;
  for (const LatencySample& sample : samples) {
    const int64_t height = (sample.millis - low->millis) * kSteps / range;
    columns.push_back({std::min(height, kSteps - 1), Age(std::max<int64_t>(now - sample.unix_seconds, 0))});
  }
  for (size_t begin = 0; begin < columns.size(); begin += kColumns) {
    if (begin != 0) out += '\n';
    DrawColumns(std::span(columns).subspan(begin, std::min(kColumns, columns.size() - begin)), &out);
  }
  return out;
}

}  // namespace skein::node
