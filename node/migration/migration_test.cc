// Two whole nodes in one process, so that the sanitizers see the threads of a migration.
#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>

#include "gtest/gtest.h"
#include "node/migration/pace.h"
#include "node/migration/slot_migrations.h"
#include "node/tests/node_testing.h"
#include "node/util/random.h"

namespace skein::node {
namespace {

std::unique_ptr<NodeImpl> StartMember(const std::string& name, bool bootstrap, uint32_t shards) {
  for (int tries = 0; tries < 20; ++tries) {  // a port may be taken
    auto config = std::make_shared<Config>();
    config->bind = {"127.0.0.1"};
    config->port = static_cast<uint16_t>(11000 + RandomBelow(9000));
    config->dir = testing::TempDir() + name;
    std::filesystem::remove_all(config->dir);
    std::filesystem::create_directories(config->dir);
    config->save = "";
    config->appendonly = true;
    config->client_loops = 2;
    config->storage_shards = shards;
    config->cluster_bootstrap = bootstrap;
    NodeOptions options;
    options.config = config;
    if (auto node = NodeImpl::Start(options); node.ok()) return *std::move(node);
  }
  return nullptr;
}

class Migration : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(nodes_[0] != nullptr && nodes_[1] != nullptr);
    TestClient client(nodes_[0]->endpoints().port());
    client.Ask({"CLUSTER", "MEET", "127.0.0.1", std::to_string(nodes_[1]->endpoints().port())});
    ASSERT_TRUE(Await([this] {
      const bus::TopologyPtr first = nodes_[0]->topology();
      return first->nodes.size() == 2 && !first->nodes[1].handshake && nodes_[1]->topology()->ok;
    }));
    for (int i = 0; i < 500; ++i) ASSERT_EQ(client.Ask({"SET", std::to_string(i), std::string(100, 'x')}), "+OK\r\n");
  }

  std::string ExportAllOf(int from, uint64_t bytes_per_second = 0) {
    return nodes_[from]
        ->migrations()
        ->Export({nodes_[1 - from]->topology()->me().id(), {{0, 16383}}, bytes_per_second})
        .value();
  }
  MigrationJob Newest(int at) { return nodes_[at]->migrations()->Jobs().front(); }

  std::unique_ptr<NodeImpl> nodes_[2] = {StartMember("first", true, 2), StartMember("second", false, 3)};
};

TEST_F(Migration, ThereAndBackWhileAValueGrowsThatTheScanShares) {
  std::atomic<int> pushed{0};
  const std::jthread writer([&](const std::stop_token& stop) {
    TestClient clients[] = {TestClient(nodes_[0]->endpoints().port()), TestClient(nodes_[1]->endpoints().port())};
    for (int at = 0; !stop.stop_requested();) {
      const std::string reply = clients[at].Ask({"RPUSH", "list", std::string(100, 'x')});
      if (reply.starts_with("-MOVED")) {
        at = 1 - at;
      } else {
        ASSERT_EQ(reply, ":" + std::to_string(++pushed) + "\r\n");
      }
    }
  });
  for (const int from : {0, 1, 0}) {
    ExportAllOf(from);
    ASSERT_TRUE(Await([&] { return Newest(from).ended(); }));
    ASSERT_EQ(Newest(from).message, "");
    ASSERT_TRUE(Await([&, goal = pushed + 300] { return pushed >= goal; }));
    EXPECT_EQ(TestClient(nodes_[1 - from]->endpoints().port()).Ask({"DBSIZE"}), ":501\r\n");
  }
}

TEST_F(Migration, ASlowOneIsCancelledAndAnotherEndsWithItsTarget) {
  const auto sends = [this] { return Newest(0).state == MigrationState::kSnapshot && Newest(0).bytes != 0; };
  const std::string name = ExportAllOf(0, /*bytes_per_second=*/1);
  ASSERT_TRUE(Await(sends));
  EXPECT_TRUE(nodes_[0]->migrations()->Cancel(name));
  ExportAllOf(0, /*bytes_per_second=*/1);
  ASSERT_TRUE(Await(sends));
  nodes_[1].reset();
  ASSERT_TRUE(Await([this] { return Newest(0).state == MigrationState::kFailed; }));
  EXPECT_EQ(TestClient(nodes_[0]->endpoints().port()).Ask({"DBSIZE"}), ":500\r\n");
}

TEST(MigrationPace, SlicesAreShortOnlyWhereClientsWouldNotice) {
  MigrationPace pace;
  pace.Note(50'000'000, 0);
  EXPECT_EQ(pace.keys(), MigrationPace::kLeastKeys);
  for (int i = 0; i < 200; ++i) pace.Note(5'000'000, 0);
  EXPECT_EQ(pace.keys(), MigrationPace::kMostKeys);
  EXPECT_TRUE(pace.rests());
  pace.Note(0, 1000);
  EXPECT_FALSE(pace.rests());
}

}  // namespace
}  // namespace skein::node
