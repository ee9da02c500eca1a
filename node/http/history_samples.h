// A day of samples for the console's charts. Those older than an hour are merged into steps of five minutes. Pure.
#ifndef SKEIN_NODE_HTTP_HISTORY_SAMPLES_H_
#define SKEIN_NODE_HTTP_HISTORY_SAMPLES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace skein::node {

// These numbers are stored, so new metrics go last.
enum class HistoryMetric : uint8_t {
  kKeys,
  kMemory,
  kClients,
  kCommands,
  kBytesIn,
  kBytesOut,
  kCpuPercent,
  kBehind,
  kErrors,
  kP99Micros,
  kCommitP99Micros,
  kDiskFree,
  kReplica,  // 1 or 0
  kCount,
};

// One value of each metric, which is NaN if it is unknown.
struct HistoryValues {
  HistoryValues() { all.fill(std::numeric_limits<float>::quiet_NaN()); }
  float& operator[](HistoryMetric metric) { return all[static_cast<size_t>(metric)]; }
  float operator[](HistoryMetric metric) const { return all[static_cast<size_t>(metric)]; }

  std::array<float, static_cast<size_t>(HistoryMetric::kCount)> all;
};

struct HistorySample {
  struct Reading {
    // The member's ID, which its samples share. It is empty for this node, because a standalone node gets a new ID at
    // each start.
    std::shared_ptr<const std::string> id;
    HistoryValues values;
  };

  int64_t at_ms = 0;        // CLOCK_MONOTONIC; it can be negative after a reboot
  int64_t interval_ms = 0;  // the time until the next sample is due
  HistoryValues total;
  std::vector<Reading> readings;
};

// The present time on both clocks.
struct HistoryTime {
  int64_t mono_ms, unix_ms;
};

class HistorySamples {
 public:
  // The sample must be later than all others.
  void Add(HistorySample sample);

  // The body of /history.json, for scripts: the last hour of every member.
  std::string LastHourJson(std::string_view self, HistoryTime now) const;
  // The body of /history/cluster.json (console/types.js): the totals, and each member's operations in the last hour.
  // `self` is the ID of this node.
  std::string TotalsJson(std::string_view self, HistoryTime now) const;
  // The body of /history/ID.json: all metrics of one member.
  std::string MemberJson(std::string_view id, std::string_view self, HistoryTime now) const;

  // Returns a serialized proto::HistoryFile.
  std::string Encode(HistoryTime now) const;
  // Skips whatever is invalid, older than a day or in the future.
  static HistorySamples Decode(const std::string& bytes, HistoryTime now);

 private:
  void Archive(HistorySample sample);

  std::deque<HistorySample> merged_, recent_;  // oldest first, each with its readings sorted by ID
  size_t merged_readings_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_HISTORY_SAMPLES_H_
