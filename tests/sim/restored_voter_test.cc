// A node that was restored from a backup does not vote in elections until it knows what it has forgotten.
#include <gtest/gtest.h>

#include <initializer_list>
#include <memory>
#include <string>

#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"
#include "tests/sim/world.h"

namespace skein::sim {
namespace {

constexpr int64_t kRestoreTimeoutMs = 2000;

// Nodes 0 to 2 own the slots, and node 3 is the replica of node 0.
class RestoredVoter : public testing::Test {
 protected:
  explicit RestoredVoter(int primaries = 3, int replicas = 1) {
    world_.quiet = true;
    world_.AddCluster(primaries, replicas);
    Settle();
  }
  void TearDown() override { EXPECT_EQ(world_.failure(), ""); }

  static bus::EngineOptions Options() {
    bus::EngineOptions options;
    options.node_timeout_ms = kRestoreTimeoutMs;
    options.require_full_coverage = false;
    return options;
  }
  void Settle() { world_.Run(6 * kRestoreTimeoutMs); }
  proto::NodeState BackUp(int n) {
    proto::NodeState backup;
    world_.Crash(n);
    world_.RewriteDisk(n, [&](const proto::NodeState* state) { backup = *state; });
    world_.Restart(n);
    Settle();
    backup.set_restored(true);
    return backup;
  }
  void Restore(int n, const proto::NodeState& backup) {
    world_.Crash(n);
    world_.RewriteDisk(n, [&](proto::NodeState* state) { *state = backup; });
    world_.Restart(n);
  }
  void Separate(std::initializer_list<int> some, std::initializer_list<int> others) {
    for (const int a : some) {
      for (const int b : others) {
        world_.Cut(a, b);
        world_.Cut(b, a);
      }
    }
  }

  World world_{1, Options()};
};

TEST_F(RestoredVoter, DoesNotConfirmThePrimaryThatItHasHelpedToReplace) {
  const proto::NodeState backup = BackUp(1);
  Separate({0}, {1, 2, 3});
  Settle();
  ASSERT_TRUE(world_.Accepts(3));

  world_.Heal();
  Separate({0, 1}, {2, 3});
  Restore(1, backup);
  for (const bool restarted : {false, true}) {
    Settle();
    EXPECT_FALSE(world_.Accepts(0)) << restarted;
    EXPECT_TRUE(world_.Accepts(3));
    EXPECT_NE(world_.topology(1)->readmission_waits_for.find(world_.ip(2)), std::string::npos);
    // By now it has saved a state file of its own.
    world_.Crash(1);
    world_.RewriteDisk(1, [](proto::NodeState* state) { state->set_restored(false); });
    world_.Restart(1);
  }

  world_.Heal();
  Settle();
  EXPECT_TRUE(world_.Accepts(1) && world_.Follows(0, 3));
  world_.Crash(3);  // the election needs its vote
  Settle();
  EXPECT_TRUE(world_.Accepts(0));
}

TEST_F(RestoredVoter, DoesNotTrustAVoterThatHasNotHeardTheOutcomeOfItsVote) {
  const proto::NodeState backup = BackUp(1);
  // Node 2 votes for node 3, but hears nothing more of it.
  bool voted = false;
  world_.on_send = [&voted](int from, int to, bus::MessagePtr message) -> bus::MessagePtr {
    voted |= from == 2 && message->vote_reply().granted();
    if (!voted || to != 2) return message;
    auto harmless = std::make_shared<proto::BusMessage>();
    harmless->mutable_pong();
    return harmless;
  };
  Separate({0}, {1, 2, 3});
  ASSERT_TRUE(world_.RunUntil(6 * kRestoreTimeoutMs, [&] { return world_.Accepts(3); }));
  world_.Crash(3);
  Restore(1, backup);
  world_.Run(100);
  world_.on_send = nullptr;
  world_.Heal();
  EXPECT_FALSE(world_.RunUntil(6 * kRestoreTimeoutMs, [&] { return world_.Accepts(0); }));
  world_.Restart(3);
  Settle();
  EXPECT_TRUE(world_.Accepts(1) && world_.Accepts(3) && world_.Follows(0, 3));
}

TEST_F(RestoredVoter, PrimariesThatWereRestoredTogetherServeWithoutTheirReplicas) {
  const proto::NodeState backups[] = {BackUp(0), BackUp(1), BackUp(2)};
  world_.Crash(3);
  for (int n = 0; n < 3; ++n) Restore(n, backups[n]);
  Settle();
  EXPECT_TRUE(world_.Accepts(0) && world_.Accepts(1) && world_.Accepts(2));
}

// Nodes 0 to 3 own the slots, and node 4 is the replica of node 0.
class RestoredVoterOfFour : public RestoredVoter {
 protected:
  RestoredVoterOfFour() : RestoredVoter(4, 1) {}
};

TEST_F(RestoredVoterOfFour, IsAdmittedBetweenTheElectionsThatNeedItsVote) {
  const proto::NodeState backup = BackUp(1);
  world_.Crash(0);
  Restore(1, backup);
  EXPECT_TRUE(world_.RunUntil(12 * kRestoreTimeoutMs, [&] { return world_.Accepts(1) && world_.Accepts(4); }));
}

TEST_F(RestoredVoterOfFour, DoesNotCountAnotherRestoredVoter) {
  const proto::NodeState backups[] = {BackUp(1), BackUp(2)};
  Separate({0}, {1, 2, 3, 4});
  Settle();
  ASSERT_TRUE(world_.Accepts(4));
  world_.Heal();
  Separate({0, 1, 2}, {3, 4});
  Restore(1, backups[0]);
  Restore(2, backups[1]);
  Settle();
  EXPECT_FALSE(world_.Accepts(0));
  world_.Heal();
  Settle();
  EXPECT_TRUE(world_.Accepts(1) && world_.Accepts(2) && world_.Follows(0, 4));
}

TEST_F(RestoredVoter, CountsAsLostUntilAnOperatorReplacesTheMissingVoter) {
  const proto::NodeState backup = BackUp(1);
  world_.Crash(0);
  Restore(1, backup);
  Settle();
  EXPECT_FALSE(world_.Accepts(1) || world_.Accepts(3));
  world_.Command(3, bus::FailoverCommand{bus::FailoverKind::kTakeover});
  Settle();
  EXPECT_TRUE(world_.Accepts(1) && world_.Accepts(2) && world_.Accepts(3));
  EXPECT_EQ(world_.topology(1)->readmission_waits_for, "");
}

TEST_F(RestoredVoter, BacksOffWhileTheMembersDisagree) {
  const proto::NodeState backup = BackUp(3);
  int pings = 0;
  world_.on_send = [&pings](int from, int to, bus::MessagePtr message) -> bus::MessagePtr {
    pings += from == 3 && message->has_ping() ? 1 : 0;
    if (to != 3) return message;
    auto changed = std::make_shared<proto::BusMessage>(*message);
    if (changed->ping().has_view()) changed->mutable_ping()->mutable_view()->set_digest(1);
    if (changed->pong().has_view()) changed->mutable_pong()->mutable_view()->set_digest(1);
    return changed;
  };
  const auto pings_in_a_minute = [&] {
    Settle();
    pings = 0;
    world_.Run(60'000);
    return pings;
  };
  world_.Crash(3);
  world_.Restart(3);
  const int usual = pings_in_a_minute();
  Restore(3, backup);
  EXPECT_LT(pings_in_a_minute(), usual + 100);
  EXPECT_NE(world_.topology(3)->readmission_waits_for, "");

  world_.on_send = nullptr;
  world_.Run(kRestoreTimeoutMs);
  EXPECT_EQ(world_.topology(3)->readmission_waits_for, "");
}

TEST_F(RestoredVoter, AWaitingPrimaryDoesNotKeepAskingTheVotersThatAgree) {
  const proto::NodeState backup = BackUp(1);
  world_.Crash(0);
  Restore(1, backup);
  Settle();
  int views = 0;
  world_.on_send = [&views](int from, int, bus::MessagePtr message) {
    views += from == 1 && message->ping().has_view() ? 1 : 0;
    return message;
  };
  world_.Run(60'000);
  world_.on_send = nullptr;
  EXPECT_LT(views, 650);  // the ordinary pings are 100 ms apart
  EXPECT_NE(world_.topology(1)->readmission_waits_for, "");
}

TEST_F(RestoredVoter, AClusterThatWasCopiedAsAWholeDoesNotWaitForALease) {
  const proto::NodeState backups[] = {BackUp(0), BackUp(1), BackUp(2), BackUp(3)};
  for (int n = 0; n < 4; ++n) Restore(n, backups[n]);
  world_.Run(kRestoreTimeoutMs - 200);
  EXPECT_TRUE(world_.Accepts(0) && world_.Accepts(1) && world_.Accepts(2));
}

}  // namespace
}  // namespace skein::sim
