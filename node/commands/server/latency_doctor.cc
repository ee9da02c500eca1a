#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <numeric>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "node/commands/server/latency_report.h"
#include "node/config/check.h"

namespace skein::node {
namespace {

// ---- What helps ----------------------------------------------------------------------------------------------------

std::string AboutSlowLog(const Config& config) {
  const int64_t micros = std::max<int64_t>(config.latency_monitor_threshold, 1) * 1000;
  if (config.slowlog_log_slower_than < 0 || config.slowlog_log_slower_than > micros) {
    return fmt::format(
        "The slow log does not record these commands. Lower its threshold with CONFIG SET slowlog-log-slower-than {}.",
        micros);
  }
  return "SLOWLOG GET names the commands, with their arguments and clients.";
}

std::string AboutLargeAnswers(const Config&) {
  return "While a command runs, the other clients of its loop wait. Read large collections in parts (SCAN, HSCAN, "
         "SSCAN, ZSCAN) instead of at once (KEYS, HGETALL, SMEMBERS), and delete them with UNLINK.";
}

std::string AboutProcessor(const Config& config) {
  return fmt::format(
      "This work normally takes microseconds, so the process was probably waiting for a CPU. Look for other busy "
      "processes, for a limit of the container (cpu.stat: nr_throttled), for a virtual machine that has to wait (st in "
      "top) and for swapping. The node has {} loops (client-loops); it should have a core for each.",
      LoopCount(config));
}

std::string AboutTurns(const Config& config) {
  return fmt::format(
      "New requests wait until the event loop has processed those that it has already read. Use shorter pipelines, or "
      "more loops if there are spare cores (client-loops; there are {}).",
      LoopCount(config));
}

std::string AboutDisk(const Config&) {
  return "The disk is slow: use a local SSD, and look for other processes that write to it (iostat -x 1). INFO "
         "persistence counts writes and syncs of the log (aof_writes, aof_fsyncs, aof_delayed_fsync).";
}

std::string AboutCommit(const Config& config) {
  const CommitMode& mode = ModeOf(config);
  if (mode.governed && SyncsEachWrite(config)) {
    return fmt::format(
        "Replies wait for the in-sync replicas and their disks (write-commit {}). Check the network between the nodes, "
        "the disks of the replicas, and their lag in INFO replication.",
        mode.name);
  }
  if (mode.governed || mode.awaits_replicas) {
    return fmt::format(
        "Replies wait for the {}replicas (write-commit {}). Check the network between the nodes, and each replica's "
        "lag in INFO replication.",
        mode.governed ? "in-sync " : "", mode.name);
  }
  if (!SyncsEachWrite(config)) return {};
  return "Replies to writes wait for the disk, as appendfsync always or write-commit disk asks for. With appendfsync "
         "everysec and write-commit memory they do not; then a crash of the machine, not of the node alone, may lose "
         "the last second or two.";
}

std::string AboutEviction(const Config& config) {
  if (config.maxmemory == 0) return {};
  return "The data does not fit into maxmemory, and writes wait until there is room: raise it, spread the data over "
         "more nodes, or give keys a time to live.";
}

std::string AboutFreeing(const Config& config) {
  if (config.lazyfree_lazy_user_del && config.lazyfree_lazy_expire) return {};
  return "DEL and expiration free a large value synchronously. UNLINK frees it in the background, and so does DEL with "
         "lazyfree-lazy-user-del yes, and expiry with lazyfree-lazy-expire yes.";
}

struct Advice {
  std::vector<LatencyEvent> events;    // that it is about
  std::string (*text)(const Config&);  // empty: not with this configuration
};

const std::vector<Advice>& AllAdvice() {
  using enum LatencyEvent;
  static const auto* const all = new std::vector<Advice>{
      {{kCommand}, AboutSlowLog},
      {{kCommand}, AboutLargeAnswers},
      {{kCommand, kExpireCycle}, AboutFreeing},
      {{kEvictionCycle, kEvictionDelete}, AboutEviction},
      {{kLogWrite, kSyncWait}, AboutDisk},
      {{kSyncWait, kReplicaWait}, AboutCommit},
      {{kLoopTurn}, AboutTurns},
      {{kFastCommand, kExpireCycle, kEvictionCycle, kEvictionDelete, kSnapshotStep, kActiveDefragCycle},
       AboutProcessor},
  };
  return *all;
}

// ---- What has been seen --------------------------------------------------------------------------------------------

// As redis-server has this line.
std::string Summary(std::string_view event, const LatencyHistory& history, int64_t now) {
  const std::vector<LatencySample>& samples = history.samples();
  const auto count = static_cast<int64_t>(samples.size());
  const auto average = [&](auto&& of) {
    return std::accumulate(samples.begin(), samples.end(), int64_t{0},
                           [&](int64_t sum, const LatencySample& sample) { return sum + of(sample.millis); }) /
           count;
  };
  const int64_t mean = average([](int64_t millis) { return millis; });
  const int64_t deviation = average([mean](int64_t millis) { return std::abs(millis - mean); });
  const int64_t period = std::max<int64_t>(now - samples.front().unix_seconds, 1);
  return fmt::format(
      "{}: {} latency spikes (average {}ms, mean deviation {}ms, period {:.2f} sec). Worst all time event {}ms.", event,
      count, mean, deviation, static_cast<double>(period) / static_cast<double>(count), history.longest());
}

}  // namespace

std::string ReportLatencies(const LatencyHistories& all, const Config& config, int64_t now) {
  std::string seen;
  int number = 0;
  for (size_t event = 0; event < all.size(); ++event) {
    if (all[event].empty()) continue;
    seen += fmt::format("{}. {}\n", ++number, Summary(kLatencyEventNames[event], all[event], now));
  }
  if (number == 0 && config.latency_monitor_threshold == 0) {
    return "The latency monitor is off. CONFIG SET latency-monitor-threshold <milliseconds> enables it.\n";
  }
  if (number == 0) {
    return fmt::format("Nothing has taken {} ms (latency-monitor-threshold) since the last reset.\n",
                       config.latency_monitor_threshold);
  }
  std::string advice;
  for (const Advice& each : AllAdvice()) {
    const auto happened = [&all](LatencyEvent event) { return !all[static_cast<size_t>(event)].empty(); };
    if (std::none_of(each.events.begin(), each.events.end(), happened)) continue;
    if (const std::string text = each.text(config); !text.empty()) advice += "- " + text + "\n";
  }
  std::string report = "Latency spikes on this node (the longest of each second):\n\n" + seen;
  if (!advice.empty()) report += "\nRecommendations:\n\n" + advice;
  return report;
}

}  // namespace skein::node
