#include "bus/pubsub/slot_gains.h"

#include <vector>

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

using Ranges = std::vector<SlotRange>;

TEST(SlotGains, AGainThatWasSeenExplainsOneReport) {
  SlotGains gains;
  gains.OnSeen(Ranges{{5, 6}}, 100);
  EXPECT_EQ(gains.OnReported(Ranges{{3, 8}}, 100), (Ranges{{3, 4}, {7, 8}}));
  EXPECT_EQ(gains.OnReported(Ranges{{5, 5}}, 100), (Ranges{{5, 5}}));
}

TEST(SlotGains, AGainThatWasReportedFirstDoesNotExplainTheNextReport) {
  SlotGains gains;
  EXPECT_EQ(gains.OnReported(Ranges{{5, 5}}, 100), (Ranges{{5, 5}}));
  gains.OnSeen(Ranges{{5, 5}}, 100);
  EXPECT_EQ(gains.OnReported(Ranges{{5, 5}}, 100), (Ranges{{5, 5}}));
}

TEST(SlotGains, TheLastGainExplainsTheDelayedReportsOfEarlierOnes) {
  SlotGains gains;
  for (const uint64_t epoch : {100, 102}) gains.OnSeen(Ranges{{5, 5}}, epoch);
  for (const uint64_t epoch : {100, 102}) EXPECT_EQ(gains.OnReported(Ranges{{5, 5}}, epoch), Ranges());
}

TEST(SlotGains, AGainExplainsNoReportOfALaterEpoch) {
  SlotGains gains;
  gains.OnSeen(Ranges{{5, 5}}, 100);
  EXPECT_EQ(gains.OnReported(Ranges{{5, 5}}, 101), (Ranges{{5, 5}}));
}

}  // namespace
}  // namespace skein::bus
