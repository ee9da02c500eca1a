// Writes that wait for active defragmentation. The fragmentation is simulated, so this also runs under sanitizers.
#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>

#include "node/tests/node_testing.h"

namespace skein::node {
namespace {

uint64_t InfoField(TestClient& client, const std::string& name) {
  const std::string info = client.Ask({"INFO", "everything"});
  return std::stoull(info.substr(info.find("\r\n" + name + ":") + 3 + name.size()));
}

TEST(Defrag, PacedWritesWaitSucceedAndAreReleasedWhenItIsTurnedOff) {
  constexpr uint64_t kMaxmemory = 50 << 20;
  // More than a loop may allocate in a whole pass, so that the test does not depend on when in a pass it arrives.
  constexpr size_t kLargeBytes = 6'000'000;
  TestNode node({.loops = 2, .shards = 4, .configure = [](Config* c) {
                   c->maxmemory = kMaxmemory;
                   c->clients_per_loop = 1;
                   c->active_defrag_cycle_us = 0;
                 }});
  TestClient client(node);
  std::string sets;
  for (int i = 0; i < 1000; ++i) sets += "SET small:" + std::to_string(i) + " " + std::string(500, 'v') + "\r\n";
  client.Send(sets);
  ASSERT_EQ(client.Read(5000).size(), 5000u);

  std::atomic<bool> stop{false};
  std::thread writer([&] {
    TestClient own(node);
    // Alternating sizes, because a value of the same size would be overwritten in place.
    for (int i = 0; !stop; ++i) {
      ASSERT_EQ(own.Ask({"SET", "large", std::string(i % 2 == 0 ? kLargeBytes : 10, 'v')}), "+OK\r\n");
    }
  });
  uint64_t fragmented = kMaxmemory;
  EXPECT_TRUE(Await([&] {
    // It has to grow, because the passes find nothing to move.
    node.node().shards().memory_monitor().Publish(kMaxmemory, fragmented += kMaxmemory);
    EXPECT_EQ(client.Ask({"STRLEN", "small:7"}), ":500\r\n");
    return InfoField(client, "active_defrag_write_holds") >= 3;
  }));
  EXPECT_EQ(client.Ask({"CONFIG", "SET", "activedefrag", "no"}), "+OK\r\n");
  stop = true;
  writer.join();
  EXPECT_TRUE(Await([&] { return InfoField(client, "active_defrag_running") == 0; }));
  EXPECT_GT(InfoField(client, "active_defrag_key_misses"), 0u);
  client.Send(sets);
  EXPECT_EQ(client.Read(5000).find('-'), std::string::npos);
  EXPECT_EQ(client.Ask({"DBSIZE"}), ":1001\r\n");
}

}  // namespace
}  // namespace skein::node
