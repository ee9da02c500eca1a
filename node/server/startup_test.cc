#include "node/server/startup.h"

#include <poll.h>

#include <future>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

bool IsReadable(int fd) {
  pollfd entry{fd, POLLIN, 0};
  return poll(&entry, 1, 0) == 1;
}

TEST(Startup, ReportsTheResultOnlyWhenTheLoadHasEnded) {
  std::promise<absl::Status> result;
  Startup startup;
  ASSERT_TRUE(startup.Run([future = result.get_future().share()] { return future.get(); }).ok());
  EXPECT_FALSE(IsReadable(startup.fd()));
  result.set_value(absl::DataLossError("corrupt file"));
  EXPECT_TRUE(absl::IsDataLoss(startup.Await()));
  startup.Join();
  EXPECT_TRUE(IsReadable(startup.fd()));
  EXPECT_TRUE(startup.starting());
}

TEST(Startup, AnAbandonedNodeNeverServes) {
  Startup startup;
  EXPECT_TRUE(startup.Abandon());
  EXPECT_FALSE(startup.BeginServing());
  EXPECT_TRUE(startup.starting());
}

TEST(Startup, AServingNodeCannotBeAbandoned) {
  Startup startup;
  EXPECT_TRUE(startup.BeginServing());
  EXPECT_FALSE(startup.Abandon());
  EXPECT_FALSE(startup.starting());
}

}  // namespace
}  // namespace skein::node
