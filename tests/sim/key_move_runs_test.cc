// Key-by-key migration between governed shards: the short form of `tests/sim/run --key-moves`.
#include "tests/sim/key_move_runs.h"

#include <gtest/gtest.h>

#include "tests/sanitized.h"

namespace skein::sim {
namespace {

void ExpectSeedsHold(uint64_t first, uint64_t count, uint64_t stride) {
  uint64_t migrations = 0, promotions = 0;
  for (uint64_t seed = kKeyMoveRuns + first; seed < kKeyMoveRuns + first + count * stride; seed += stride) {
    const Outcome out = RunKeyMoves(seed);
    ASSERT_EQ(out.failure, "") << "replay: tests/sim/run --seed " << seed;
    migrations += out.migrations;
    promotions += out.data.promotions;
  }
  EXPECT_GT(migrations, count);
  EXPECT_GT(promotions, count);
}

TEST(KeyMoveRuns, Seeds) { ExpectSeedsHold(1, kSanitized ? 2 : 4, /*stride=*/8); }

TEST(KeyMoveRuns, ManySeeds) {
  if (kSanitized) GTEST_SKIP() << "it would take hours";
  ExpectSeedsHold(0, 500, /*stride=*/1);
}

}  // namespace
}  // namespace skein::sim
