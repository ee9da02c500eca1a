#include "bus/quorum/leader.h"

#include <gtest/gtest.h>

#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

class GrowingCluster : public testing::Test {
 protected:
  GrowingCluster() {
    consensus_.SetSelf(Id(1));
    consensus_.Learn(first_);
    for (int n = 1; n <= 60; ++n) cluster_.eligible.push_back({.id = Id(n), .connected = n <= 20});
  }
  bool ProposesAfter(int64_t ms) {
    cluster_.now += ms;
    leader_.Tend({});
    return consensus_.proposer() != nullptr;
  }

  FakeCluster cluster_;
  Random random_{1};
  Consensus consensus_{&cluster_, &random_};
  const ConfigurationPtr first_ = Shared(FirstConfiguration());
  Leader leader_{&cluster_, &consensus_, CopyOn(1), first_};
};

TEST_F(GrowingCluster, ChangesItsVotersOnceAllNodesAreConnected) {
  for (size_t n = 20; n < 60; ++n) {
    cluster_.eligible[n].connected = true;
    ASSERT_FALSE(ProposesAfter(300));
  }
  EXPECT_TRUE(ProposesAfter(cluster_.timeout_ms()));
}

TEST_F(GrowingCluster, ReplacesAFailedVoterAtOnce) {
  cluster_.suspected.insert(Id(2));
  cluster_.eligible[1].suspected = true;
  EXPECT_TRUE(ProposesAfter(0));
}

}  // namespace
}  // namespace skein::bus::quorum
