#include "node/log/repeat_filter.h"

#include <gtest/gtest.h>

#include <string>

namespace skein::node {
namespace {

// How many of 100 messages that end in different numbers are written.
uint64_t Flood(RepeatFilter& filter, const std::string& prefix, int64_t now_ms) {
  uint64_t written = 0;
  for (int i = 0; i < 100; ++i) written += filter.Admit(1, prefix + std::to_string(i), now_ms);
  return written;
}

TEST(RepeatFilter, SummarizesAFloodUntilItEnds) {
  RepeatFilter filter;
  EXPECT_EQ(Flood(filter, "error from 10.0.0.1:", 0), RepeatFilter::kBurst);
  EXPECT_TRUE(filter.TakeSummaries(59'999, false).empty());
  const auto summaries = filter.TakeSummaries(60'000, false);
  ASSERT_EQ(summaries.size(), 1u);
  EXPECT_EQ(summaries[0].text, "repeated 80 more times, last 60 s ago: error from 10.0.0.1:99");
  EXPECT_EQ(summaries[0].severity, 1);
  EXPECT_EQ(Flood(filter, "error from 10.0.0.1:", 61'000), 0u);
  EXPECT_EQ(filter.TakeSummaries(62'000, true).size(), 1u);
  EXPECT_TRUE(filter.TakeSummaries(122'000, false).empty());
  EXPECT_EQ(Flood(filter, "error from 10.0.0.1:", 123'000), RepeatFilter::kBurst);
}

TEST(RepeatFilter, KeepsMessagesAboutDifferentSubjects) {
  RepeatFilter filter;
  for (const char* prefix : {"truncated shard ", "damaged dir/shard-", "lost node 3fa", "no route to 10.0.0."}) {
    EXPECT_EQ(Flood(filter, prefix, 0), 100u) << prefix;
  }
}

TEST(RepeatFilter, WritesWhatItHasNoRoomToCount) {
  RepeatFilter filter;
  for (size_t i = 0; i < RepeatFilter::kMaxPatterns; ++i) filter.Admit(0, "a" + std::to_string(i), 0);
  EXPECT_EQ(Flood(filter, "epoch ", 0), 100u);
}

}  // namespace
}  // namespace skein::node
