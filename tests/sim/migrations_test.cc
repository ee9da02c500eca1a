// Atomic migrations among elections: the short form of `tests/sim/run --migrations`.
#include "tests/sim/migrations.h"

#include <gtest/gtest.h>

#include "tests/sanitized.h"

namespace skein::sim {
namespace {

TEST(Migrations, Seeds) {
  const uint64_t count = kSanitized ? 8 : 80;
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

// Splits in which the rules for owners that come and go decide (bus/TRANSFERS.md).
TEST(Migrations, RareSplits) {
  for (uint64_t seed : {138, 1546, 6186, 11058, 57730, 58434, 60338, 77450})
    EXPECT_EQ(RunMigrations(kMigrations + seed).failure, "");
}

TEST(Migrations, OwnersLeaveAndOnlyOneSideHearsOfIt) {
  for (uint64_t life = 0; life < (kSanitized ? 4 : 40); ++life)
    EXPECT_EQ(RunMigrations(kMigrations + 8 * life + 7).failure, "");
}

// A giver must not commit its record by the word of an owner that the other side does not know.
TEST(Migrations, OneOwnerLeavesWhileAnotherJoins) {
  for (uint64_t seed : {1094, 2382, 2998, 18142, 37302, 38638})
    EXPECT_EQ(RunMigrations(kMigrations + seed).failure, "");
}

TEST(Migrations, ASourceThatImportsMeanwhilePausesNoLonger) {
  for (uint64_t seed : {2003280, 2008664}) EXPECT_EQ(RunMigrations(kMigrations + seed).failure, "");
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
