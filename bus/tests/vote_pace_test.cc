#include "bus/engine/vote_pace.h"

#include <gtest/gtest.h>

namespace skein::bus {
namespace {

// A vote arrives in every millisecond.
int64_t CountPacedWrites(VotePace* pace, size_t members, int64_t from_ms, int64_t for_ms) {
  int64_t writes = 0;
  for (int64_t now = from_ms; now < from_ms + for_ms; ++now) writes += pace->Admit(members, now);
  return writes;
}

TEST(VotePace, SmallClustersNeverWait) {
  VotePace pace;
  EXPECT_EQ(CountPacedWrites(&pace, VotePace::kFewMembers, 0, 1000), 1000);
}

TEST(VotePace, ABurstIsFollowedByTenWritesPerSecond) {
  VotePace pace;
  EXPECT_EQ(CountPacedWrites(&pace, 2000, 0, VotePace::kBurst), VotePace::kBurst);
  EXPECT_EQ(CountPacedWrites(&pace, 2000, VotePace::kBurst, 5000), 50);
  EXPECT_EQ(CountPacedWrites(&pace, 2000, 1'000'000, 50), VotePace::kBurst) << "idle time earns only one burst";
}

}  // namespace
}  // namespace skein::bus
