// The short form of `tests/sim/run --availability`, and outages that only write-commit quorum could suffer.
#include "tests/sim/availability.h"

#include <gtest/gtest.h>

#include <initializer_list>
#include <vector>

#include "tests/sanitized.h"
#include "tests/sim/quorum_cluster.h"

namespace skein::sim {
namespace {

void ExpectRecovery(Outage outage, int nodes, uint64_t seeds) {
  for (const bool quorum : {false, true}) {
    SCOPED_TRACE(testing::Message() << Name(outage) << ", " << nodes << " nodes, quorum " << quorum);
    const Recoveries runs = MeasureRecoveries(outage, nodes, quorum, 0, seeds);
    ASSERT_EQ(runs.failure, "");
    ASSERT_EQ(runs.down, std::vector<uint64_t>());
    EXPECT_LE(runs.timeouts.back(), 2);
    if (quorum) {
      EXPECT_EQ(runs.needless_epoch_changes, 0);
    }
  }
}

TEST(Availability, BothModesRecoverFromEveryOutage) {
  for (int outage = 0; outage <= static_cast<int>(Outage::kLast); ++outage) {
    ExpectRecovery(static_cast<Outage>(outage), 6, kSanitized ? 1 : 6);
    if (!kSanitized) ExpectRecovery(static_cast<Outage>(outage), 30, 2);
  }
}

TEST(Availability, LargeClustersRecoverWithinTwoNodeTimeouts) {
  if (kSanitized) GTEST_SKIP() << "too slow under a sanitizer; a smaller test covers the same code";
  for (const int nodes : {60, 120}) ExpectRecovery(Outage::kPrimaries, nodes, 2);
}

// Nodes 0 to 2 are the primaries of nodes 3 to 5.
class QuorumOutages : public testing::TestWithParam<int> {
 protected:
  static constexpr int64_t kTimeoutMs = 3000;

  static bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = kTimeoutMs;
    options.quorum = true;
    return options;
  }
  void SetUp() override {
    world_.AddCluster(3, 3);
    cluster_.Await("not formed", [&] { return cluster_.Unsettled(); });
    cluster_.Pass(kTimeoutMs);
  }
  void CutFirstFrom(std::initializer_list<int> others) {
    world_.Heal();
    for (const int n : others) {
      world_.Cut(0, n);
      world_.Cut(n, 0);
    }
    cluster_.Pass(4 * kTimeoutMs);
  }
  void ExpectWrites() {
    cluster_.clients().SetIdle(false);
    cluster_.clients().Mark();
    cluster_.Await("down", [&] { return cluster_.clients().written().all() ? "" : "a shard takes no writes"; });
    EXPECT_EQ(world_.failure(), "") << world_.Trace() << cluster_.Describe();
  }

  QuorumCluster cluster_{static_cast<uint64_t>(GetParam()), Options(), 6, QuorumPlant::kNone};
  World& world_ = cluster_.world();
};
INSTANTIATE_TEST_SUITE_P(Seeds, QuorumOutages, testing::Range(0, 12));

TEST_P(QuorumOutages, AnyNodeMayBeMissingAfterACleanStopInAnyOrder) {
  cluster_.clients().SetIdle(true);
  cluster_.Pass(100);
  for (std::vector running = {0, 1, 2, 3, 4, 5}; !running.empty();) {
    const int n = running[world_.random().Below(running.size())];
    std::erase(running, n);
    const ReplyPtr reply = world_.Command(n, bus::HandOverCommand{});
    cluster_.Await("stopping", [&] { return reply->done ? "" : "no reply"; });
    cluster_.plane().SayGoodbye(n);
    world_.Crash(n);
    cluster_.Pass(GetParam() < world_.size() ? 200 : kTimeoutMs / 2);
  }
  for (int n = 0; n < world_.size(); ++n) {
    if (n != GetParam() % world_.size()) world_.Restart(n);
  }
  ExpectWrites();
}

TEST_P(QuorumOutages, AllReplicasMayBeLostAtOnce) {
  for (const int n : {3, 4, 5}) world_.Crash(n);
  cluster_.Pass(kTimeoutMs);
  ExpectWrites();
}

TEST_P(QuorumOutages, APrimaryThatMostVotersReachStays) {
  CutFirstFrom({1, 2});
  ExpectWrites();
  EXPECT_TRUE(world_.Owns(0));
}

TEST_P(QuorumOutages, APrimaryThatOnlyItsReplicaReachesIsReplaced) {
  CutFirstFrom({1, 2, 4, 5});
  ExpectWrites();
  EXPECT_TRUE(world_.Owns(3));
}

TEST_P(QuorumOutages, AFailureEndsWhenOtherNodesReachThePrimaryAgain) {
  world_.Crash(3);
  cluster_.Pass(2 * kTimeoutMs);
  CutFirstFrom({1, 2, 4, 5});
  EXPECT_FALSE(world_.applied(1)->ok);
  CutFirstFrom({1, 2});
  ExpectWrites();
}

}  // namespace
}  // namespace skein::sim
