#include "node/shards/ack_board.h"

#include <gtest/gtest.h>

#include <thread>

namespace skein::node {
namespace {

using Stage = AckBoard::Stage;

TEST(AckBoard, AReplicaCountsOnceAllItsFlowsHaveIt) {
  AckBoard board(2);
  EXPECT_FALSE(board.any());
  EXPECT_EQ(board.Count({}, false), 0);
  AckBoard::Seat a = board.Take("a", "ip", 1, 0), b = board.Take("a", "ip", 1, 1);
  EXPECT_TRUE(board.any());
  EXPECT_EQ(board.Count({}, false), 0) << "not online";
  a.SetStage(Stage::kOnline);
  EXPECT_EQ(board.Count({}, false), 0) << "the other flow is not";
  b.SetStage(Stage::kOnline);
  a.Acknowledge(1, 0, 0);
  EXPECT_EQ(board.Count({}, false), 0) << "one snapshot is not loaded yet";
  b.Acknowledge(1, 0, 0);
  EXPECT_EQ(board.Count({}, false), 1);
  EXPECT_EQ(board.Count({10, 0}, false), 0);
  a.Acknowledge(10, 5, 100);
  EXPECT_EQ(board.Count({10, 0}, false), 1);
  EXPECT_EQ(board.Count({10}, false), 1);
  EXPECT_EQ(board.Count({11}, false), 0);
  EXPECT_EQ(board.Count({10, 2}, false), 0);
  EXPECT_EQ(board.Count({6}, true), 0);
  EXPECT_EQ(board.Count({5}, true), 1);
  EXPECT_EQ(board.CountSince(1), 0);
  b.Acknowledge(1, 0, 90);
  EXPECT_EQ(board.CountSince(90), 1);
  EXPECT_EQ(board.CountSince(91), 0);
  { const AckBoard::Seat gone = std::move(b); }
  EXPECT_EQ(board.Count({}, false), 0);
}

TEST(AckBoard, AllInStepAreWaitedForUntilTheyStandStillOrLeave) {
  AckBoard board(2);
  AckBoard::Seat a = board.Take("a", "ip", 1, 1), b = board.Take("b", "ip", 2, 1);
  a.SetStage(Stage::kOnline);
  b.SetStage(Stage::kOnline);
  a.Acknowledge(10, 0, 100);
  EXPECT_EQ(board.Replicated(1, 0), std::nullopt) << "it has not caught up yet";
  a.KeepStep(100);
  EXPECT_EQ(board.Replicated(1, 0), 10u);
  EXPECT_EQ(board.Replicated(0, 0), std::nullopt);
  b.Acknowledge(20, 0, 50);
  b.KeepStep(50);
  EXPECT_EQ(board.Replicated(1, 50), 10u) << "either may take over";
  b.Acknowledge(20, 0, 200);
  EXPECT_EQ(board.Replicated(1, 101), std::nullopt) << "it is there, but takes nothing new";
  b.KeepStep(200);
  EXPECT_EQ(board.Replicated(1, 101), 20u) << "the other stands still";
  b.LeaveStep();
  EXPECT_EQ(board.Replicated(1, 50), 10u);
}

TEST(AckBoard, AReplicaIsWaitedForAfterItsFlowHasEnded) {
  AckBoard board(1);
  board.Take("a", "ip", 1, 0).KeepStep(100);
  EXPECT_EQ(board.Replicated(0, 100), 0u);
  EXPECT_EQ(board.Replicated(0, 101), std::nullopt);
  const AckBoard::Seat other = board.Take("b", "ip", 1, 0);
  EXPECT_EQ(board.Replicated(0, 100), 0u) << "another replica does not take its place";
  AckBoard::Seat again = board.Take("a", "ip", 1, 0);
  EXPECT_EQ(board.Replicated(0, 100), 0u);
  again.Acknowledge(10, 0, 101);
  EXPECT_EQ(board.Replicated(0, 100), 10u);
  again = AckBoard::Seat();
  board.Release(100, [](const std::string&) { return true; });
  EXPECT_EQ(board.Replicated(0, 100), 0u);
  board.Release(100, [](const std::string&) { return false; });
  EXPECT_EQ(board.Replicated(0, 100), std::nullopt);
}

TEST(AckBoard, AnExpectedReplicaIsAwaitedUntilItAcknowledges) {
  AckBoard board(1);
  board.Expect("node", 100);
  EXPECT_EQ(board.Replicated(0, 100), 0u);
  AckBoard::Seat seat = board.Take("node", "ip", 7000, 0);
  seat.Acknowledge(10, 0, 101);
  EXPECT_EQ(board.Replicated(0, 100), 10u);
}

TEST(AckBoard, TellsWhatSoManyReplicasHaveReceived) {
  AckBoard board(1);
  AckBoard::Seat a = board.Take("a", "ip", 1, 0), b = board.Take("b", "ip", 2, 0);
  a.Acknowledge(10, 0, 1);
  b.Acknowledge(20, 0, 1);
  EXPECT_EQ(board.ReceivedBy(0, 1), 20u);
  EXPECT_EQ(board.ReceivedBy(0, 2), 10u);
  EXPECT_EQ(board.ReceivedBy(0, 3), 0u);
}

TEST(AckBoard, ANewFlowTakesThePlaceOverAndTheOldOneCannotClearIt) {
  AckBoard board(1);
  AckBoard::Seat old = board.Take("a", "ip", 1, 0);
  old.SetStage(Stage::kOnline);
  old.Acknowledge(50, 50, 1);
  AckBoard::Seat fresh = board.Take("a", "ip", 2, 0);
  EXPECT_EQ(board.Look().size(), 1u);
  fresh.SetStage(Stage::kOnline);
  EXPECT_EQ(board.Count({50}, false), 0) << "what the flow before acknowledged does not count";
  old.Acknowledge(60, 60, 2);
  EXPECT_EQ(board.Count({50}, false), 0);
  fresh.Acknowledge(55, 0, 3);
  old = AckBoard::Seat();
  EXPECT_EQ(board.Count({55}, false), 1);
  EXPECT_EQ(board.Look()[0].port, 2);
  fresh = AckBoard::Seat();
  EXPECT_TRUE(board.Look().empty());
  EXPECT_FALSE(board.any());
}

TEST(AckBoard, PositionsOnlyGrow) {
  AckBoard board(1);
  AckBoard::Seat seat = board.Take("a", "ip", 1, 0);
  seat.SetStage(Stage::kOnline);
  seat.Acknowledge(10, 10, 1);
  seat.Acknowledge(5, 3, 2);
  EXPECT_EQ(board.Count({10}, true), 1);
  EXPECT_EQ(board.Look()[0].shards[0].acked_ms, 2);
}

TEST(AckBoard, HasAFixedNumberOfPlaces) {
  AckBoard board(1);
  std::vector<AckBoard::Seat> seats;
  for (size_t i = 0; i < AckBoard::kMaxReplicas; ++i) {
    seats.push_back(board.Take("replica-" + std::to_string(i), "ip", 1, 0));
    ASSERT_TRUE(seats.back());
  }
  EXPECT_FALSE(board.Take("one more", "ip", 1, 0));
  seats.erase(seats.begin());
  EXPECT_TRUE(board.Take("one more", "ip", 1, 0));
}

TEST(AckBoard, IsReadWhileItIsWritten) {
  AckBoard board(2);
  std::atomic<bool> stop{false};
  std::thread reader([&] {
    while (!stop) {
      EXPECT_LE(board.Count({1, 1}, false), 2);
      EXPECT_LE(board.Look().size(), 2u);
    }
  });
  for (int i = 1; i < 2000; ++i) {
    AckBoard::Seat a = board.Take("a", "ip", 1, 0), b = board.Take("b", "ip", 1, 1);
    a.SetStage(Stage::kOnline);
    a.Acknowledge(static_cast<storage::Lsn>(i), 0, i);
  }
  stop = true;
  reader.join();
  EXPECT_FALSE(board.any());
}

}  // namespace
}  // namespace skein::node
