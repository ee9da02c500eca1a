// Clients that have something at the same moment, served by io_uring and without.
#include <gtest/gtest.h>

#include <functional>
#include <future>
#include <string>
#include <utility>
#include <vector>

#include "node/net/socket_batch.h"
#include "node/tests/node_testing.h"

namespace skein::node {
namespace {

std::string Bulk(const std::string& s) { return "$" + std::to_string(s.size()) + "\r\n" + s + "\r\n"; }

// Asked on a thread of its own: the end of a ring interrupts what its threads do next.
bool KernelHasRings() {
  return std::async(std::launch::async, [] { return SocketBatch().Open() == 0; }).get();
}

struct Way {
  const char* name;
  bool ring, logs;
};

constexpr uint32_t kMaxClients = 50;

class SessionBatch : public testing::TestWithParam<Way> {
 protected:
  SessionBatch()
      : node_({.logs = GetParam().logs, .configure = [](Config* c) {
                 c->io_uring = GetParam().ring;
                 c->maxclients = kMaxClients;
               }}) {
    for (int i = 0; i < 40; ++i) {
      clients_.emplace_back(node_);
      EXPECT_EQ(clients_.back().Ask({"PING"}), "+PONG\r\n");
    }
  }
  // What clients do in `act` the loop finds all at once.
  void AtOnce(const std::function<void()>& act) {
    std::promise<void> stands, goes_on;
    node_.node().loop_group().Post(0, [&stands, wait = goes_on.get_future().share()](LoopImpl&) {
      stands.set_value();
      wait.wait();
    });
    stands.get_future().wait();
    act();
    ASSERT_TRUE(Await([&] {
      for (const TestClient& client : clients_) {
        if (!client.Delivered()) return false;
      }
      return true;
    }));
    goes_on.set_value();
  }
  std::string Figure(const std::string& name) {
    const std::string info = TestClient(node_).Ask({"INFO", "stats"});
    const size_t at = info.find(name + ":") + name.size() + 1;
    return info.substr(at, info.find('\r', at) - at);
  }

  TestNode node_;
  std::vector<TestClient> clients_;
};
INSTANTIATE_TEST_SUITE_P(, SessionBatch,
                         testing::Values(Way{"Ring", true, false}, Way{"RingAndLogs", true, true},
                                         Way{"Plain", false, false}),
                         [](const auto& info) { return info.param.name; });

TEST_P(SessionBatch, EachGetsItsRepliesInOrder) {
  std::vector<std::string> expected(clients_.size());
  AtOnce([&] {
    for (size_t c = 0; c < clients_.size(); ++c) {
      const std::string key = "key:" + std::to_string(c);
      std::string send;
      // One command of some, hundreds of others, and a part of one behind them.
      for (size_t i = 0; i <= c * c / 4; ++i) {
        const std::string value = std::to_string(i * 1000 + c);
        send += TestClient::Encode({"SET", key, value}) + TestClient::Encode({"GET", key});
        expected[c] += "+OK\r\n" + Bulk(value);
      }
      clients_[c].Send(send + "*1\r\n$4\r\nPI");
    }
  });
  for (size_t c = 0; c < clients_.size(); ++c) EXPECT_TRUE(clients_[c].Read(expected[c].size()) == expected[c]) << c;
  AtOnce([&] {
    for (TestClient& client : clients_) client.Send("NG\r\n");
  });
  for (TestClient& client : clients_) EXPECT_EQ(client.ReadReply(), "+PONG\r\n");
  EXPECT_EQ(Figure("io_uring_calls") != "0", GetParam().ring && KernelHasRings());
}

TEST_P(SessionBatch, CountsWhatGoesInAndOut) {
  const auto figure = [this](const char* name) { return std::stoull(Figure(name)); };
  const uint64_t first = figure("total_net_input_bytes"), in = figure("total_net_input_bytes");
  const uint64_t look = in - first;  // a look counts itself
  const uint64_t out = figure("total_net_output_bytes");
  AtOnce([&] {
    for (TestClient& client : clients_) client.Send("PING\r\n");
  });
  for (TestClient& client : clients_) EXPECT_EQ(client.ReadReply(), "+PONG\r\n");
  EXPECT_EQ(figure("total_net_input_bytes"), in + 2 * look + clients_.size() * 6);
  EXPECT_GE(figure("total_net_output_bytes"), out + clients_.size() * 7);
}

TEST_P(SessionBatch, ThoseWhoLeaveGetWhatTheyAreOwed) {
  std::vector<TestClient> resetting;
  while (clients_.size() + resetting.size() < kMaxClients) resetting.emplace_back(node_).Ask({"PING"});
  AtOnce([&] {
    for (size_t c = 0; c < clients_.size(); ++c) {
      clients_[c].Send(c % 4 == 2 ? "INCR n\r\nQUIT\r\n" : "INCR n\r\n");
      if (c % 4 == 1) clients_[c].CloseWriting();
      if (c % 4 != 3) continue;
      resetting[c / 4].Send("INCR n\r\n");
      resetting[c / 4].Reset();
    }
  });
  for (size_t c = 0; c < clients_.size(); ++c) {
    const std::string got = c % 4 == 1 || c % 4 == 2 ? clients_[c].ReadToEnd() : clients_[c].ReadReply();
    EXPECT_TRUE(got.starts_with(':') && got.ends_with(c % 4 == 2 ? "\r\n+OK\r\n" : "\r\n")) << got;
  }
  EXPECT_TRUE(Await([&] { return node_.node().connected_clients() == clients_.size() / 2; }));
}

TEST_P(SessionBatch, WhoLeavesMakesRoomForWhoComesNext) {
  while (clients_.size() < kMaxClients) clients_.emplace_back(node_).Ask({"PING"});
  for (int i = 0; i < 20; ++i) {
    TestClient leaving = std::move(clients_.back());
    clients_.pop_back();
    AtOnce([&] {
      clients_[i].Send("PING\r\n");
      leaving.Close();
      clients_.emplace_back(node_);
    });
    EXPECT_EQ(clients_[i].ReadReply(), "+PONG\r\n");
    EXPECT_EQ(clients_.back().Ask({"PING"}), "+PONG\r\n");
  }
}

TEST_P(SessionBatch, OneMayCloseTheOthers) {
  AtOnce([&] {
    for (size_t c = 0; c < clients_.size(); ++c) {
      clients_[c].Send(c == 5 ? "CLIENT KILL TYPE normal\r\n" : "PING\r\n");
    }
  });
  EXPECT_EQ(clients_[5].ReadReply(), ":" + std::to_string(clients_.size() - 1) + "\r\n");
  for (size_t c = 0; c < clients_.size(); ++c) {
    if (c != 5) {
      EXPECT_LE(clients_[c].ReadToEnd().size(), 7u);
    }
  }
  EXPECT_EQ(clients_[5].Ask({"PING"}), "+PONG\r\n");
  EXPECT_EQ(node_.node().connected_clients(), 1u);
}

TEST_P(SessionBatch, ATurnWithThePublisherReachesItsSubscribers) {
  for (size_t c = 1; c < clients_.size(); ++c) clients_[c].Ask({"SUBSCRIBE", "news"});
  AtOnce([&] {
    for (size_t c = 0; c < clients_.size(); ++c) clients_[c].Send(c == 0 ? "PUBLISH news hello\r\n" : "PING\r\n");
  });
  EXPECT_EQ(clients_[0].ReadReply(), ":" + std::to_string(clients_.size() - 1) + "\r\n");
  const std::string message = "*3\r\n" + Bulk("message") + Bulk("news") + Bulk("hello");
  const std::string pong = "*2\r\n" + Bulk("pong") + Bulk("");
  for (size_t c = 1; c < clients_.size(); ++c) {
    const std::string got = clients_[c].ReadReply() + clients_[c].ReadReply();
    EXPECT_TRUE(got == message + pong || got == pong + message) << got;
  }
}

}  // namespace
}  // namespace skein::node
