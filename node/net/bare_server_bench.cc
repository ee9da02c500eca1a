// bare_server_bench PORT VALUE-SIZE: a server that only moves bytes, as the floor for `ops/bench loads`.
//
// It counts requests without storing them, and answers GET with a fixed value and anything else with +OK. It batches
// system calls as a node does. The client must read its replies: a send waits for room.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "glog/logging.h"
#include "node/net/socket_batch.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

// Finds the ends of requests, which must be arrays of bulk strings.
class RequestCounter {
 public:
  // Returns how many requests end in `bytes`.
  size_t Count(std::string_view bytes) {
    size_t requests = 0;
    for (size_t at = 0; at < bytes.size();) {
      if (skip_ == 0) {
        TakeHeaderByte(bytes[at++]);
        continue;
      }
      if (argument_ == 0 && skip_ == number_ + 2) is_get_ = bytes[at] == 'G';
      const size_t skipped = std::min(skip_, bytes.size() - at);
      at += skipped;
      skip_ -= skipped;
      if (skip_ == 0 && ++argument_ == arguments_) ++requests;
    }
    return requests;
  }
  bool is_get() const { return is_get_; }

 private:
  void TakeHeaderByte(char c) {
    if (c == '*' || c == '$') {
      type_ = c;
      number_ = 0;
    } else if (c == '\n' && type_ == '*') {
      arguments_ = number_;
      argument_ = 0;
    } else if (c == '\n') {
      skip_ = number_ + 2;
    } else if (c != '\r') {
      number_ = number_ * 10 + static_cast<size_t>(c - '0');
    }
  }

  char type_ = 0;
  bool is_get_ = false;
  size_t number_ = 0, arguments_ = 0, argument_ = 0, skip_ = 0;
};

class BareServer {
 public:
  BareServer(uint16_t port, size_t value_size)
      : value_("$" + std::to_string(value_size) + "\r\n" + std::string(value_size, 'v') + "\r\n") {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const int on = 1;
    setsockopt(listener_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    setsockopt(listener_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    PCHECK(bind(listener_, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0);
    PCHECK(listen(listener_, SOMAXCONN) == 0);
    Watch(listener_);
    sockets_.Open();
  }

  void Turn() {
    epoll_event events[1024];
    const int count = epoll_wait(epoll_, events, std::size(events), -1);
    for (int i = 0; i < count; ++i) {
      const int fd = events[i].data.fd;
      if (fd == listener_) {
        for (int client; (client = accept4(listener_, nullptr, nullptr, SOCK_NONBLOCK)) >= 0;) Watch(client);
        continue;
      }
      reads_.push_back({fd, input_.data() + reads_.size() * kReadBytes, kReadBytes});
      // A large request is read into the same memory each time, which stays in the cache.
      if (reads_.size() == SocketBatch::kMaxTransfers || clients_[fd].bulky) Serve();
    }
    Serve();
  }

 private:
  static constexpr size_t kReadBytes = size_t{1} << 20;
  struct Client {
    RequestCounter requests;
    bool bulky = false;
  };

  void Watch(int fd) {
    clients_.resize(std::max(clients_.size(), static_cast<size_t>(fd) + 1));
    clients_[fd] = {};
    epoll_event event{EPOLLIN, {.fd = fd}};
    PCHECK(epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) == 0);
  }

  void Serve() {
    sockets_.Receive(reads_);
    for (const SocketBatch::Transfer& read : reads_) {
      if (read.result <= 0) {
        if (read.result != -EAGAIN) close(read.fd);
        continue;
      }
      Client& client = clients_[read.fd];
      client.bulky = read.result > (16 << 10);
      const size_t count = client.requests.Count({read.data, static_cast<size_t>(read.result)});
      const bool get = client.requests.is_get();
      const std::string_view reply = get ? std::string_view(value_) : "+OK\r\n";
      std::string& replies = get ? values_ : oks_;
      while (replies.size() < count * reply.size()) replies += reply;
      if (count != 0) sends_.push_back({read.fd, nullptr, count * reply.size()});
    }
    for (SocketBatch::Transfer& send : sends_)
      send.data = (clients_[send.fd].requests.is_get() ? values_ : oks_).data();
    sockets_.Send(sends_);
    for (SocketBatch::Transfer& send : sends_) Finish(send);
    reads_.clear();
    sends_.clear();
  }

  void Finish(SocketBatch::Transfer& send) {
    while (send.result == -EAGAIN || (send.result >= 0 && static_cast<size_t>(send.result) < send.length)) {
      send.data += std::max<ssize_t>(send.result, 0);
      send.length -= std::max<ssize_t>(send.result, 0);
      pollfd room{send.fd, POLLOUT, 0};
      poll(&room, 1, -1);
      sockets_.Send({&send, 1});
    }
  }

  const int epoll_ = epoll_create1(0), listener_ = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  const std::string value_;
  std::string values_, oks_;  // as many replies as one client has been owed
  std::vector<char> input_ = std::vector<char>(SocketBatch::kMaxTransfers * kReadBytes);
  std::vector<Client> clients_;  // by descriptor
  std::vector<SocketBatch::Transfer> reads_, sends_;
  SocketBatch sockets_;
};

}  // namespace
}  // namespace skein::node

int main(int argc, char** argv) {
  CHECK_EQ(argc, 3) << "usage: bare_server_bench PORT VALUE-SIZE";
  skein::node::BareServer server(static_cast<uint16_t>(std::strtoul(argv[1], nullptr, 10)),
                                 std::strtoul(argv[2], nullptr, 10));
  while (true) server.Turn();
}
