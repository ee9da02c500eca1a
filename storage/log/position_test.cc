#include "storage/log/position.h"

#include <vector>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

TEST(ClaimableHistory, StartsAtARestoreThatLostRecordsOfTheReplica) {
  const Reign first = NewReign(0, 0), restored = NewRestoredReign(2, 1000), elected = NewReign(3, 2000);
  const LogPosition primary{3000, {first, restored, elected}};
  const std::vector<Reign> since = {restored, elected};
  EXPECT_EQ(ClaimableHistory(primary, {1100, {first}}), since);
  EXPECT_EQ(ClaimableHistory(primary, {}), since);
  EXPECT_EQ(ClaimableHistory(primary, {1000, {first}}), primary.history);
  EXPECT_EQ(ClaimableHistory(primary, {900, {first}}), primary.history);
  EXPECT_EQ(ClaimableHistory(primary, {2100, {first, restored}}), primary.history);
}

TEST(ClaimableHistory, AnElectionDecidesBetweenTwoRestoresOfOneFile) {
  const Reign first = NewReign(0, 0);
  LogPosition earlier{2000, {first, NewRestoredReign(2, 1000)}};
  const LogPosition later{1500, {first, NewRestoredReign(2, 1000)}};
  EXPECT_EQ(ClaimableHistory(later, earlier).size(), 1u);
  earlier.history.push_back(NewReign(3, 1900));
  EXPECT_EQ(ClaimableHistory(earlier, later), earlier.history);
}

}  // namespace
}  // namespace skein::storage
