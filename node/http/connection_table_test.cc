#include "node/http/connection_table.h"

#include <gtest/gtest.h>

namespace skein::node {
namespace {

TEST(ConnectionTable, EvictsTheIdlestConnectionOfTheBusiestAddress) {
  ConnectionTable table(4);
  EXPECT_EQ(table.Add(1, "probe"), std::nullopt);
  EXPECT_EQ(table.Add(2, "busy"), std::nullopt);
  table.Touch(2, /*waiting=*/true);
  EXPECT_EQ(table.Add(3, "busy"), std::nullopt);
  EXPECT_EQ(table.Add(4, "busy"), std::nullopt);
  table.Touch(3, /*waiting=*/false);
  EXPECT_EQ(table.Add(5, "busy"), 4);
  EXPECT_EQ(table.Add(6, "other"), 3);
  table.Remove(5);
  EXPECT_EQ(table.Add(7, "busy"), std::nullopt);
}

}  // namespace
}  // namespace skein::node
