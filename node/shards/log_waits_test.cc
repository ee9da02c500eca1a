#include "node/shards/log_waits.h"

#include <atomic>
#include <chrono>
#include <thread>
#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

struct Rig {
  Rig() { waits.Reset(2); }
  // The sessions that are let go, in their order.
  std::vector<uint64_t> Release() {
    std::vector<uint64_t> gone;
    waits.Release([this](uint32_t shard) { return logs[shard]; },
                  [&](uint32_t, const LogWaits::Waiter& waiter) { gone.push_back(waiter.session_id); });
    return gone;
  }
  LogWaits waits;
  LogWaits::Reached logs[2] = {};
};

TEST(LogWaits, EachIsLetGoWhenItsLogHasComeSoFar) {
  Rig rig;
  rig.waits.AddReply(0, 200, 2);
  rig.waits.AddReply(0, 100, 1);
  rig.waits.AddDisk(0, 100, 3, /*wait=*/true);
  rig.waits.AddReply(1, 50, 4);
  EXPECT_EQ(rig.Release(), std::vector<uint64_t>{});
  rig.logs[0] = {.committed = 150, .durable = 99};
  EXPECT_EQ(rig.Release(), std::vector<uint64_t>{1});
  rig.logs[0] = {.committed = 200, .durable = 100};
  EXPECT_EQ(rig.Release(), (std::vector<uint64_t>{2, 3}));
  EXPECT_TRUE(rig.waits.empty(0));
  EXPECT_FALSE(rig.waits.empty());
}

TEST(LogWaits, AReceiverIsWokenAndReleasedByTheWrite) {
  Rig rig;
  rig.waits.AddWrite(1, 100);
  rig.logs[1] = {.committed = 100, .durable = 0, .written = 99};
  EXPECT_EQ(rig.Release(), std::vector<uint64_t>{});
  ASSERT_TRUE(rig.waits.Announce(/*for_disk=*/false));
  EXPECT_FALSE(rig.waits.OnWritten(1, 99));
  EXPECT_TRUE(rig.waits.OnWritten(1, 100));
  rig.logs[1].written = 100;
  EXPECT_EQ(rig.Release(), std::vector<uint64_t>{0});
  EXPECT_TRUE(rig.waits.empty());
}

TEST(LogWaits, WhoIsLetGoMayWaitAgain) {
  Rig rig;
  rig.waits.AddReply(0, 1, 1);
  rig.logs[0] = {.committed = 10, .durable = 10};
  int passes = 0;
  rig.waits.Release([&](uint32_t shard) { return rig.logs[shard]; },
                    [&](uint32_t shard, const LogWaits::Waiter& waiter) {
                      if (++passes < 20) rig.waits.AddReply(shard, waiter.lsn + 1, waiter.session_id);
                    });
  EXPECT_EQ(passes, 10);
  EXPECT_FALSE(rig.waits.empty(0)) << "the eleventh has not been reached";
}

TEST(LogWaits, ASleepingLoopIsWokenOnceAndForWhatItWaitsFor) {
  Rig rig;
  EXPECT_FALSE(rig.waits.Announce(/*for_disk=*/false)) << "nothing waits";
  EXPECT_FALSE(rig.waits.OnWritten(0, 1000));
  rig.waits.AddReply(0, 100, 1);
  rig.waits.AddDisk(0, 300, 2, /*wait=*/true);
  EXPECT_TRUE(rig.waits.Announce(false));
  EXPECT_FALSE(rig.waits.OnWritten(1, 1000)) << "another shard";
  EXPECT_FALSE(rig.waits.OnWritten(0, 99));
  EXPECT_FALSE(rig.waits.OnDurable(0, 299)) << "the reply does not wait for the disk";
  EXPECT_TRUE(rig.waits.OnWritten(0, 100));
  EXPECT_FALSE(rig.waits.OnWritten(0, 101)) << "it has been woken";
  EXPECT_TRUE(rig.waits.OnDurable(0, 300));
  EXPECT_TRUE(rig.waits.Announce(/*for_disk=*/true));
  EXPECT_FALSE(rig.waits.OnWritten(0, 1000));
  rig.waits.Withdraw();
  EXPECT_FALSE(rig.waits.OnDurable(0, 1000)) << "it is awake";
}

// A log that gets on while the loop falls asleep: one of the two notices.
TEST(LogWaits, NoWakeUpIsLost) {
  Rig rig;
  constexpr storage::Lsn kEnd = 2'000;
  std::atomic<storage::Lsn> asked{0}, reached{0};
  std::atomic<bool> woken{false};
  std::thread writer([&] {
    for (storage::Lsn lsn = 1; lsn <= kEnd; ++lsn) {
      while (asked.load() < lsn) std::this_thread::yield();
      reached.store(lsn);
      if (rig.waits.OnWritten(0, lsn)) woken.store(true);
    }
  });
  const auto reached_of = [&](uint32_t) { return LogWaits::Reached{.committed = reached.load(), .durable = 0}; };
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  bool slept_on = false;
  for (storage::Lsn lsn = 1; lsn <= kEnd; ++lsn) {
    rig.waits.AddReply(0, lsn, lsn);
    asked.store(lsn);
    while (!rig.waits.Release(reached_of, [](uint32_t, const LogWaits::Waiter&) {})) {
      if (!rig.waits.Announce(/*for_disk=*/false) || rig.waits.AnyReached(reached_of)) continue;
      while (!slept_on && !woken.exchange(false)) {
        slept_on = std::chrono::steady_clock::now() > deadline;
        std::this_thread::yield();
      }
      rig.waits.Withdraw();
    }
  }
  writer.join();
  EXPECT_FALSE(slept_on);
}

}  // namespace
}  // namespace skein::node
