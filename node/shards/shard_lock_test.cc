#include "node/shards/shard_lock.h"

#include <thread>
#include <vector>

#include "gtest/gtest.h"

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

TEST(ShardLock, AReservationKeepsOthersOutUntilItEnds) {
  ShardLock lock;
  lock.Reserve(1, UINT64_MAX);
  lock.Reserve(2, UINT64_MAX);
  EXPECT_FALSE(lock.TryLock(2));
  ASSERT_TRUE(lock.TryLock(1));
  lock.CancelReservation(1);
  lock.Unlock();
  lock.Reserve(1, ReadCycles() / 2);
  EXPECT_TRUE(lock.TryLock(2));
}

}  // namespace

}  // namespace skein::node
