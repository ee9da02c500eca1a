#include "bus/quorum/proposer.h"

#include <gtest/gtest.h>

#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

class ProposerTest : public testing::Test {
 protected:
  ConfigurationPtr Answer(int voter, proto::Paxos::Step step, Ballot accepted = {}, ConfigurationPtr value = nullptr) {
    return proposer_.OnAnswer(Id(voter), {step, base_, ballot_, accepted, std::move(value)}, 0);
  }

  const ConfigurationPtr base_ = Shared(FirstConfiguration()), wanted_ = Elected(*base_, 8);
  Random random_{1};
  Proposer proposer_{base_, wanted_, Stance{.rank = 1}, &random_, 0};
  const Ballot ballot_ = proposer_.Poll(0).message.ballot;
};

TEST_F(ProposerTest, NeedsAMajorityOfDistinctVotersInBothPhases) {
  for (const int voter : {1, 1, 9}) Answer(voter, proto::Paxos::PROMISE);
  EXPECT_EQ(proposer_.Poll(100).to, (std::vector{Id(2), Id(3)}));
  Answer(2, proto::Paxos::PROMISE);
  EXPECT_EQ(proposer_.Poll(100).message.step, proto::Paxos::ACCEPT);
  for (const int voter : {3, 3, 9}) EXPECT_EQ(Answer(voter, proto::Paxos::ACCEPTED), nullptr);
  EXPECT_EQ(Answer(1, proto::Paxos::ACCEPTED), wanted_);
}

TEST_F(ProposerTest, RepeatsRequestsLessAndLessOften) {
  std::vector<int> sent;
  for (int now = 100; now <= 2000; now += 100) {
    if (!proposer_.Poll(now, 600).to.empty()) sent.push_back(now);
  }
  EXPECT_EQ(sent, (std::vector{100, 200, 400, 800, 1400, 2000}));
}

TEST_F(ProposerTest, InALargeClusterSoonRepeatsOnlyWhatVotersMayHaveIgnored) {
  for (const bool suspects_primary : {false, true}) {
    Proposer proposer(Shared(FirstConfiguration(kMaxVoters)), wanted_, {.suspects_primary = suspects_primary}, &random_,
                      0);
    int sent = 0;
    for (int now = 0; now < 1000; now += 100) sent += !proposer.Poll(now, 600).to.empty();
    EXPECT_EQ(sent, suspects_primary ? 5 : 2);
  }
}

TEST_F(ProposerTest, AdoptsTheValueOfTheHighestBallot) {
  const ConfigurationPtr highest = Elected(*base_, 9);
  Answer(1, proto::Paxos::PROMISE, {1, 2}, highest);
  Answer(2, proto::Paxos::PROMISE, {1, 1}, Elected(*base_, 10));
  EXPECT_EQ(proposer_.Poll(0).message.value, highest);
}

TEST_F(ProposerTest, LetsABetterRankedRivalFinishAtTheSpeedOfTheVotersDisks) {
  Message rejection{proto::Paxos::REJECT, base_, Ballot::First(0, 0)};
  rejection.write_ms = 1000;
  proposer_.OnAnswer(Id(2), rejection, 0);
  EXPECT_TRUE(proposer_.Poll(4000).to.empty());
  EXPECT_FALSE(proposer_.Poll(7000).to.empty());
}

TEST_F(ProposerTest, OutbidsARejectionAndIgnoresEarlierAnswers) {
  Answer(1, proto::Paxos::PROMISE);
  proposer_.OnAnswer(Id(2), {proto::Paxos::REJECT, base_, {5, 1}}, 0);
  Answer(3, proto::Paxos::PROMISE);
  const Proposer::Request request = proposer_.Poll(0);
  EXPECT_EQ(request.message.ballot.round, 6u);
  EXPECT_EQ(request.to, base_->voters);
}

}  // namespace
}  // namespace skein::bus::quorum
