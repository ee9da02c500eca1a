// New nodes that start at about the same time become one cluster, and two clusters stay two.
#include "tests/sim/starts.h"

#include <gtest/gtest.h>

#include "tests/sanitized.h"
#include "tests/sim/world.h"

namespace skein::sim {
namespace {

TEST(Starts, Seeds) {
  const uint64_t count = kSanitized ? 40 : 800;
  for (uint64_t seed = kStarts; seed < kStarts + count; ++seed) {
    Outcome out = RunStart(seed);
    ASSERT_EQ(out.failure, "") << out.trace << "\nreplay: tests/sim/run --seed " << seed;
  }
}

// Node 1 meets node 0, which owns all slots, and becomes its replica before node 0 can save that.
class UnsavedReplica : public testing::Test {
 protected:
  void SetUp() override {
    world_.AddNode(/*bootstrap=*/true);
    world_.AddNode();
    world_.Run(1000);
    world_.SetDiskFull(0, true);
    world_.Command(1, bus::MeetCommand{world_.ip(0), 7000, 17000});
    world_.Run(1000);
    world_.Command(1, bus::ReplicateCommand{world_.id(0), false});
    world_.Run(1000);
    ASSERT_FALSE(world_.topology(1)->me().primary);
    ASSERT_EQ(world_.topology(0)->nodes.size(), 2u);
    world_.SetDiskFull(0, false);
  }
  void TearDown() override { EXPECT_EQ(world_.failure(), ""); }

  World world_{1, bus::EngineOptions()};
};

TEST_F(UnsavedReplica, RejoinsAfterItsPrimaryCrashes) {
  world_.Crash(0);
  world_.Restart(0);
  world_.Run(10'000);
  EXPECT_EQ(world_.Disagreement(), "") << world_.Trace();
}

TEST_F(UnsavedReplica, CanBeForgottenOnceItIsSaved) {
  world_.Run(10'000);
  world_.Command(0, bus::ForgetCommand{world_.id(1)});
  world_.Run(180'000);
  EXPECT_EQ(world_.topology(0)->nodes.size(), 1u) << world_.Trace();
}

}  // namespace
}  // namespace skein::sim
