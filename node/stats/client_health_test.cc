#include "node/stats/client_health.h"

#include "gtest/gtest.h"

namespace skein::node {
namespace {

constexpr ClientError kTestOom{ErrorKind::kFailure, "OOM", "OOM full"};
constexpr ClientError kTestDown{ErrorKind::kPassing, "CLUSTERDOWN", "CLUSTERDOWN down"};

TEST(ClientHealth, FailuresAreTroubleWhileTheyContinue) {
  ClientHealth health;
  health.NoteFailures(kTestOom, 500, 1000);
  EXPECT_EQ(health.Trouble(2500).failure_size(), 0);
  health.NoteFailures(kTestOom, 1, 3000);
  ASSERT_EQ(health.Trouble(8000).failure_size(), 1);
  EXPECT_EQ(health.Trouble(8000).failure(0).count(), 501U);
  EXPECT_EQ(health.Trouble(8001).failure_size(), 0);
}

TEST(ClientHealth, TroubleLastsBetweenRareAttempts) {
  ClientHealth health;
  for (const int64_t ms : {0, 20'000, 40'000}) health.NoteFailures(kTestOom, 1, ms);
  EXPECT_EQ(health.Trouble(65'000).failure_size(), 1);
  health.NoteFailures(kTestOom, 1, 71'000);
  EXPECT_EQ(health.Trouble(71'000).failure_size(), 0);
}

TEST(ClientHealth, ShortFailoversAreNoTrouble) {
  ClientHealth health;
  for (const int64_t ms : {0, 2000, 10'000, 12'000}) {
    health.NoteFailures(kTestDown, 1000, ms);
    EXPECT_EQ(health.Trouble(ms).failure_size(), 0);
  }
  health.NoteFailures(kTestDown, 1, 13'000);
  EXPECT_EQ(health.Trouble(13'000).failure_size(), 1);
}

TEST(ClientHealth, AShortStallIsTroubleOnlyWhileItLasts) {
  ClientHealth health;
  health.NoteCommitWait(900, false, 10'000);
  EXPECT_FALSE(health.Trouble(10'000).has_slow_commits());
  health.NoteCommitWait(1000, false, 10'100);
  health.NoteCommitWait(600, false, 10'110);
  EXPECT_EQ(health.Trouble(10'150).slow_commits().wait_ms(), 1000);
  EXPECT_FALSE(health.Trouble(11'000).has_slow_commits());
}

TEST(ClientHealth, RepeatedDelaysAreTroubleInBetween) {
  ClientHealth health;
  for (const int64_t ms : {10'000, 12'000, 14'000}) health.NoteCommitWait(600, true, ms);
  health.NoteCommitWait(499, false, 18'000);
  EXPECT_TRUE(health.Trouble(19'000).slow_commits().own_disk());
  EXPECT_FALSE(health.Trouble(19'001).has_slow_commits());
}

}  // namespace
}  // namespace skein::node
