#include "node/server/shutdown_coordinator.h"

#include <functional>
#include <memory>
#include <string>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

class ShutdownCoordinatorTest : public ::testing::Test {
 protected:
  absl::Status Request(const ShutdownOptions& options) {
    return shutdown_.Request({options, [this] { events_ += "accepted "; }, [this] { events_ += "refused "; }});
  }
  absl::Status Prepare(const ShutdownOptions& of_signal = {}) {
    ShutdownCoordinator::Steps steps;
    steps.drain_replicas = [this](const ShutdownRequests& requests) {
      events_ += "drain ";
      during_drain_();
      return requests.options().has_value();
    };
    steps.save = [this](const ShutdownOptions& options) {
      events_ += options.nosave ? "nosave " : "save ";
      return save_result_;
    };
    steps.resume_writes = [this] { events_ += "resume "; };
    return shutdown_.Prepare(of_signal, steps);
  }

  bus::TopologyPtr topology_;
  storage::DataSet::Stats aof_{};
  bool starting_ = false;
  std::function<void()> during_drain_ = [] {};
  absl::Status save_result_;
  std::string events_;
  ShutdownCoordinator shutdown_{[this] { return topology_; }, [this] { return aof_; }, [this] { return starting_; }};
};

TEST_F(ShutdownCoordinatorTest, ARequestOverridesTheOptionsOfASignal) {
  ASSERT_TRUE(Request({.nosave = true}).ok());
  EXPECT_TRUE(shutdown_.abandons_scripts());
  ASSERT_TRUE(Prepare({.save = true}).ok());
  EXPECT_TRUE(shutdown_.stopping());
  EXPECT_FALSE(shutdown_.Abort());
  shutdown_.Accept();
  EXPECT_EQ(events_, "drain nosave accepted ");
}

TEST_F(ShutdownCoordinatorTest, AFailedSaveKeepsTheNodeRunningUnlessForced) {
  save_result_ = absl::InternalError("disk full");
  ASSERT_TRUE(Request({}).ok());
  EXPECT_TRUE(absl::IsInternal(Prepare()));
  EXPECT_EQ(events_, "drain save resume refused ");
  EXPECT_FALSE(shutdown_.stopping());
  EXPECT_TRUE(Prepare({.force = true}).ok());
}

TEST_F(ShutdownCoordinatorTest, AbortResumesWritesAndScripts) {
  during_drain_ = [this] { EXPECT_TRUE(shutdown_.Abort()); };
  ASSERT_TRUE(Request({.nosave = true}).ok());
  EXPECT_TRUE(absl::IsAborted(Prepare()));
  EXPECT_EQ(events_, "drain refused resume ");
  EXPECT_FALSE(shutdown_.stopping());
  EXPECT_FALSE(shutdown_.abandons_scripts());
}

TEST_F(ShutdownCoordinatorTest, CannotBeAbortedWhileLoading) {
  starting_ = true;
  ASSERT_TRUE(Request({}).ok());
  EXPECT_FALSE(shutdown_.Abort());
}

TEST_F(ShutdownCoordinatorTest, UnwrittenAofRecordsRequireForce) {
  aof_.enabled = true;
  aof_.last_write_ok = false;
  aof_.pending_bytes = 1;
  EXPECT_FALSE(Request({}).ok());
  EXPECT_TRUE(Request({.force = true}).ok());
}

TEST_F(ShutdownCoordinatorTest, SafeRefusesAPrimaryWithSlots) {
  const auto cluster = std::make_shared<bus::Topology>();
  cluster->nodes.emplace_back().primary = true;
  cluster->nodes[0].slot_count = 1;
  topology_ = cluster;
  EXPECT_FALSE(Request({.safe = true}).ok());
  EXPECT_FALSE(Prepare({.safe = true}).ok());
  EXPECT_EQ(events_, "");
  cluster->nodes[0].slot_count = 0;
  EXPECT_TRUE(Request({.safe = true}).ok());
}

}  // namespace
}  // namespace skein::node
