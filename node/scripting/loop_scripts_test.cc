// Scripts on loops: what their replies wait for, and what becomes of other clients meanwhile.
#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "node/tests/node_testing.h"
#include "storage/base/slot.h"

namespace skein::node {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

constexpr char kSpin[] = "while true do end";

struct Shape {
  uint32_t loops, shards;
};

class Scripting : public testing::TestWithParam<Shape> {
 protected:
  Scripting() {
    for (uint32_t shard = 0; shard < GetParam().shards; ++shard) node_.log(shard).set_automatic(true);
  }
  StepLog& log() { return node_.log(storage::KeySlot("key") % GetParam().shards); }
  bool AwaitBusy() {
    return Await([&] { return TestClient(node_).Ask({"GET", "key"}).starts_with("-BUSY"); });
  }
  // One on each loop.
  std::vector<TestClient> Clients(size_t each = 1) {
    std::vector<TestClient> clients;
    while (clients.size() < each * GetParam().loops) clients.emplace_back(node_).Ask({"PING"});
    return clients;
  }
  // Whether the reply waits for a write that is not durable.
  bool Waits(const std::vector<std::string>& write, const std::vector<std::string>& read) {
    TestClient writer(node_), reader(node_);
    log().set_automatic(false);
    writer.Send(TestClient::Encode(write));
    EXPECT_TRUE(Await([&] { return log().pending_bytes() != 0; }));
    TestClient listener(node_);
    listener.Ask({"SUBSCRIBE", "read"});
    reader.Send(TestClient::Encode(read) + "PUBLISH read done\r\n");
    listener.ReadReply();
    TestClient(node_).Ask({"INFO"});  // every loop has had a turn since
    const bool waited = !reader.HasInput();
    log().Advance();
    EXPECT_THAT(reader.ReadReply(), HasSubstr("value"));
    return waited;
  }

  TestNode node_{{.loops = GetParam().loops,
                  .shards = GetParam().shards,
                  .cluster = GetParam().shards > 1,
                  .gated = true,
                  .configure = [](Config* config) { config->busy_reply_threshold = 1; }}};
};

INSTANTIATE_TEST_SUITE_P(All, Scripting, testing::Values(Shape{1, 1}, Shape{2, 1}, Shape{3, 4}), [](const auto& info) {
  return std::to_string(info.param.loops) + "x" + std::to_string(info.param.shards);
});

TEST_P(Scripting, L06_NobodyReadsWhatMayBeLostOfKeysBeyondTheFirstSlot) {
  TestClient(node_).Ask({"CONFIG", "SET", "busy-reply-threshold", "0"});
  std::string other = "other";
  while (storage::KeySlot(other) % GetParam().shards != storage::KeySlot("key") % GetParam().shards) other += "+";
  EXPECT_TRUE(Waits({"EVAL", "redis.call('set', ARGV[1], 'value')", "1", "key", other}, {"GET", other}));
  EXPECT_TRUE(Waits({"SET", other, "value"}, {"EVAL", "return redis.call('get', ARGV[1])", "1", "key", other}));
  if (GetParam().shards > 1) return;
  EXPECT_TRUE(Waits({"MSET", "key", "value", other, "value"}, {"GET", other}));
  EXPECT_TRUE(Waits({"SET", other, "value"}, {"MGET", "key", other}));
}

TEST_P(Scripting, AFailedLogRefusesOnlyThoseThatWrite) {
  log().SetMayWrite(absl::FailedPreconditionError("MISCONF full"));
  TestClient client(node_);
  EXPECT_EQ(client.Ask({"EVAL", "return redis.call('exists', KEYS[1])", "1", "key"}), ":0\r\n");
  EXPECT_THAT(client.Ask({"EVAL", "return redis.call('incr', KEYS[1])", "1", "key"}), StartsWith("-MISCONF full"));
  EXPECT_THAT(client.Ask({"EVAL", "#!lua\nreturn 1", "1", "key"}), StartsWith("-MISCONF full"));
}

TEST_P(Scripting, EveryWayToTheDataIsBusy) {
  TestClient spinning(node_);
  std::vector<TestClient> clients = Clients(), queuing = Clients();
  for (TestClient& client : queuing) {
    client.Send("MULTI\r\nINCR key\r\nPING\r\n");
    for (int i = 0; i < 3; ++i) client.ReadReply();
  }
  spinning.Send(TestClient::Encode({"EVAL", kSpin, "1", "key"}));
  ASSERT_TRUE(AwaitBusy());
  spinning.Send("INCR key\r\n");
  for (TestClient& client : clients) {
    client.Send("INCR key\r\nBLPOP key 0\r\nWATCH key\r\nDBSIZE\r\nEVAL return 1 key\r\n");
    for (int i = 0; i < 5; ++i) EXPECT_THAT(client.ReadReply(), StartsWith("-BUSY")) << i;
  }
  for (TestClient& client : queuing) EXPECT_THAT(client.Ask({"EXEC"}), HasSubstr("discarded because of: BUSY"));
  EXPECT_EQ(clients[0].Ask({"SCRIPT", "KILL"}), "+OK\r\n");
  EXPECT_THAT(spinning.ReadReply(), StartsWith("-ERR Script killed"));
  EXPECT_EQ(spinning.ReadReply(), ":1\r\n");
}

// Whether their commands were read, handed over or executed together with the script's.
TEST_P(Scripting, ThoseWhoCameWithALongScriptAreAnsweredAndCountedOnce) {
  std::vector<TestClient> clients = Clients(4);
  int counted = 0;
  for (size_t round = 0; round < 24; ++round) {
    TestClient& spinning = clients[round % clients.size()];
    const std::string script = "INCR key\r\n" + TestClient::Encode({"EVAL", kSpin, "1", "key"}) + "INCR key\r\n";
    for (TestClient& client : clients) client.Send(&client == &spinning ? script : "INCR key\r\n");
    for (TestClient& client : clients) {
      if (&client == &spinning) continue;
      const std::string reply = client.ReadReply();
      ASSERT_TRUE(reply.starts_with(':') || reply.starts_with("-BUSY")) << round << reply;
      counted += reply.starts_with(':') ? 1 : 0;
    }
    ASSERT_TRUE(AwaitBusy());
    ASSERT_EQ(TestClient(node_).Ask({"SCRIPT", "KILL"}), "+OK\r\n");
    EXPECT_THAT(spinning.ReadReply(), StartsWith(":"));
    EXPECT_THAT(spinning.ReadReply(), StartsWith("-ERR Script killed"));
    counted += 2;
    ASSERT_EQ(spinning.ReadReply(), ":" + std::to_string(counted) + "\r\n");
  }
}

TEST(ScriptingInACluster, OneThatOutlastsTheLeaseIsNotAcknowledged) {
  TestNode node({.loops = 2, .shards = 2, .configure = {}});
  TestClient client(node);
  client.Send(TestClient::Encode({"EVAL",
                                  "redis.call('incr', KEYS[1]) "
                                  "while not redis.call('info', 'clients'):find('connected_clients:2') do end "
                                  "for i = 1, 1e6 do end",
                                  "1", "key"}));
  ASSERT_TRUE(Await([&] { return !node.log(storage::KeySlot("key") % 2).slots().empty(); }));
  node.bus().set_writable_until(0);
  const TestClient second(node);
  EXPECT_THAT(client.ReadReply(), StartsWith("-INDOUBT"));
}

TEST_P(Scripting, LoopsShareScriptsFunctionsMonitorsAndQuestions) {
  TestClient monitor(node_);
  monitor.Ask({"CONFIG", "SET", "busy-reply-threshold", "0"});
  monitor.Ask({"MONITOR"});
  std::vector<std::jthread> threads;
  for (const std::string name : {"a", "b", "c", "d"}) {
    threads.emplace_back([this, name] {
      TestClient client(node_);
      for (int i = 0; i < 20; ++i) {
        const std::string body =
            "redis.call('pubsub', 'numpat') redis.call('publish', 'c', '') return " + std::to_string(i);
        std::string library = "#!lua name=" + name;
        library.append("\nredis.register_function('")
            .append(name)
            .append("', function() ")
            .append(body)
            .append(" end)");
        client.Ask({"FUNCTION", "LOAD", "REPLACE", library});
        EXPECT_EQ(client.Ask({"FCALL", name, "1", name}), ":" + std::to_string(i) + "\r\n");
        EXPECT_EQ(client.Ask({"EVAL", body, "1", name}), ":" + std::to_string(i) + "\r\n");
        client.Ask({"SCRIPT", "FLUSH"});
        TestClient(node_).Ask({"SUBSCRIBE", "c"});
      }
    });
  }
  threads.clear();
  int inside = 0;
  for (int i = 0; i < 4 * 20 * 9; ++i) inside += monitor.ReadLine().find("[0 lua]") != std::string::npos ? 1 : 0;
  EXPECT_EQ(inside, 4 * 20 * 4);
}

TEST_P(Scripting, ADebuggerHoldsUpNobodyAndEndsWithItsClient) {
  TestClient(node_).Ask({"CONFIG", "SET", "busy-reply-threshold", "60000"});
  TestClient(node_).Ask({"RPUSH", "key", "a"});
  for (TestClient& client : Clients()) {
    client.Ask({"SCRIPT", "DEBUG", "YES"});
    client.Ask(
        {"EVAL", "redis.call('rpush', KEYS[1], 'b')\nwhile true do redis.call('llen', KEYS[1]) end", "1", "key"});
    EXPECT_THAT(client.Ask({"step"}), HasSubstr("<reply> 2"));
    EXPECT_EQ(TestClient(node_).Ask({"LLEN", "key"}), ":1\r\n");
    client.Send("continue\r\n");
    client.Close();
  }
  EXPECT_TRUE(Await([&] { return node_.node().connected_clients() == 0; }));
}

}  // namespace
}  // namespace skein::node
