#include "node/migration/attempts.h"

#include <gtest/gtest.h>

namespace skein::node {
namespace {

TEST(AttemptFence, AdmitsOnlyTheLatestAttemptOfTheCurrentFence) {
  bus::Topology topology;
  topology.importing = {{.slot = 5, .peer_id = "", .phase = bus::SlotMove::Phase::kOpen, .fence = 7}};
  AttemptFence fence;
  const auto admits = [&](std::optional<MigrateAttempt> attempt) { return fence.Admit(topology, 5, attempt).ok(); };
  EXPECT_TRUE(admits(MigrateAttempt{7, 3}));
  EXPECT_TRUE(admits(MigrateAttempt{7, 3})) << "an attempt has several keys";
  EXPECT_FALSE(admits(MigrateAttempt{7, 2}));
  EXPECT_FALSE(admits(MigrateAttempt{9, 4}));
  EXPECT_FALSE(admits(std::nullopt));

  topology.importing[0].fence = 9;
  EXPECT_TRUE(admits(MigrateAttempt{9, 1})) << "a new primary counts from the start";
  EXPECT_FALSE(admits(MigrateAttempt{7, 4}));

  topology.importing.clear();
  EXPECT_FALSE(admits(MigrateAttempt{9, 2})) << "the slot may be owned by now";
  EXPECT_TRUE(admits(std::nullopt));
}

}  // namespace
}  // namespace skein::node
