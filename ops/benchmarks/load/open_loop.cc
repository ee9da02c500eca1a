// The load generator of `ops/bench latency`. It prints its results as JSON.
//
// Requests are scheduled as a Poisson process, regardless of replies. Each takes the connection that has been idle
// longest, or waits for one. Latency counts from the scheduled time, so a stall counts for every request that it
// delays. Between events the program spins, which needs a core of its own, or sleeps.
#include <poll.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "ops/benchmarks/load/client.h"

namespace skein::load {
namespace {

constexpr std::string_view kValue = "$16\r\nvalue:0123456789\r\n";
constexpr const char* kUsage = "usage: open_loop PORT GET|SET RATE REQUESTS CONNECTIONS KEYS spin|sleep";

struct Options {
  uint16_t port;
  bool get;
  size_t rate, requests, connections, keys;
  bool spin;
};

class OpenLoop {
 public:
  explicit OpenLoop(const Options& options)
      : options_(options),
        warm_up_(options.requests / 5),
        connections_(options.connections),
        latencies_(options.requests),
        send_delays_(options.requests) {
    for (Connection& connection : connections_) {
      connection.fd = Connect(options.port, epoll_, &connection);
      idle_.push_back(&connection);
    }
  }

  void Run() {
    std::exponential_distribution<double> gap(static_cast<double>(options_.rate) / kSecond);
    const size_t total = warm_up_ + options_.requests;
    const int64_t began = Now();
    for (int64_t due = began; sent_ < total || idle_.size() < connections_.size(); ReceiveReady()) {
      const bool can_send = sent_ < total && !idle_.empty();
      const int64_t now = Now();
      if (can_send && due <= now) {
        Send(due, now);
        due += static_cast<int64_t>(gap(random_));
      } else if (!can_send && now - last_send_ > 30 * kSecond) {
        Fail("no reply within 30 s");
      } else if (!options_.spin) {
        Sleep(can_send ? due - now : kSecond);
      }
    }
    const double rate = static_cast<double>(total) * kSecond / static_cast<double>(Now() - began);
    std::printf(R"({"p50_us": %.1f, "p99_us": %.1f, "p999_us": %.1f, )", PercentileMicros(latencies_, 500),
                PercentileMicros(latencies_, 990), PercentileMicros(latencies_, 999));
    std::printf("\"send_delay_p99_us\": %.1f, \"ops_per_second\": %.1f}\n", PercentileMicros(send_delays_, 990), rate);
  }

 private:
  struct Connection {
    int fd = -1;
    size_t request = 0;
    int64_t due = 0, idle_since = 0;
    std::string_view expected;  // the rest of the reply
  };

  void Send(int64_t due, int64_t now) {
    Connection& connection = *idle_.front();
    idle_.pop_front();
    if (sent_ >= warm_up_) send_delays_[sent_ - warm_up_] = now - std::max(due, connection.idle_since);
    connection.request = sent_++;
    connection.due = due;
    connection.expected = options_.get ? kValue : "+OK\r\n";
    last_send_ = now;
    const std::string number = std::to_string(random_() % options_.keys);
    std::string request = options_.get ? "*2\r\n$3\r\nGET\r\n" : "*3\r\n$3\r\nSET\r\n";
    request.append("$16\r\nkey:").append(12 - number.size(), '0').append(number).append("\r\n");
    if (!options_.get) request += kValue;
    CheckCall(send(connection.fd, request.data(), request.size(), MSG_NOSIGNAL) == std::ssize(request), "send");
  }

  void Sleep(int64_t nanos) const {
    pollfd replies{epoll_, POLLIN, 0};
    const timespec timeout{nanos / kSecond, nanos % kSecond};
    ppoll(&replies, 1, &timeout, nullptr);
  }

  void ReceiveReady() {
    epoll_event events[4];  // few, so that a burst of replies does not delay the next request
    const int count = epoll_wait(epoll_, events, std::size(events), 0);
    for (int i = 0; i < count; ++i) Receive(*static_cast<Connection*>(events[i].data.ptr));
  }

  void Receive(Connection& connection) {
    char buffer[256];
    const ssize_t size = recv(connection.fd, buffer, sizeof(buffer), 0);
    if (size <= 0) Fail("the server closed a connection");
    const std::string_view reply(buffer, static_cast<size_t>(size));
    if (!connection.expected.starts_with(reply)) Fail(std::string("unexpected reply: ").append(reply));
    connection.expected.remove_prefix(reply.size());
    if (!connection.expected.empty()) return;
    connection.idle_since = Now();
    if (connection.request >= warm_up_)
      latencies_[connection.request - warm_up_] = connection.idle_since - connection.due;
    idle_.push_back(&connection);
  }

  const Options options_;
  const size_t warm_up_;  // requests before those that count
  const int epoll_ = epoll_create1(0);
  std::vector<Connection> connections_;
  std::deque<Connection*> idle_;
  std::vector<int64_t> latencies_, send_delays_;  // A send delay excludes the wait for an idle connection.
  std::mt19937_64 random_{std::random_device()()};
  size_t sent_ = 0;
  int64_t last_send_ = 0;
};

bool IsFirst(std::string_view word, std::string_view first, std::string_view second) {
  if (word != first && word != second) Fail(kUsage);
  return word == first;
}

Options Parse(int argc, char** argv) {
  if (argc != 8) Fail(kUsage);
  return {.port = static_cast<uint16_t>(Number(argv[1], 1, UINT16_MAX)),
          .get = IsFirst(argv[2], "GET", "SET"),
          .rate = Number(argv[3], 1, 1'000'000),
          .requests = Number(argv[4], 1, 100'000'000),
          .connections = Number(argv[5], 1, 10'000),
          .keys = Number(argv[6], 1, 1'000'000'000),
          .spin = IsFirst(argv[7], "spin", "sleep")};
}

}  // namespace
}  // namespace skein::load

int main(int argc, char** argv) {
  prctl(PR_SET_TIMERSLACK, 1);  // By default, a sleep may end 50 microseconds late.
  skein::load::OpenLoop(skein::load::Parse(argc, argv)).Run();
}
