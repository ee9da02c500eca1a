// What took long, and when: the events of LATENCY (latency-monitor-threshold).
//
// A loop has a monitor of its own, and an answer joins those of all loops. Who tells it of an event has a reason to
// look at the clock anyway, or looks at it only while the monitor is on.
#ifndef SKEIN_NODE_API_LATENCY_MONITOR_H_
#define SKEIN_NODE_API_LATENCY_MONITOR_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace skein::node {

enum class LatencyEvent : uint8_t {
  kCommand,
  kFastCommand,    // of one that is flagged fast
  kExpireCycle,    // a slice of the search for keys whose time has come
  kEvictionCycle,  // making room for one write, or between writes
  kEvictionDelete,
  kLogWrite,     // by a loop, whose clients wait meanwhile
  kSyncWait,     // of a reply, for the disk (appendfsync always, write-commit disk)
  kReplicaWait,  // of a reply, for replicas (write-commit replica)
  kSnapshotStep,
  kLoopTurn,  // from waking up to the next sleep: other clients of the loop wait so long
  kActiveDefragCycle,
};
// As clients name them; those that Redis has too have its names.
inline constexpr std::array<std::string_view, 11> kLatencyEventNames = {
    "command",          "fast-command", "expire-cycle",  "eviction-cycle", "eviction-del",       "aof-write",
    "aof-fsync-always", "replica-wait", "snapshot-step", "loop-turn",      "active-defrag-cycle"};

struct LatencySample {
  int64_t unix_seconds = 0;
  int64_t millis = 0;
  friend bool operator==(const LatencySample&, const LatencySample&) = default;
};

// Of one event: the longest of each second that had one, for the last 160 such seconds.
class LatencyHistory {
 public:
  static constexpr size_t kSamples = 160;

  void Add(LatencySample sample);
  // Adds what another loop has seen.
  void Join(const LatencyHistory& other);
  bool empty() const { return samples_.empty(); }
  // From the oldest on.
  const std::vector<LatencySample>& samples() const { return samples_; }
  // In milliseconds, since the last reset.
  int64_t longest() const { return longest_; }

 private:
  std::vector<LatencySample> samples_;
  int64_t longest_ = 0;
};

using LatencyHistories = std::array<LatencyHistory, kLatencyEventNames.size()>;

// One loop's thread.
class LatencyMonitor {
 public:
  // In milliseconds; 0: off. What has been seen stays.
  void set_threshold(int64_t millis) { threshold_ = millis == 0 ? INT64_MAX : millis; }
  bool on() const { return threshold_ != INT64_MAX; }
  // Remembers an event that has just ended, if it took long enough.
  void Note(LatencyEvent event, int64_t millis) {
    if (millis >= threshold_) [[unlikely]]
      Add(event, millis);
  }
  const LatencyHistories& histories() const { return histories_; }
  void Reset(LatencyEvent event) { histories_[static_cast<size_t>(event)] = {}; }

 private:
  void Add(LatencyEvent event, int64_t millis);

  int64_t threshold_ = INT64_MAX;
  LatencyHistories histories_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_LATENCY_MONITOR_H_
