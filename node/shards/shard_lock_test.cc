#include "node/shards/shard_lock.h"

#include <array>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "node/shards/lock_waits.h"

namespace skein::node {
namespace {

TEST(ShardLock, HasOneHolderAtATime) {
  constexpr int kThreads = 4, kEach = 5000;
  ShardLock lock;
  int counter = 0;
  std::vector<std::jthread> threads;
  threads.reserve(kThreads);
  for (uint32_t loop = 0; loop < kThreads; ++loop) {
    threads.emplace_back([&, loop] {
      for (int i = 0; i < kEach; ++i) {
        while (!lock.TryLock(loop)) std::this_thread::yield();
        ++counter;
        lock.Unlock();
      }
    });
  }
  threads.clear();
  EXPECT_EQ(counter, kThreads * kEach);
}

TEST(ShardLock, NamesEachWaiterOnce) {
  ShardLock lock;
  ASSERT_TRUE(lock.TryLock(0));
  lock.AddWaiter(1);
  lock.AddWaiter(3);
  EXPECT_EQ(lock.Unlock(), LoopBit(1) | LoopBit(3));
  ASSERT_TRUE(lock.TryLock(1));
  EXPECT_EQ(lock.Unlock(), 0u);
}

class LockWaitsTest : public testing::Test {
 protected:
  static constexpr uint32_t kOther = 9;

  // Twice, with enough time in between to reserve.
  void Fail(LockWaits& waits, const std::vector<ShardLock*>& locks) {
    for (int i = 0; i < 2; ++i) waits.OnFailure(locks, now_ += LockWaits::kPatienceNanos);
  }
  LoopSet QuietRound(LockWaits& waits) {
    waits.BeginRound();
    return waits.EndRound(now_ += LockWaits::kLingerNanos);
  }

  ShardLock a_, b_;
  std::array<LockWaits, 2> loops_{LockWaits(0), LockWaits(1)};
  int64_t now_ = 0;
};

TEST_F(LockWaitsTest, TheOlderWaitGetsAllLocksAndPassesThemOnIfItsClientLeaves) {
  ASSERT_TRUE(a_.TryLock(kOther));
  Fail(loops_[1], {&a_, &b_});
  ASSERT_TRUE(b_.TryLock(kOther));
  Fail(loops_[0], {&b_});
  a_.Unlock();
  Fail(loops_[1], {&a_, &b_});
  b_.Unlock();
  EXPECT_TRUE(a_.FreeFor(1) && b_.FreeFor(1));
  EXPECT_FALSE(a_.FreeFor(kOther) || b_.FreeFor(0));
  b_.AddWaiter(0);
  EXPECT_EQ(QuietRound(loops_[1]), LoopBit(0));
  EXPECT_TRUE(a_.FreeFor(kOther) && b_.FreeFor(0) && !b_.FreeFor(1));
}

TEST_F(LockWaitsTest, ALoopThatKeepsLosingTheLockGetsItForAWholeRound) {
  for (uint32_t turn = 0; turn <= LockWaits::kShortTurns; ++turn) {
    ASSERT_TRUE(a_.TryLock(kOther));
    Fail(loops_[0], {&a_});
    a_.Unlock();
    ASSERT_TRUE(a_.TryLock(0));
    loops_[0].OnTaken(a_);
    a_.Unlock();
  }
  EXPECT_FALSE(a_.FreeFor(kOther));
  QuietRound(loops_[0]);
  EXPECT_TRUE(a_.FreeFor(kOther) && loops_[0].empty());
}

TEST_F(LockWaitsTest, WaitingForALongScriptLeavesOtherShardsFree) {
  ASSERT_TRUE(a_.TryLock(kOther) && b_.TryLock(kOther));
  Fail(loops_[0], {&a_, &b_});
  b_.set_held_long(true);
  a_.Unlock();
  Fail(loops_[0], {&a_, &b_});
  b_.Unlock();
  EXPECT_TRUE(a_.FreeFor(kOther) && !b_.FreeFor(kOther));
}

TEST_F(LockWaitsTest, CommandsThatGetBusyReserveNoFreeLock) {
  ASSERT_TRUE(a_.TryLock(kOther) && b_.TryLock(kOther));
  a_.set_held_long(true);
  b_.set_held_long(true);
  Fail(loops_[0], {&a_, &b_});
  a_.set_held_long(false);
  a_.Unlock();
  Fail(loops_[0], {&a_, &b_});
  EXPECT_FALSE(a_.FreeFor(kOther));
  b_.set_busy("BUSY");
  Fail(loops_[0], {&a_, &b_});
  EXPECT_TRUE(a_.FreeFor(kOther));
}

TEST_F(LockWaitsTest, ALoopSleepsOnlyIfItDelaysNobodyAndWillBeWoken) {
  ASSERT_TRUE(a_.TryLock(kOther) && b_.TryLock(kOther));
  Fail(loops_[0], {&a_, &b_});
  b_.AddWaiter(0);
  b_.set_held_long(true);
  EXPECT_TRUE(loops_[0].NeedsPolling());
  Fail(loops_[0], {&a_, &b_});
  EXPECT_FALSE(loops_[0].NeedsPolling());
  b_.TakeWaiters();
  EXPECT_TRUE(loops_[0].NeedsPolling());
}

TEST_F(LockWaitsTest, AQueuedScriptKeepsItsPlaceForOneTurn) {
  ASSERT_TRUE(a_.TryLock(kOther));
  a_.set_held_long(true);
  loops_[0].OnFailure(std::array{&a_}, ++now_, /*after_script=*/true);
  a_.set_held_long(false);
  a_.Unlock();
  for (const bool in_script : {true, false}) {
    EXPECT_FALSE(a_.FreeFor(kOther));
    ASSERT_TRUE(a_.TryLock(0));
    loops_[0].OnTaken(a_, in_script);
    a_.Unlock();
  }
  EXPECT_TRUE(a_.FreeFor(kOther) && loops_[0].empty());
}

}  // namespace

}  // namespace skein::node
