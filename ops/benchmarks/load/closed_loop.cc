// The load generator of `ops/bench defaults` and `quorum`. It prints its results as JSON.
//
// Each connection sends a pipeline of GET and SET, checks the replies, and sends the next. The keys must exist, as
// ops/benchmarks/servers.py writes them with values of 64 bytes. A pipeline with a write can end with WAIT, which is
// not counted as a request.
#include <sys/epoll.h>
#include <sys/socket.h>

#include <cstdint>
#include <cstdio>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "ops/benchmarks/load/client.h"

namespace skein::load {
namespace {

constexpr const char* kUsage = "usage: closed_loop PORT CONNECTIONS PIPELINE WRITE-PERCENT WAIT-FOR KEYS MILLISECONDS";

struct Options {
  uint16_t port;
  size_t connections, pipeline, write_percent, replicas, keys, milliseconds;
};

class ClosedLoop {
 public:
  explicit ClosedLoop(const Options& options) : options_(options), connections_(options.connections) {
    for (Connection& connection : connections_) connection.fd = Connect(options.port, epoll_, &connection);
  }

  void Run() {
    const int64_t began = Now();
    end_ = began + static_cast<int64_t>(options_.milliseconds) * (kSecond / 1000);
    for (Connection& connection : connections_) Send(connection);
    while (finished_ < connections_.size()) {
      epoll_event events[64];
      const int count = epoll_wait(epoll_, events, std::size(events), 30'000);
      if (count == 0) Fail("no reply within 30 s");
      for (int i = 0; i < count; ++i) Receive(*static_cast<Connection*>(events[i].data.ptr));
    }
    const size_t requests = latencies_.size() * options_.pipeline;
    std::printf(R"({"requests": %zu, "ops_per_second": %.1f, )", requests,
                static_cast<double>(requests) * kSecond / static_cast<double>(Now() - began));
    std::printf("\"p50_us\": %.1f, \"p99_us\": %.1f}\n", PercentileMicros(latencies_, 500),
                PercentileMicros(latencies_, 990));
  }

 private:
  struct Connection {
    int fd = -1;
    int64_t sent = 0;
    std::string expected;  // the rest of the replies
  };

  void Send(Connection& connection) {
    request_.clear();
    bool writes = false;
    for (size_t i = 0; i < options_.pipeline; ++i) {
      const bool set = random_() % 100 < options_.write_percent;
      const std::string number = std::to_string(random_() % options_.keys);
      request_.append(set ? "*3\r\n$3\r\nSET\r\n" : "*2\r\n$3\r\nGET\r\n");
      request_.append("$16\r\nkey:").append(12 - number.size(), '0').append(number).append("\r\n");
      std::string& value = set ? request_ : connection.expected;
      value.append("$64\r\nvalue:").append(58 - number.size(), '0').append(number).append("\r\n");
      if (set) connection.expected += "+OK\r\n";
      writes |= set;
    }
    if (writes && options_.replicas != 0) {
      const std::string count = std::to_string(options_.replicas);
      request_ += "*3\r\n$4\r\nWAIT\r\n$1\r\n" + count + "\r\n$1\r\n0\r\n";
      connection.expected += ":" + count + "\r\n";
    }
    connection.sent = Now();
    CheckCall(send(connection.fd, request_.data(), request_.size(), MSG_NOSIGNAL) == std::ssize(request_), "send");
  }

  void Receive(Connection& connection) {
    char buffer[8192];
    const ssize_t size = recv(connection.fd, buffer, sizeof(buffer), 0);
    if (size <= 0) Fail("the server closed a connection");
    const std::string_view reply(buffer, static_cast<size_t>(size));
    if (!connection.expected.starts_with(reply)) Fail(std::string("unexpected reply: ").append(reply));
    if (!connection.expected.erase(0, reply.size()).empty()) return;
    const int64_t now = Now();
    latencies_.push_back(now - connection.sent);
    now < end_ ? Send(connection) : static_cast<void>(++finished_);
  }

  const Options options_;
  const int epoll_ = epoll_create1(0);
  std::vector<Connection> connections_;
  std::vector<int64_t> latencies_;  // of pipelines
  std::string request_;
  std::mt19937_64 random_{std::random_device()()};
  size_t finished_ = 0;
  int64_t end_ = 0;
};

Options Parse(int argc, char** argv) {
  if (argc != 8) Fail(kUsage);
  return {.port = static_cast<uint16_t>(Number(argv[1], 1, UINT16_MAX)),
          .connections = Number(argv[2], 1, 10'000),
          .pipeline = Number(argv[3], 1, 1000),
          .write_percent = Number(argv[4], 0, 100),
          .replicas = Number(argv[5], 0, 9),
          .keys = Number(argv[6], 1, 1'000'000'000),
          .milliseconds = Number(argv[7], 1, 600'000)};
}

}  // namespace
}  // namespace skein::load

int main(int argc, char** argv) { skein::load::ClosedLoop(skein::load::Parse(argc, argv)).Run(); }
