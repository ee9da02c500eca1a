// A node whose data set is still being read: what it answers, what it waits for, and how it ends.
#include <poll.h>

#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "node/tests/node_testing.h"
#include "storage/folder/load_progress.h"

namespace skein::node {
namespace {

constexpr char kLoading[] = "-LOADING Redis is loading the dataset in memory\r\n";

// A node of two loops that begins to read its data set and goes on when the test says so.
class Loading {
 public:
  explicit Loading(bool cluster) {
    auto config = std::make_shared<Config>();
    config->bind = {"127.0.0.1"};
    config->client_loops = config->storage_shards = cluster ? 2 : 1;
    config->client_loops = 2;
    config->cluster_enabled = cluster;
    config->appendonly = false;
    config->dbfilename = "there-is-none.rdb";
    NodeOptions options;
    options.config = config;
    options.any_port = true;
    options.open_data = [this](const storage::DataSetOptions& data) {
      data.progress->Begin(1000);
      data.progress->Add(250);
      reads_.set_value();
      const absl::Status status = read_.get_future().get();
      return status.ok() ? storage::DataSet::Open(data) : status;
    };
    options.start_bus = [this](const bus::BusOptions&,
                               bus::BusCallbacks callbacks) -> absl::StatusOr<std::unique_ptr<bus::Bus>> {
      joined = true;
      auto bus = std::make_unique<HandBus>(std::move(callbacks));
      bus->Change(&AloneWithAllSlots);
      return bus;
    };
    absl::StatusOr<std::unique_ptr<NodeImpl>> begun = NodeImpl::Begin(std::move(options));
    EXPECT_TRUE(begun.ok()) << begun.status();
    node = *std::move(begun);
    reads_.get_future().wait();
  }

  void End(absl::Status status = absl::OkStatus()) { read_.set_value(std::move(status)); }

  std::unique_ptr<NodeImpl> node;
  std::atomic<bool> joined{false};

 private:
  std::promise<void> reads_;
  std::promise<absl::Status> read_;
};

TEST(Loading, CommandsThatNeedTheDataAreToldToWait) {
  for (const bool cluster : {false, true}) {
    Loading loading(cluster);
    // One on each loop.
    TestClient first(loading.node->endpoints().port()), second(loading.node->endpoints().port());
    for (TestClient* client : {&first, &second}) {
      for (const std::vector<std::string>& words :
           std::vector<std::vector<std::string>>{{"PING"},
                                                 {"GET", "a"},
                                                 {"GET", "b"},
                                                 {"SET", "a", "1"},
                                                 {"MGET", "{x}1", "{x}2"},
                                                 {"DBSIZE"},
                                                 {"FLUSHALL"},
                                                 {"KEYS", "*"},
                                                 {"WAIT", "0", "0"},
                                                 {"SAVE"},
                                                 {"REPLICAOF", "NO", "ONE"},
                                                 {"CONFIG", "SET", "appendonly", "yes"}}) {
        EXPECT_EQ(client->Ask(words), kLoading) << words[0] << " " << cluster;
      }
      EXPECT_EQ(client->Ask({"SELECT", "0"}), "+OK\r\n");
      EXPECT_EQ(client->Ask({"ECHO", "x"}), "$1\r\nx\r\n");
      EXPECT_EQ(client->Ask({"PUBLISH", "x", "y"}), ":0\r\n");
      EXPECT_EQ(client->Ask({"NONSENSE"}).substr(0, 20), "-ERR unknown command");
      EXPECT_EQ(client->Ask({"GET"}).substr(0, 14), "-ERR wrong num");
      EXPECT_EQ(client->Ask({"CONFIG", "GET", "appendonly"}), "*2\r\n$10\r\nappendonly\r\n$2\r\nno\r\n");
      if (cluster) {
        EXPECT_EQ(client->Ask({"CLUSTER", "INFO"}), kLoading);
        EXPECT_EQ(client->Ask({"CLUSTER", "SLOTS"}), kLoading);
        EXPECT_EQ(client->Ask({"CLUSTER", "SHARDS"}), kLoading);
        EXPECT_EQ(client->Ask({"SPUBLISH", "x", "y"}), "-CLUSTERDOWN The cluster is down\r\n");
        EXPECT_EQ(client->Ask({"READONLY"}), "+OK\r\n");
      }
      const std::string info = client->Ask({"INFO", "everything"});
      EXPECT_NE(info.find("\r\nloading:1\r\n"), std::string::npos) << info;
      EXPECT_NE(info.find("\r\nloading_total_bytes:1000\r\n"), std::string::npos);
      EXPECT_NE(info.find("\r\nloading_loaded_bytes:250\r\n"), std::string::npos);
      EXPECT_NE(info.find("\r\nloading_loaded_perc:25.00\r\n"), std::string::npos);
      EXPECT_NE(info.find("\r\nloading_eta_seconds:"), std::string::npos);
    }
    EXPECT_FALSE(loading.joined) << "it takes part in the cluster without its data";

    loading.End();
    ASSERT_TRUE(loading.node->startup().Await().ok());
    EXPECT_EQ(loading.joined, cluster);
    for (TestClient* client : {&first, &second}) {
      EXPECT_EQ(client->Ask({"PING"}), "+PONG\r\n");
      for (const char* key : {"a", "b", "c", "d"}) EXPECT_EQ(client->Ask({"SET", key, "1"}), "+OK\r\n");
      EXPECT_EQ(client->Ask({"DBSIZE"}), ":4\r\n");
      const std::string info = client->Ask({"INFO", "persistence"});
      EXPECT_NE(info.find("\r\nloading:0\r\n"), std::string::npos);
      EXPECT_EQ(info.find("loading_total_bytes"), std::string::npos);
    }
  }
}

// Who gets one PONG finds every loop ready, and every slot known.
TEST(Loading, AllLoopsServeFromOneMomentOn) {
  Loading loading(/*cluster=*/true);
  std::vector<TestClient> clients;
  clients.reserve(8);
  for (int i = 0; i < 8; ++i) clients.emplace_back(loading.node->endpoints().port());
  std::thread end([&] { loading.End(); });
  while (clients[0].Ask({"PING"}) == kLoading) {
  }
  for (TestClient& client : clients) {
    EXPECT_EQ(client.Ask({"SET", "a", "1"}), "+OK\r\n");
    EXPECT_EQ(client.Ask({"SET", "b", "1"}), "+OK\r\n");
  }
  end.join();
  EXPECT_TRUE(loading.node->startup().Await().ok());
}

TEST(Loading, ChangesOfTheConfigurationOutliveIt) {
  Loading loading(/*cluster=*/false);
  TestClient client(loading.node->endpoints().port());
  EXPECT_EQ(client.Ask({"CONFIG", "SET", "save", "77 7"}), "+OK\r\n");
  loading.End();
  ASSERT_TRUE(loading.node->startup().Await().ok());
  EXPECT_EQ(client.Ask({"CONFIG", "GET", "save"}), "*2\r\n$4\r\nsave\r\n$4\r\n77 7\r\n");
}

TEST(Loading, ARefusalIsToldAndEndsTheNode) {
  Loading loading(/*cluster=*/true);
  TestClient client(loading.node->endpoints().port());
  EXPECT_EQ(client.Ask({"PING"}), kLoading);
  loading.End(absl::DataLossError("the file is damaged"));
  EXPECT_EQ(loading.node->startup().Await(), absl::DataLossError("the file is damaged"));
  EXPECT_EQ(client.Ask({"PING"}), kLoading) << "it does not serve what it does not have";
  loading.node.reset();
  EXPECT_EQ(client.ReadToEnd(), "");
  EXPECT_FALSE(loading.joined);
}

TEST(Loading, ShutdownIsHeard) {
  Loading loading(/*cluster=*/false);
  TestClient client(loading.node->endpoints().port());
  client.Send(TestClient::Encode({"SHUTDOWN", "NOSAVE"}));
  pollfd asked{loading.node->shutdown().fd(), POLLIN, 0}, ended{loading.node->startup().fd(), POLLIN, 0};
  EXPECT_EQ(poll(&asked, 1, 10'000), 1);
  EXPECT_EQ(poll(&ended, 1, 0), 0);
  loading.End();
  EXPECT_TRUE(loading.node->startup().Await().ok());
  EXPECT_TRUE(loading.node->PrepareStop().ok());
  EXPECT_TRUE(loading.node->Stop().ok());
}

// Inside a process a stop waits for the reader.
TEST(Loading, StopsWhileItIsRead) {
  Loading loading(/*cluster=*/true);
  TestClient client(loading.node->endpoints().port());
  EXPECT_EQ(client.Ask({"PING"}), kLoading);
  std::thread stop([&] { EXPECT_TRUE(loading.node->Stop().ok()); });
  loading.End();
  stop.join();
  EXPECT_EQ(client.ReadToEnd(), "");
}

}  // namespace
}  // namespace skein::node
