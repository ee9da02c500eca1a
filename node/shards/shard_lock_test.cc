#include "node/shards/shard_lock.h"

#include <array>
#include <thread>
#include <utility>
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

bool BeginSharing(ShardLock& lock, uint32_t loop) {
  LoopSet wake = 0;
  return lock.TryShare(loop, &wake);
}

bool AdmitsSharer(ShardLock& lock, uint32_t loop) {
  if (!BeginSharing(lock, loop)) return false;
  lock.Unshare(loop);
  return true;
}

TEST(ShardLock, AHolderExcludesAndFindsAllSharers) {
  constexpr int kEach = 300;
  ShardLock lock(256);
  std::array<int, 256> unmerged{};
  int total = 0;
  const auto work = [&](uint32_t loop) {
    for (int i = 1; i <= kEach; ++i) {
      while (!BeginSharing(lock, loop)) std::this_thread::yield();
      const int before = total;
      if (i % 16 == 0) std::this_thread::yield();
      ++unmerged[loop];
      EXPECT_EQ(total, before);
      lock.Unshare(loop);
      if (i % 3 != 0) continue;
      while (!lock.TryLock(loop)) std::this_thread::yield();
      lock.ForEachSharer([&](uint32_t sharer) {
        while (lock.SharedBy(sharer)) std::this_thread::yield();
      });
      lock.ForEachSharer([&](uint32_t sharer) { total += std::exchange(unmerged[sharer], 0); });
      lock.ForgetSharers();
      lock.Unlock();
    }
  };
  { const std::jthread a(work, 1), b(work, 65), c(work, 130), d(work, 255); }
  EXPECT_EQ(total, 4 * kEach);
}

TEST(ShardLock, AReservationClosesTheLockOnceTheStragglersHaveLeft) {
  ShardLock lock(128);
  ASSERT_TRUE(BeginSharing(lock, 70) && lock.AwaitSharer(70, 0));
  lock.Reserve(0, /*ticket=*/1);
  EXPECT_FALSE(lock.TryLock(0));
  // A sharer that turns out to be slow after the reservation does not keep the lock open.
  ASSERT_TRUE(BeginSharing(lock, 1) && lock.AwaitSharer(1, 0));
  EXPECT_EQ(lock.Unshare(70), LoopBit(0));
  EXPECT_FALSE(AdmitsSharer(lock, 70));
  EXPECT_TRUE(AdmitsSharer(lock, 0));
  EXPECT_EQ(lock.Unshare(1), LoopBit(0));
  ASSERT_TRUE(lock.TryLock(0));
  lock.CancelReservation(0, /*ticket=*/1);
  EXPECT_FALSE(AdmitsSharer(lock, 70));
  lock.Unlock();
  EXPECT_TRUE(AdmitsSharer(lock, 70));
}

TEST(ShardLock, ASharerThatHasLeftIsNoStraggler) {
  ShardLock lock(3);
  ASSERT_TRUE(AdmitsSharer(lock, 1));
  EXPECT_FALSE(lock.AwaitSharer(1, 0));
  lock.Reserve(0, /*ticket=*/1);
  EXPECT_FALSE(AdmitsSharer(lock, 2));
}

class LockWaitsTest : public testing::Test {
 protected:
  static constexpr uint32_t kOther = 9;

  // Twice, with enough time in between to reserve.
  void Fail(LockWaits& waits, const std::vector<ShardLock*>& locks, uint32_t goal = LockWaits::kExclusive) {
    for (int i = 0; i < 2; ++i) waits.OnFailure(locks, now_ += LockWaits::kPatienceNanos, /*after_script=*/false, goal);
  }
  LoopSet QuietRound(LockWaits& waits) {
    waits.BeginRound();
    return waits.EndRound(now_ += LockWaits::kLingerNanos);
  }

  ShardLock a_{kOther + 1}, b_;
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

TEST_F(LockWaitsTest, AWaitForSharedModeKeepsOutHoldersButNotSharers) {
  ASSERT_TRUE(a_.TryLock(kOther));
  Fail(loops_[0], {&a_}, LockWaits::kShared);
  a_.Unlock();
  EXPECT_FALSE(a_.FreeFor(kOther));
  EXPECT_TRUE(AdmitsSharer(a_, kOther));
  LoopSet wake = 0;
  loops_[0].OnShared(a_, LockWaits::kShared, &wake);
  EXPECT_TRUE(a_.FreeFor(kOther));
}

TEST_F(LockWaitsTest, AWaitForASlotClosesTheLockUntilItGetsThatSlot) {
  constexpr uint32_t kSlot = 7;
  ASSERT_TRUE(BeginSharing(a_, kOther) && a_.AwaitSharer(kOther, 0));
  Fail(loops_[0], {&a_}, kSlot);
  a_.Unshare(kOther);
  a_.AddWaiter(kOther);
  LoopSet wake = 0;
  for (const uint32_t goal : {LockWaits::kShared, kSlot + 1, kSlot}) {
    EXPECT_FALSE(AdmitsSharer(a_, kOther));
    loops_[0].OnShared(a_, goal, &wake);
  }
  EXPECT_EQ(wake, LoopBit(kOther));
  EXPECT_TRUE(AdmitsSharer(a_, kOther));
}

}  // namespace

}  // namespace skein::node
