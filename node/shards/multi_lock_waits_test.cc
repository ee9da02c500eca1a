#include "node/shards/multi_lock_waits.h"

#include "gtest/gtest.h"

namespace skein::node {
namespace {

TEST(MultiLockWaits, CommandsAndSlicesAlternate) {
  MultiLockWaits waits;
  uint64_t ended = 0;
  EXPECT_TRUE(waits.AllowsSlice(&ended));
  waits.Begin(1);
  waits.Begin(2);
  waits.End(3);
  EXPECT_FALSE(waits.AllowsSlice(&ended));
  waits.End(1);
  EXPECT_TRUE(waits.AllowsSlice(&ended));
  EXPECT_FALSE(waits.AllowsSlice(&ended));
  waits.End(2);
  EXPECT_TRUE(waits.AllowsSlice(&ended));
  EXPECT_TRUE(waits.AllowsSlice(&ended));
}

}  // namespace
}  // namespace skein::node
