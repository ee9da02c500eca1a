#include "bus/catalog/revocation_guard.h"

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "bus/catalog/network_testing.h"
#include "gtest/gtest.h"

namespace skein::bus::catalog {
namespace {

constexpr int64_t kNodeTimeoutMs = 15'000;

// Only node 0 has a guard.
class RevocationGuardTest : public ::testing::Test {
 protected:
  RevocationGuardTest() { Run(1000); }

  void Run(int64_t ms) {
    cluster_.RunUntil(ms, [this] {
      if (!cluster_.at(0).frozen) guard_.Tick(serving_, kNodeTimeoutMs);
      return false;
    });
  }
  void Revoke(int n) {
    const auto change = [](const Entries&, bool) { return Changes{{"user", ValueOf("off")}}; };
    const auto done = [this, n, submitted_ms = cluster_.now](const absl::Status& status) {
      ASSERT_EQ(status, absl::OkStatus());
      if (n != 0) return;
      guard_.OnUsersChanged();
      guard_.AwaitMembers(submitted_ms, [this](const absl::Status& result) { reply_ = result; });
    };
    cluster_.at(n).protocol->Submit({1, change, done});
  }
  void Suspect(const std::vector<int>& nodes) {
    Topology topology = TopologyOf({Id(0), Id(1), Id(2), Id(3), Id(4)});
    for (const int n : nodes) {
      topology.nodes[n].pfail = true;
      topology.nodes[n].link_up = false;
    }
    cluster_.at(0).protocol->SetTopology(topology);
  }
  bool current() const { return guard_.current_until_ms() > cluster_.now; }
  static std::string Id(int n) { return MemoryNetwork::Id(n); }

  MemoryNetwork cluster_{5};
  RevocationGuard guard_{&*cluster_.at(0).protocol, &cluster_.at(0).host};
  bool serving_ = true;
  std::optional<absl::Status> reply_;
};

TEST_F(RevocationGuardTest, AHealthyClusterIsNotDelayed) {
  Revoke(0);
  Run(100);
  EXPECT_EQ(reply_, absl::OkStatus());
  EXPECT_TRUE(guard_.Withheld().empty());
  EXPECT_TRUE(current());
}

TEST_F(RevocationGuardTest, TheReplyWaitsForAMemberThatIsNotSuspected) {
  cluster_.at(4).frozen = true;
  Revoke(0);
  Run(10'000);
  EXPECT_FALSE(reply_.has_value());
  cluster_.at(4).frozen = false;
  Run(500);
  EXPECT_EQ(reply_, absl::OkStatus());
  EXPECT_TRUE(cluster_.at(4).host.entries.contains("user"));
}

TEST_F(RevocationGuardTest, TheReplyIsInDoubtIfSuchAMemberNeverConfirms) {
  cluster_.at(4).frozen = true;
  Revoke(0);
  Run(kSpreadMs + kLongestRequestMs + 500);
  EXPECT_TRUE(absl::IsDeadlineExceeded(reply_.value_or(absl::OkStatus())));
}

TEST_F(RevocationGuardTest, ASuspectedMemberIsWithheldUntilItReportsTheChange) {
  cluster_.at(4).frozen = true;
  Revoke(0);
  Run(3000);
  Suspect({4});
  Run(100);
  EXPECT_EQ(reply_, absl::OkStatus());
  Suspect({});
  Run(30'000);
  EXPECT_EQ(guard_.Withheld(), std::set{Id(4)});
  cluster_.at(4).frozen = false;
  Run(500);
  EXPECT_TRUE(guard_.Withheld().empty());
}

TEST_F(RevocationGuardTest, TheReplyWaitsForAMemberThatHasHungUpOnlyIfItOwnsSlots) {
  Topology topology = TopologyOf({Id(0), Id(1), Id(2), Id(3), Id(4)});
  topology.nodes[4].link_up = false;
  topology.nodes[4].slot_count = 1;
  cluster_.at(0).protocol->SetTopology(topology);
  cluster_.at(4).frozen = true;
  Revoke(0);
  Run(10'000);
  EXPECT_FALSE(reply_.has_value());
  topology.nodes[4].slot_count = 0;
  cluster_.at(0).protocol->SetTopology(topology);
  Run(100);
  EXPECT_EQ(reply_, absl::OkStatus());
  EXPECT_EQ(guard_.Withheld(), std::set{Id(4)});
}

TEST_F(RevocationGuardTest, TheReplyWaitsUntilTheOthersKnowWhoIsAbsent) {
  cluster_.at(4).frozen = true;
  Revoke(0);
  Run(3000);
  cluster_.at(3).frozen = true;
  Suspect({4});
  Run(3000);
  EXPECT_FALSE(reply_.has_value());
  cluster_.at(3).frozen = false;
  Run(500);
  EXPECT_EQ(reply_, absl::OkStatus());
  for (int n = 1; n < 4; ++n) EXPECT_TRUE(cluster_.at(n).protocol->peers().at(Id(4)).HasBeenAway(cluster_.now)) << n;
}

TEST_F(RevocationGuardTest, APausedNodeIsCurrentOnlyWithTheChangeThatItHasMissed) {
  cluster_.at(0).frozen = true;
  cluster_.drops = [](int from, int to) { return from == 0 || to == 0; };
  Revoke(1);
  Run(kNodeTimeoutMs);
  EXPECT_FALSE(current());
  EXPECT_LE(guard_.awake_until_ms(), cluster_.now);
  cluster_.at(0).frozen = false;
  Run(30'000);
  EXPECT_FALSE(current());
  EXPECT_LE(guard_.awake_until_ms(), cluster_.now);
  cluster_.drops = nullptr;
  for (int step = 0; step < 200 && !current(); ++step) Run(Protocol::kBusyTickMs);
  EXPECT_TRUE(current());
  EXPECT_GT(guard_.awake_until_ms(), cluster_.now);
  EXPECT_TRUE(cluster_.at(0).host.entries.contains("user"));
}

TEST_F(RevocationGuardTest, AStartedNodeIsNotCurrentWhileAVoterWithoutALinkIsAhead) {
  cluster_.drops = [](int from, int to) { return from == 0 || to == 0; };
  Revoke(1);
  Run(3000);
  Topology topology = TopologyOf({Id(0), Id(1), Id(2), Id(3), Id(4)});
  for (int n = 1; n < 5; ++n) topology.nodes[n].link_up = false;
  cluster_.at(0).protocol->SetTopology(topology);
  cluster_.drops = [](int from, int) { return from == 0; };
  Run(30'000);
  ASSERT_GT(cluster_.at(0).protocol->peers().at(Id(1)).version, cluster_.at(0).protocol->saved().state.version);
  RevocationGuard started(&*cluster_.at(0).protocol, &cluster_.at(0).host);
  started.Tick(/*serving=*/true, kNodeTimeoutMs);
  EXPECT_EQ(started.current_until_ms(), 0);
}

TEST_F(RevocationGuardTest, APauseIsNoticedBeforeAShortNodeTimeout) {
  guard_.Tick(/*serving=*/true, /*node_timeout_ms=*/500);
  EXPECT_LT(guard_.awake_until_ms(), cluster_.now + 500);
  EXPECT_GT(guard_.awake_until_ms(), cluster_.now + 2 * Protocol::kTickMs);
}

TEST_F(RevocationGuardTest, ANodeThatWasCutOffNeedsAnAnswerFromEveryMajority) {
  serving_ = false;
  cluster_.drops = [](int from, int to) { return to == 0 && from != 1; };
  Suspect({1, 2, 3, 4});
  Run(100);
  serving_ = true;
  Suspect({});
  Run(3000);
  EXPECT_FALSE(current());
  cluster_.drops = [](int from, int to) { return to == 0 && from > 2; };
  Run(500);
  EXPECT_TRUE(current());
}

TEST_F(RevocationGuardTest, ANodeThatServesWithoutMostVotersStaysCurrent) {
  Suspect({1, 2, 3, 4});
  Run(kNodeTimeoutMs);
  EXPECT_TRUE(current());
}

}  // namespace
}  // namespace skein::bus::catalog
