// A loop shares its time between its mailbox and its sockets.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <set>
#include <thread>

#include "node/server/loop_impl.h"
#include "node/tests/node_testing.h"

namespace skein::node {
namespace {

// The steps of a slot import arrive like this when its thread shares a core with the loop.
TEST(Turn, EndsAfterASlowMessageAlthoughAnotherOneWaits) {
  constexpr size_t kSteps = 20;
  TestNode node({.loops = 1, .shards = 1, .configure = {}});
  std::multiset<uint64_t> turns;
  std::promise<void> done;
  std::function<void(LoopImpl&)> step = [&](LoopImpl& loop) {
    turns.insert(loop.stats().turns);
    std::this_thread::sleep_for(std::chrono::milliseconds(1));  // its work
    turns.size() == kSteps ? done.set_value() : node.node().loop_group().Post(0, step);
  };
  node.node().loop_group().Post(0, step);
  done.get_future().wait();
  EXPECT_TRUE(node.Stop().ok());
  for (const uint64_t turn : turns) EXPECT_EQ(turns.count(turn), 1u) << turn;
}

}  // namespace
}  // namespace skein::node
