#include "node/api/database_choice.h"

#include "gtest/gtest.h"
#include "storage/base/database_id.h"

namespace skein::node {
namespace {

TEST(DatabaseChoice, OnlyAnInformedNodeRefusesForGood) {
  bus::Topology topology;
  const auto code = [&topology] {
    const std::string error = ClosedDatabaseError(&topology, storage::WholeId(1));
    return error.substr(0, error.find(' '));
  };
  topology.ok = true;
  EXPECT_EQ(code(), "CLUSTERDOWN");
  topology.databases.Merge({.database = 1, .change = 2});
  EXPECT_EQ(code(), "ERR");
  topology.ok = false;
  EXPECT_EQ(code(), "CLUSTERDOWN");
  topology.databases.Merge(topology.databases.Of(1).NextChange());
  EXPECT_EQ(code(), "TRYAGAIN");
}

}  // namespace
}  // namespace skein::node
