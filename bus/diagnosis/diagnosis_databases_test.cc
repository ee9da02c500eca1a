#include <gtest/gtest.h>

#include "bus/diagnosis/diagnosis_testing.h"

namespace skein::bus {
namespace {

TEST_F(Diagnosis, AWholeDatabaseIsComparedWithTheLowerMemoryLimit) {
  Make(3, 6);
  proto::NodeStatus::Databases::Whole* const whole = accounts_[4].mutable_databases()->add_whole();
  whole->set_owned(true);
  whole->set_bytes(699);
  accounts_[4].set_system_memory(1000);
  EXPECT_EQ(Codes(), Lines{});
  whole->set_bytes(700);
  EXPECT_EQ(First().text, "Whole database 0 uses 70% of the memory of h:7004");
  accounts_[4].set_max_memory(5000);
  EXPECT_EQ(First().commands, Lines{});
  accounts_[4].set_max_memory(900);
  EXPECT_EQ(First().commands, Lines{On(4, "CONFIG SET maxmemory NEW_LIMIT")});
}

TEST_F(Diagnosis, UnreachableKeysCountOnlyOnANodeThatKnowsThePlacement) {
  Make(3, 6);
  topology_.databases.Merge(DatabasePlacement{.database = 2, .change = 1, .whole = true});
  accounts_[1].mutable_databases()->add_unreachable(2);
  EXPECT_EQ(Codes(), Lines{});
  topology_.nodes[1].placements = topology_.databases;
  EXPECT_EQ(First().commands, Lines{On(1, "CLUSTER DATABASE 2 SHARDED")});
}

}  // namespace
}  // namespace skein::bus
