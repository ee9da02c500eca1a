// A replica fails after winning an election, before any other node has learned of its victory.
#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>
#include <tuple>

#include "proto/bus.pb.h"
#include "tests/sim/world.h"

namespace skein::sim {
namespace {

// The parameters are the number of primaries, whether nodes crash or are only cut off, and the seed.
class UnknownWinner : public testing::TestWithParam<std::tuple<int, bool, int>> {
 protected:
  static constexpr int kPrimary = 1;

  static bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = 2000;
    return options;
  }

  void SetUp() override {
    world_.AddCluster(std::get<0>(GetParam()), 2);
    world_.Run(3000);
    Lose(kPrimary);
    ASSERT_TRUE(RunUntilNote(winner_, "takes the place of"));
    Exchange(winner_, kPrimary);
  }

  bool RunUntilNote(int n, const std::string& text) {
    for (int ms = 0; ms < 30'000; ++ms) {
      world_.Run(1);
      for (const auto& [node, note] : world_.TakeNotes()) {
        if (node == n && note.find(text) != std::string::npos) return true;
      }
    }
    return false;
  }

  // The node has time to save its state, but no message leaves it any more.
  void Lose(int n) {
    for (int other = 0; other < world_.size(); ++other) {
      world_.Cut(n, other);
      world_.Cut(other, n);
    }
    world_.Run(200);
    if (std::get<1>(GetParam())) world_.Crash(n);
  }

  void Recover(int n) {
    world_.Heal();
    if (!world_.up(n)) world_.Restart(n);
  }

  void Exchange(int lost, int recovered) {
    Recover(recovered);
    Lose(lost);
  }

  void ExpectToStay(int serving, int absent) {
    world_.Run(20'000);
    ASSERT_TRUE(world_.Accepts(serving)) << world_.Trace();
    const uint64_t epoch = world_.topology(serving)->me().config_epoch;
    Recover(absent);
    world_.Run(20'000);
    EXPECT_TRUE(world_.Accepts(serving) && world_.Follows(absent, serving)) << world_.Trace();
    EXPECT_EQ(world_.topology(serving)->me().config_epoch, epoch);
    EXPECT_EQ(world_.Disagreement(), "");
    EXPECT_EQ(world_.failure(), "");
  }

  World world_{static_cast<uint64_t>(std::get<2>(GetParam())), Options()};
  const int winner_ = std::get<0>(GetParam()) + kPrimary;
};

TEST_P(UnknownWinner, DoesNotReplaceThePrimaryThatHasResumed) { ExpectToStay(kPrimary, winner_); }

TEST_P(UnknownWinner, StaysIfTheReelectionOfThePrimaryIsUnknownToo) {
  ASSERT_TRUE(RunUntilNote(kPrimary, "re-elected")) << world_.Trace();
  Exchange(kPrimary, winner_);
  ExpectToStay(winner_, kPrimary);
}

TEST_P(UnknownWinner, DoesNotReplaceThePrimaryIfDisksAreSlow) {
  for (int n = 0; n < world_.size(); ++n) world_.ailments(n).sync_ms = 400;
  ExpectToStay(kPrimary, winner_);
}

TEST_P(UnknownWinner, APrimaryThatGetsNoVotesKeepsServingAndAsksLessOften) {
  std::set<uint64_t> epochs;
  world_.on_send = [&](int, int, bus::MessagePtr message) -> bus::MessagePtr {
    if (!message->has_vote_request()) return message;
    epochs.insert(message->vote_request().epoch());
    auto refused = std::make_shared<proto::BusMessage>(*message);
    refused->mutable_vote_request()->set_epoch(1);
    return refused;
  };
  ASSERT_TRUE(world_.RunUntil(30'000, [&] { return !epochs.empty(); }));
  EXPECT_FALSE(world_.RunUntil(100'000, [&] { return !world_.Accepts(kPrimary); })) << world_.Trace();
  EXPECT_GE(epochs.size(), 3u);
  EXPECT_LE(epochs.size(), 8u);
  world_.on_send = nullptr;
  world_.Run(130'000);
  ExpectToStay(kPrimary, winner_);
}

INSTANTIATE_TEST_SUITE_P(Clusters, UnknownWinner,
                         testing::Combine(testing::Values(3, 4, 7), testing::Bool(), testing::Values(1, 2)));

}  // namespace
}  // namespace skein::sim
