// The events of the LATENCY command (latency-monitor-threshold).
//
// Each loop has its own monitor, and a reply merges those of all loops. Callers either need the clock anyway, or read
// it only while the monitor is enabled.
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
  kFastCommand,    // a command with the `fast` flag
  kExpireCycle,    // one slice of active expiration
  kEvictionCycle,  // eviction for one write, or between writes
  kEvictionDelete,
  kLogWrite,     // an AOF write by a loop, which delays its clients
  kSyncWait,     // a reply waiting for fsync (appendfsync always, write-commit disk)
  kReplicaWait,  // a reply waiting for replicas (write-commit replica)
  kSnapshotStep,
  kLoopTurn,  // one event loop iteration, which the loop's other clients wait for
  kActiveDefragCycle,
};
// The names that clients see. Events that also exist in Redis have the same names.
inline constexpr std::array<std::string_view, 11> kLatencyEventNames = {
    "command",          "fast-command", "expire-cycle",  "eviction-cycle", "eviction-del",       "aof-write",
    "aof-fsync-always", "replica-wait", "snapshot-step", "loop-turn",      "active-defrag-cycle"};

struct LatencySample {
  int64_t unix_seconds = 0;
  int64_t millis = 0;
  friend bool operator==(const LatencySample&, const LatencySample&) = default;
};

// The history of one event: its highest latency per second, for the last 160 seconds in which it occurred.
class LatencyHistory {
 public:
  static constexpr size_t kSamples = 160;

  void Add(LatencySample sample);
  // Merges the history of another loop.
  void Join(const LatencyHistory& other);
  bool empty() const { return samples_.empty(); }
  // Oldest first.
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
  // In milliseconds; 0 disables the monitor. Existing samples are kept.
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
