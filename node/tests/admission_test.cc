// One row of the admission table reaches every way in which a command can run.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "node/server/loop_impl.h"
#include "node/tests/node_testing.h"
#include "storage/base/slot.h"

namespace skein::node {
namespace {

// The parameter says whether the node uses slot locks.
class AdmissionRow : public testing::TestWithParam<bool> {
 protected:
  using Commands = std::vector<std::vector<std::string>>;
  static constexpr char kRefusal[] = "-ERR refused for a test\r\n";

  // Raises or withdraws the test-only reason on the storage shard of the key "a".
  void SetVerdict(WorkResult verdict) {
    std::promise<void> done;
    node_.node().loop_group().Post(storage::KeySlot("a") % 2, [&](LoopImpl& loop) {
      loop.home().hosts().front()->state().verdict_for_test = verdict;
      loop.events().NotifyProgressLater(~LoopSet{0});
      done.set_value();
    });
    done.get_future().wait();
  }

  void Send(const Commands& commands) {
    std::string bytes;
    for (const auto& command : commands) bytes += TestClient::Encode(command);
    client_.Send(bytes);
  }
  std::string Read(size_t replies) {
    std::string bytes;
    while (replies-- > 0) bytes += client_.ReadReply();
    return bytes;
  }
  uint64_t CommandsUnderSlotLocks() {
    const std::string info = client_.Ask({"INFO", "stats"}), field = "slot_lock_commands:";
    return std::stoull(info.substr(info.find(field) + field.size()));
  }

  // Sends the commands without the reason, with a refusal, and with a hold. The first `early` replies do not depend on
  // the reason. The commands must give the same replies whenever they run.
  void Exercise(const Commands& commands, size_t early, const std::string& served, const std::string& refused) {
    ASSERT_EQ(client_.Ask({"SET", "a", "1"}), "+OK\r\n");
    // Background work can make a command take the exclusive lock, so the first attempt need not use slot locks.
    ASSERT_TRUE(Await([&] {
      const uint64_t before = CommandsUnderSlotLocks();
      Send(commands);
      Read(early);
      EXPECT_EQ(Read(commands.size() - early), served);
      return (CommandsUnderSlotLocks() > before) == GetParam();
    }));

    SetVerdict(WorkResult::kRefused);
    Send(commands);
    Read(early);
    EXPECT_EQ(Read(commands.size() - early), refused);

    SetVerdict(WorkResult::kNoRoom);
    Send(Commands(commands.begin(), commands.begin() + early));
    Read(early);
    Send(Commands(commands.begin() + early, commands.end()));
    ExpectHeld();
    EXPECT_EQ(Read(commands.size() - early), served);
  }

  // Expects that no reply comes while the other storage shard serves, and then withdraws the hold.
  void ExpectHeld() {
    EXPECT_EQ(TestClient(node_).Ask({"SET", "b", "1"}), "+OK\r\n");
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    EXPECT_FALSE(client_.HasInput());
    SetVerdict(WorkResult::kRan);
  }

  TestNode node_{
      {.loops = 2, .shards = 2, .logs = false, .configure = [](Config* config) { config->slot_locks = GetParam(); }}};
  TestClient client_{node_};
};

TEST_P(AdmissionRow, StopsASingleRead) { Exercise({{"GET", "a"}}, 0, "$1\r\n1\r\n", kRefusal); }

TEST_P(AdmissionRow, StopsASingleWrite) { Exercise({{"SET", "a", "1"}}, 0, "+OK\r\n", kRefusal); }

TEST_P(AdmissionRow, StopsEachCommandOfAPipeline) {
  Exercise({{"SET", "a", "1"}, {"GET", "a"}, {"SET", "a", "1"}}, 0, "+OK\r\n$1\r\n1\r\n+OK\r\n",
           std::string(kRefusal) + kRefusal + kRefusal);
}

TEST_P(AdmissionRow, StopsAPipelineOnlyOnItsShard) {
  SetVerdict(WorkResult::kRefused);
  Send({{"SET", "b", "2"}, {"GET", "b"}, {"GET", "a"}, {"SET", "a", "2"}, {"GET", "b"}});
  EXPECT_EQ(Read(5), std::string("+OK\r\n$1\r\n2\r\n") + kRefusal + kRefusal + "$1\r\n2\r\n");
  SetVerdict(WorkResult::kRan);
  EXPECT_EQ(client_.Ask({"EXISTS", "a"}), ":0\r\n");
}

TEST_P(AdmissionRow, StopsATransaction) {
  Exercise({{"MULTI"}, {"SET", "a", "1"}, {"GET", "a"}, {"EXEC"}}, 3, "*2\r\n+OK\r\n$1\r\n1\r\n",
           "-EXECABORT Transaction discarded because of: refused for a test\r\n");
}

TEST_P(AdmissionRow, StopsAScript) {
  Exercise({{"EVAL", "return redis.call('SET', KEYS[1], '1')", "1", "a"}}, 0, "+OK\r\n", kRefusal);
}

TEST_P(AdmissionRow, StopsAScriptThatReachesAnUndeclaredKey) {
  ASSERT_EQ(client_.Ask({"SET", "a", "1"}), "+OK\r\n");
  // Each script is new, because the node starts a script with all shards once it has needed them.
  SetVerdict(WorkResult::kRefused);
  // A script that finds the lock of the other shard taken starts again, and is then refused before it runs.
  int attempt = 0;
  EXPECT_TRUE(Await([&] {
    const std::string script = "return redis.call('GET', ARGV[1]) -- " + std::to_string(++attempt);
    const std::string reply = client_.Ask({"EVAL_RO", script, "1", "b", "a"});
    EXPECT_THAT(reply, testing::StartsWith("-ERR refused for a test"));
    return reply.starts_with("-ERR refused for a test script: ");
  }));
  SetVerdict(WorkResult::kNoRoom);
  Send({{"EVAL_RO", "return redis.call('STRLEN', ARGV[1])", "1", "b", "a"}});
  ExpectHeld();
  EXPECT_EQ(Read(1), ":1\r\n");
}

INSTANTIATE_TEST_SUITE_P(Locks, AdmissionRow, testing::Bool(),
                         [](const auto& info) { return info.param ? "Slot" : "Exclusive"; });

}  // namespace
}  // namespace skein::node
