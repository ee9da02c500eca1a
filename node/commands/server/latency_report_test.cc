#include "node/commands/server/latency_report.h"

#include <gtest/gtest.h>

#include <string>

namespace skein::node {
namespace {

bool Has(const std::string& text, const std::string& part) { return text.find(part) != std::string::npos; }

LatencyHistory& Of(LatencyHistories& all, LatencyEvent event) { return all[static_cast<size_t>(event)]; }

TEST(LatencyGraph, DrawsAsRedisDoes) {
  LatencyHistory history;
  int64_t second = 1000;
  for (const int64_t millis : {10, 20, 30, 40, 130}) history.Add({second++, millis});
  const std::string line(80, '-');
  EXPECT_EQ(DrawLatencies("command", history, 1063), "command - high 130 ms, low 10 ms (all time high 130 ms)\n" +
                                                         line +
                                                         "\n"
                                                         "    #\n"
                                                         "    |\n"
                                                         "   _|\n"
                                                         "_o#||\n"
                                                         "     \n"
                                                         "11115\n"
                                                         "mmmm9\n"
                                                         "    s\n");
}

TEST(LatencyGraph, GoesOnBelowAfter80Samples) {
  LatencyHistory history;
  for (int64_t i = 0; i < 81; ++i) history.Add({i, 5});
  const std::string graph = DrawLatencies("command", history, 90'000);
  EXPECT_TRUE(Has(graph, std::string(80, '_') + "\n" + std::string(80, ' ') + "\n" + std::string(80, '1') + "\n" +
                             std::string(80, 'd') + "\n\n \n \n \n_\n \n1\nd\n"))
      << graph;
}

TEST(LatencyDoctor, SaysThatItIsOff) {
  Config config;
  EXPECT_TRUE(Has(ReportLatencies({}, config, 100), "CONFIG SET latency-monitor-threshold"));
  config.latency_monitor_threshold = 30;
  EXPECT_EQ(ReportLatencies({}, config, 100),
            "Nothing has taken 30 ms (latency-monitor-threshold) since the last reset.\n");
}

TEST(LatencyDoctor, SumsUpEachEvent) {
  LatencyHistories all;
  Of(all, LatencyEvent::kCommand).Add({100, 50});
  Of(all, LatencyEvent::kCommand).Add({104, 150});
  Config config;
  config.latency_monitor_threshold = 20;
  config.slowlog_log_slower_than = 1000;
  const std::string report = ReportLatencies(all, config, 110);
  EXPECT_TRUE(
      Has(report,
          "\n1. command: 2 latency spikes (average 100ms, mean deviation 50ms, period 5.00 sec). Worst all time "
          "event 150ms.\n"))
      << report;
  EXPECT_TRUE(Has(report, "SLOWLOG GET")) << report;
  EXPECT_FALSE(Has(report, "disk")) << report;
  config.slowlog_log_slower_than = -1;
  EXPECT_TRUE(Has(ReportLatencies(all, config, 110), "CONFIG SET slowlog-log-slower-than 20000"));
}

TEST(LatencyDoctor, SpeaksOfWhatWritesWaitForHere) {
  LatencyHistories all;
  Of(all, LatencyEvent::kReplicaWait).Add({100, 50});
  Config config;
  EXPECT_FALSE(Has(ReportLatencies(all, config, 110), "write-commit"));
  config.appendonly = true;
  config.write_commit = WriteCommit::kQuorum;
  EXPECT_TRUE(Has(ReportLatencies(all, config, 110), "write-commit quorum"));
  config.write_commit = WriteCommit::kReplica;
  EXPECT_TRUE(Has(ReportLatencies(all, config, 110), "write-commit replica"));
  config.write_commit = WriteCommit::kDisk;
  EXPECT_TRUE(Has(ReportLatencies(all, config, 110), "write-commit disk"));
}

}  // namespace
}  // namespace skein::node
