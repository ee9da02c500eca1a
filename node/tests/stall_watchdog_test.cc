// A loop whose write to its log hangs is gone on with by another thread.
#include "node/runtime/stall_watchdog.h"

#include <gtest/gtest.h>

#include <string>

#include "node/tests/node_testing.h"
#include "storage/base/slot.h"

namespace skein::node {
namespace {

TEST(StallWatchdog, ClientsAreServedWhileAWriteHangs) {
  TestNode node({.loops = 1, .shards = 2, .configure = {}});
  const uint32_t shard = 0;
  std::string key, other;  // of both shards
  for (int i = 0; key.empty() || other.empty(); ++i) {
    const std::string name = "key:" + std::to_string(i);
    (storage::KeySlot(name) % 2 == shard ? key : other) = name;
  }
  for (int round = 0; round < 3; ++round) {
    node.log(shard).HangWrites(true);
    TestClient writer(node), reader(node);
    writer.Send("SET " + key + " " + std::to_string(round) + "\r\n");
    // The loop's only thread is caught sooner or later; then there is another one.
    for (int i = 0; i < 50; ++i) {
      ASSERT_EQ(reader.Ask({"SET", other, std::to_string(i)}), "+OK\r\n");
      ASSERT_EQ(reader.Ask({"GET", other}),
                "$" + std::to_string(std::to_string(i).size()) + "\r\n" + std::to_string(i) + "\r\n");
    }
    EXPECT_FALSE(writer.HasInput());
    node.log(shard).HangWrites(false);
    EXPECT_EQ(writer.ReadReply(), "+OK\r\n");
  }
  EXPECT_TRUE(node.Stop().ok());
}

}  // namespace
}  // namespace skein::node
