#include "bus/quorum/acceptor.h"

#include <gtest/gtest.h>

#include "bus/quorum/quorum_testing.h"

namespace skein::bus::quorum {
namespace {

class AcceptorTest : public testing::Test {
 protected:
  AcceptorTest() { acceptor_.Learn(base_); }
  Message Prepare(uint64_t round) { return acceptor_.Vote({proto::Paxos::PREPARE, base_, {round, 1}}, Id(1))->message; }
  Message Accept(uint64_t round) {
    return acceptor_.Vote({proto::Paxos::ACCEPT, base_, {round, 1}, {}, value_}, Id(1))->message;
  }

  const ConfigurationPtr base_ = Shared(FirstConfiguration()), value_ = Elected(*base_, 8);
  Acceptor acceptor_;
};

TEST_F(AcceptorTest, RejectsLowerBallots) {
  EXPECT_EQ(Prepare(2).step, proto::Paxos::PROMISE);
  EXPECT_EQ(Prepare(1).step, proto::Paxos::REJECT);
  EXPECT_EQ(Accept(1).step, proto::Paxos::REJECT);
  EXPECT_EQ(Accept(1).ballot.round, 2u);
  EXPECT_EQ(Accept(2).step, proto::Paxos::ACCEPTED);
}

TEST_F(AcceptorTest, RemembersItsVoteAfterARestart) {
  Accept(2);
  Prepare(4);
  proto::NodeState state;
  acceptor_.Save(&state);
  acceptor_ = Acceptor();
  ASSERT_TRUE(acceptor_.Load(state));
  EXPECT_EQ(Prepare(3).step, proto::Paxos::REJECT);
  const Message promise = Prepare(5);
  EXPECT_EQ(promise.accepted.round, 2u);
  ASSERT_NE(promise.value, nullptr);
  EXPECT_EQ(*promise.value, *value_);
}

TEST_F(AcceptorTest, AnswersWithALaterConfiguration) {
  EXPECT_TRUE(acceptor_.Learn(value_));
  EXPECT_FALSE(acceptor_.Learn(base_));
  EXPECT_EQ(Accept(9).step, proto::Paxos::DECIDED);
  EXPECT_EQ(Accept(9).configuration, value_);
}

TEST_F(AcceptorTest, OnlyVotersAnswer) {
  EXPECT_FALSE(acceptor_.Vote({proto::Paxos::PREPARE, base_, {1, 1}}, Id(9)).has_value());
}

TEST_F(AcceptorTest, RefusesMalformedState) {
  Accept(2);
  proto::NodeState good;
  acceptor_.Save(&good);
  proto::NodeState state = good;
  state.mutable_acceptors(0)->set_accepted_value(state.acceptors(0).configuration());
  EXPECT_FALSE(Acceptor().Load(state));
  state = good;
  state.mutable_acceptors(0)->set_configuration("garbage");
  EXPECT_FALSE(Acceptor().Load(state));
  for (const uint64_t round : {uint64_t{1}, UINT64_MAX}) {
    state = good;
    state.mutable_acceptors(0)->set_promised_round(round);
    EXPECT_FALSE(Acceptor().Load(state)) << round;
  }
  state = good;
  *state.add_acceptors() = good.acceptors(0);
  EXPECT_FALSE(Acceptor().Load(state));
}

TEST(RestoredAcceptor, AbstainsUntilAConfigurationListsItsNewestToken) {
  Acceptor acceptor;
  Configuration configuration = FirstConfiguration();
  const auto votes_on_next = [&](std::vector<uint64_t> admitted) {
    proto::NodeState state;
    acceptor.Save(&state);
    acceptor = Acceptor();
    EXPECT_TRUE(acceptor.Load(state));
    configuration = configuration.Successor();
    configuration.admitted = std::move(admitted);
    acceptor.Learn(Shared(configuration));
    return acceptor.Vote({proto::Paxos::PREPARE, Shared(configuration), {1, 1}}, Id(2)).has_value();
  };
  acceptor.OnRestored(11);
  EXPECT_FALSE(votes_on_next({}));
  EXPECT_TRUE(votes_on_next({11}));
  EXPECT_TRUE(votes_on_next({})) << "the previous release drops the list";
  acceptor.OnRestored(13);
  EXPECT_FALSE(votes_on_next({11}));
}

TEST(CommittedOffset, SurvivesAnElectionButNotATakeover) {
  Acceptor acceptor;
  Configuration configuration = FirstConfiguration();
  acceptor.Learn(Shared(configuration));
  acceptor.LearnCommitted(configuration, 500);
  acceptor.Learn(Elected(configuration, 8));
  EXPECT_EQ(acceptor.Committed(Id(kGroup)), 500u);
  ++configuration.version.generation;
  acceptor.Learn(Elected(configuration, 9));
  acceptor.LearnCommitted(FirstConfiguration(), 600);
  EXPECT_EQ(acceptor.Committed(Id(kGroup)), 0u);
}

}  // namespace
}  // namespace skein::bus::quorum
