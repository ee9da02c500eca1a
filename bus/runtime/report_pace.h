// Whether the data plane is asked for reports between the ticks. That is the case while a primary under write-commit
// quorum has commands to confirm, so that it notices a slow replica quickly. An idle node pays nothing.
#ifndef SKEIN_BUS_RUNTIME_REPORT_PACE_H_
#define SKEIN_BUS_RUNTIME_REPORT_PACE_H_

#include <cstdint>
#include <numeric>
#include <utility>

#include "bus/api/copy_report.h"

namespace skein::bus {

class ReportPace {
 public:
  static constexpr uint64_t kFastMs = 20;

  void OnReport(const CopyReport& report, int64_t now_ms) {
    const uint64_t work = std::accumulate(report.durable.begin(), report.durable.end(), report.probe);
    if ((std::exchange(work_, work) != work && !report.replicas.empty()) || report.replies_wait) ExpectCommands(now_ms);
  }
  void ExpectCommands(int64_t now_ms) { fast_until_ms_ = now_ms + kLingerMs; }
  bool fast(int64_t now_ms) const { return now_ms < fast_until_ms_; }

 private:
  static constexpr int64_t kLingerMs = 500;

  uint64_t work_ = 0;
  int64_t fast_until_ms_ = 0;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_RUNTIME_REPORT_PACE_H_
