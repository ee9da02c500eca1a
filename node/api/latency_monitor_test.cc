#include "node/api/latency_monitor.h"

#include <gtest/gtest.h>

#include <ctime>

namespace skein::node {
namespace {

TEST(LatencyHistory, KeepsTheLongestOfEachSecond) {
  LatencyHistory history;
  for (const LatencySample& sample : {LatencySample{100, 5}, {100, 9}, {100, 7}, {101, 3}}) history.Add(sample);
  EXPECT_EQ(history.samples(), (std::vector<LatencySample>{{100, 9}, {101, 3}}));
  EXPECT_EQ(history.longest(), 9);
}

TEST(LatencyHistory, IsBoundedAndRemembersTheLongestOfAll) {
  LatencyHistory history;
  for (int64_t i = 0; i < 200; ++i) history.Add({1000 + i, 500 - i});
  EXPECT_EQ(history.samples().size(), LatencyHistory::kSamples);
  EXPECT_EQ(history.samples().front(), (LatencySample{1040, 460}));
  EXPECT_EQ(history.samples().back(), (LatencySample{1199, 301}));
  EXPECT_EQ(history.longest(), 500);
}

TEST(LatencyHistory, JoinsWhatSeveralLoopsHaveSeen) {
  LatencyHistory one, other;
  one.Add({100, 5});
  one.Add({102, 5});
  other.Add({100, 8});
  other.Add({101, 2});
  one.Join(other);
  EXPECT_EQ(one.samples(), (std::vector<LatencySample>{{100, 8}, {101, 2}, {102, 5}}));
  EXPECT_EQ(one.longest(), 8);
}

TEST(LatencyHistory, ALoopWithOlderSamplesTakesNoneAway) {
  LatencyHistory one, other;
  for (int64_t i = 0; i < 160; ++i) one.Add({1000 + i, 1});
  other.Add({10, 77});
  one.Join(other);
  EXPECT_EQ(one.samples().front().unix_seconds, 1000);
  EXPECT_EQ(one.samples().size(), LatencyHistory::kSamples);
  EXPECT_EQ(one.longest(), 77);
}

TEST(LatencyMonitor, RemembersFromTheThresholdOn) {
  LatencyMonitor monitor;
  EXPECT_FALSE(monitor.on());
  monitor.Note(LatencyEvent::kCommand, 1'000'000);
  monitor.set_threshold(20);
  monitor.Note(LatencyEvent::kCommand, 19);
  const LatencyHistory& seen = monitor.histories()[static_cast<size_t>(LatencyEvent::kCommand)];
  EXPECT_TRUE(seen.empty());
  monitor.Note(LatencyEvent::kCommand, 20);
  ASSERT_EQ(seen.samples().size(), 1u);
  EXPECT_NEAR(static_cast<double>(seen.samples()[0].unix_seconds), static_cast<double>(std::time(nullptr)), 5);
  monitor.set_threshold(0);
  EXPECT_FALSE(monitor.on());
  EXPECT_FALSE(seen.empty()) << "it is only switched off";
  monitor.Reset(LatencyEvent::kCommand);
  EXPECT_TRUE(seen.empty());
}

}  // namespace
}  // namespace skein::node
