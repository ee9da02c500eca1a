#include "node/stats/traffic.h"

#include <cmath>
#include <string>

#include "gtest/gtest.h"
#include "node/stats/traffic_window.h"

namespace skein::node {
namespace {

TEST(Traffic, PercentilesOfNodesAreWeightedByTheirRates) {
  Traffic busy, slow, cluster;
  busy.all.latency.Add(1000, 980);
  slow.all.latency.Add(1e9, 20);
  EXPECT_EQ(cluster.all.latency.PercentileMicros(50), -1);
  cluster.Add(busy.Report());
  cluster.Add(slow.Report());
  EXPECT_NEAR(cluster.all.latency.PercentileMicros(95), 1.1, 0.1);
  EXPECT_NEAR(cluster.all.latency.PercentileMicros(99), 1.1e6, 0.1e6);
}

TEST(Traffic, AReportKeepsRareCommandsThatAreSlowOrFail) {
  Traffic node, read;
  for (int i = 1; i < 100; ++i) node.commands[std::to_string(i)].calls = i;
  node.commands["1"].errors = 1;
  node.commands["2"].latency.Add(1e9, 2);
  read.Add(node.Report());
  EXPECT_EQ(read.commands.size(), Traffic::kMaxReported);
  EXPECT_TRUE(read.truncated);
  for (const char* name : {"1", "2", "99"}) EXPECT_TRUE(read.commands.contains(name)) << name;
}

TEST(Traffic, IgnoresInvalidNumbers) {
  proto::Traffic report;
  report.set_failures(NAN);
  report.mutable_commit_wait()->add_bucket(UINT32_MAX);
  report.mutable_commit_wait()->add_bucket(1);
  report.mutable_commit_wait()->add_rate(1);
  Traffic read;
  read.Add(report);
  EXPECT_EQ(read.failures, 0);
  EXPECT_TRUE(std::isfinite(read.commit_wait.PercentileMicros(100)));
}

TEST(Traffic, TheWindowForgetsOldCalls) {
  TrafficWindow window(0);
  TrafficCounts counts;
  counts.at_ms = 100'000;
  counts.commands["get"] = {100, 0, {{1'000'000, 100}}};
  EXPECT_EQ(window.Rates(counts, 1).all.calls, 1);

  counts.at_ms += 2000;
  counts.commands["get"] = {120, 4, {{1000, 20}, {1'000'000, 100}}};
  counts.errors["OOM"] = 4;
  const Traffic recent = window.Rates(counts, 1.01);
  EXPECT_EQ(recent.commands.at("get").calls, 10);
  EXPECT_EQ(recent.errors.at("OOM"), 2);
  EXPECT_LT(recent.all.latency.PercentileMicros(100), 2);

  counts.at_ms += 5000;
  EXPECT_EQ(window.Rates(counts, 1).commands.size(), 1U);
  counts.at_ms += 5000;
  EXPECT_TRUE(window.Rates(counts, 1).commands.empty());
}

}  // namespace
}  // namespace skein::node
