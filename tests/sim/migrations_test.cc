// Atomic migrations among elections: the short form of `tests/sim/run --migrations`.
#include "tests/sim/migrations.h"

#include <gtest/gtest.h>

#include "tests/sanitized.h"

namespace skein::sim {
namespace {

TEST(Migrations, Seeds) {
  const uint64_t count = kSanitized ? 10 : 120;
  uint64_t migrations = 0, promotions = 0;
  for (uint64_t seed = kMigrations; seed < kMigrations + count; ++seed) {
    const Outcome out = RunMigrations(seed);
    ASSERT_EQ(out.failure, "") << "replay: tests/sim/run --seed " << seed;
    migrations += out.migrations;
    promotions += out.data.promotions;
  }
  EXPECT_GT(migrations, 2 * count);
  EXPECT_GT(promotions, count / 4);
}

TEST(Migrations, PlantedErrorsAreSeen) {
  if (kSanitized) GTEST_SKIP() << "it is about the checks, in which sanitizers have nothing to find";
  for (JobPlant plant : {JobPlant::kServesGiven, JobPlant::kSweepsInDoubt, JobPlant::kNoFreeze, JobPlant::kNoDoubt}) {
    bool seen = false;
    for (uint64_t seed = kMigrations; seed < kMigrations + 100 && !seen; ++seed) {
      seen = !RunMigrations(seed, plant).failure.empty();
    }
    EXPECT_TRUE(seen) << static_cast<int>(plant);
  }
}

}  // namespace
}  // namespace skein::sim
