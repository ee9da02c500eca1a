// Clients that wait for a value (BLPOP): on which loop they are does not matter, nor does what their replies wait for.
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <thread>
#include <vector>

#include "node/tests/node_testing.h"
#include "storage/base/slot.h"

namespace skein::node {
namespace {

struct Shape {
  uint32_t loops, shards;
};

class Blocking : public testing::TestWithParam<Shape> {
 protected:
  Blocking() {
    for (uint32_t shard = 0; shard < GetParam().shards; ++shard) node_.log(shard).set_automatic(true);
  }
  bool AwaitBlocked(size_t count) {
    return Await([&] {
      return TestClient(node_).Ask({"INFO", "clients"}).find("blocked_clients:" + std::to_string(count) + "\r\n") !=
             std::string::npos;
    });
  }
  static std::string Pair(const std::string& key, const std::string& element) {
    const auto bulk = [](const std::string& s) { return "$" + std::to_string(s.size()) + "\r\n" + s + "\r\n"; };
    return "*2\r\n" + bulk(key) + bulk(element);
  }

  TestNode node_{{.loops = GetParam().loops, .shards = GetParam().shards, .gated = true, .configure = {}}};
};

INSTANTIATE_TEST_SUITE_P(All, Blocking, testing::Values(Shape{1, 1}, Shape{3, 4}), [](const auto& info) {
  return std::to_string(info.param.loops) + "x" + std::to_string(info.param.shards);
});

TEST_P(Blocking, WhoIsServedIsToldOnceThatIsDurable) {
  TestClient waiting(node_), writer(node_);
  waiting.Send(TestClient::Encode({"BLPOP", "key", "0"}));
  ASSERT_TRUE(AwaitBlocked(1));
  StepLog& log = node_.log(storage::KeySlot("key") % GetParam().shards);
  log.set_automatic(false);
  writer.Send(TestClient::Encode({"RPUSH", "key", "element"}));
  ASSERT_TRUE(AwaitBlocked(0));
  EXPECT_FALSE(waiting.HasInput());
  EXPECT_FALSE(writer.HasInput());
  log.Advance();
  EXPECT_EQ(writer.ReadReply(), ":1\r\n");
  // The second record may have been published after the first.
  EXPECT_TRUE(Await([&] {
    log.Advance();
    return waiting.HasInput();
  }));
  EXPECT_EQ(waiting.ReadReply(), Pair("key", "element"));
}

TEST_P(Blocking, WithoutRoomInTheLogNobodyIsRefused) {
  TestClient early(node_), writer(node_);
  EXPECT_EQ(writer.Ask({"RPUSH", "key", "1", "2"}), ":2\r\n");
  StepLog& log = node_.log(storage::KeySlot("key") % GetParam().shards);
  log.SetMayWrite(absl::UnavailableError("room"));
  std::vector<TestClient> clients;
  for (int i = 0; i < 4; ++i) {
    clients.emplace_back(node_);
    clients.back().Send(TestClient::Encode({"BLPOP", "key", "0"}));
  }
  EXPECT_EQ(early.Ask({"LLEN", "key"}), ":2\r\n");
  log.SetMayWrite(absl::OkStatus());
  ASSERT_TRUE(AwaitBlocked(2));
  EXPECT_EQ(writer.Ask({"RPUSH", "key", "3", "4"}), ":2\r\n");
  std::set<std::string> replies;
  for (TestClient& client : clients) replies.insert(client.ReadReply());
  EXPECT_EQ(replies, (std::set<std::string>{Pair("key", "1"), Pair("key", "2"), Pair("key", "3"), Pair("key", "4")}));
}

TEST_P(Blocking, EachElementGoesToOneClientWhileOthersLeave) {
  constexpr size_t kWriters = 3, kReaders = 4, kEach = 300;
  std::vector<std::thread> threads;
  threads.reserve(kReaders + kWriters);
  std::vector<std::vector<std::string>> taken(kReaders);
  for (size_t reader = 0; reader < kReaders; ++reader) {
    threads.emplace_back([&, reader] {
      TestClient client(node_);
      for (;;) {
        const std::string reply = client.Ask({"BRPOPLPUSH", "{t}jobs", "{t}done", "0"});
        if (reply == "$3\r\nend\r\n") return;
        taken[reader].push_back(reply);
      }
    });
  }
  for (size_t writer = 0; writer < kWriters; ++writer) {
    threads.emplace_back([&, writer] {
      TestClient client(node_);
      for (size_t i = 0; i < kEach; ++i) {
        client.Ask({"LPUSH", "{t}jobs", std::to_string(writer) + "-" + std::to_string(i)});
        // Waits for something else for a moment, and is gone before it comes.
        TestClient passer(node_);
        passer.Send(TestClient::Encode({"BLPOP", "{t}none", i % 2 == 0 ? "0" : "0.001"}));
      }
    });
  }
  for (size_t writer = 0; writer < kWriters; ++writer) threads[kReaders + writer].join();
  TestClient last(node_);
  for (size_t reader = 0; reader < kReaders; ++reader) last.Ask({"LPUSH", "{t}jobs", "end"});
  for (size_t reader = 0; reader < kReaders; ++reader) threads[reader].join();
  std::set<std::string> all;
  size_t count = 0;
  for (const auto& replies : taken) {
    count += replies.size();
    all.insert(replies.begin(), replies.end());
  }
  EXPECT_EQ(count, kWriters * kEach);
  EXPECT_EQ(all.size(), count);
  EXPECT_EQ(last.Ask({"LLEN", "{t}done"}), ":" + std::to_string(count + kReaders) + "\r\n");
  EXPECT_TRUE(AwaitBlocked(0));
}

}  // namespace
}  // namespace skein::node
