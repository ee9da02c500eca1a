// In-sync copies that do not answer, but are not flagged as failing yet.
#include "bus/diagnosis/diagnosis_testing.h"

namespace skein::bus {
namespace {

TEST_F(Diagnosis, ReportsADeadOnlyCopyBeforeItIsFlagged) {
  MakeGoverned(3, 3, 3);
  accounts_.pop_back();
  EXPECT_EQ(First().code, "no-in-sync-copy");
  EXPECT_EQ(First().commands, Lines{});
  topology_.nodes[2].link_up = true;
  EXPECT_NE(First().code, "no-in-sync-copy") << "its answer may only be late";
}

TEST_F(Diagnosis, AsksOnlyAReplicaThatAnswersToStand) {
  MakeGoverned(1, 3, 3);
  Lose({0});
  topology_.nodes[2].offset = 9;
  accounts_.pop_back();
  EXPECT_EQ(First().commands, Lines{On(1, "CLUSTER FAILOVER FORCE")});
  accounts_.pop_back();
  EXPECT_EQ(First().code, "no-in-sync-copy");
  EXPECT_EQ(First().commands, Lines{});
}

}  // namespace
}  // namespace skein::bus
