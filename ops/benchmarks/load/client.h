// What the load generators of ops/bench share. Any error ends the program with exit code 1.
#ifndef SKEIN_OPS_LOAD_CLIENT_H_
#define SKEIN_OPS_LOAD_CLIENT_H_

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

namespace skein::load {

inline constexpr int64_t kSecond = 1'000'000'000;  // All times are in nanoseconds.

[[noreturn]] inline void Fail(const std::string& message) {
  std::fprintf(stderr, "%s\n", message.c_str());
  std::_Exit(1);
}

inline void CheckCall(bool succeeded, const char* call) {
  if (succeeded) return;
  std::perror(call);
  std::_Exit(1);
}

inline int64_t Now() { return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count(); }

inline double PercentileMicros(std::vector<int64_t>& times, int64_t per_mille) {
  const auto at = times.begin() + std::ssize(times) * per_mille / 1000;
  std::nth_element(times.begin(), at, times.end());
  return static_cast<double>(*at) / 1000;
}

inline size_t Number(const char* text, size_t least, size_t most) {
  char* end = nullptr;
  const size_t number = std::strtoul(text, &end, 10);
  if (*end != 0 || number < least || number > most)
    Fail(std::string(text) + " is not between " + std::to_string(least) + " and " + std::to_string(most));
  return number;
}

// Connects to a port of this host. `epoll` reports the socket's input with `tag`.
inline int Connect(uint16_t port, int epoll, void* tag) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  CheckCall(fd >= 0, "socket");
  CheckCall(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0, "connect");
  const int on = 1;
  CheckCall(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0, "setsockopt");
  epoll_event event{EPOLLIN, {.ptr = tag}};
  CheckCall(epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0, "epoll_ctl");
  return fd;
}

}  // namespace skein::load

#endif  // SKEIN_OPS_LOAD_CLIENT_H_
