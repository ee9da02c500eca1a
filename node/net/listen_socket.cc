#include "node/net/listen_socket.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace skein::node {
namespace {

absl::Status BindError(const std::string& address, uint16_t port, int error) {
  return absl::FailedPreconditionError("cannot listen on " + address + " port " + std::to_string(port) + ": " +
                                       std::strerror(error));
}

}  // namespace

ListenSocket::~ListenSocket() {
  if (fd_ >= 0) close(fd_);
}

uint16_t ListenSocket::port() const {
  sockaddr_storage a;
  socklen_t size = sizeof(a);
  if (getsockname(fd_, reinterpret_cast<sockaddr*>(&a), &size) != 0) return 0;
  return ntohs(a.ss_family == AF_INET ? reinterpret_cast<sockaddr_in&>(a).sin_port
                                      : reinterpret_cast<sockaddr_in6&>(a).sin6_port);
}

absl::StatusOr<std::vector<ListenSocket>> BindAll(const std::vector<std::string>& bind_to, uint16_t port, int backlog,
                                                  bool tls) {
  std::vector<ListenSocket> sockets;
  for (const std::string& entry : bind_to) {
    const bool optional = !entry.empty() && entry[0] == '-';
    std::string address = optional ? entry.substr(1) : entry;
    const std::string shown = address;
    if (address == "*") address = "0.0.0.0";
    if (address == "::*") address = "::";
    addrinfo hints{}, *found = nullptr;
    hints.ai_family = AF_UNSPEC;
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_PASSIVE;
    const int rc = getaddrinfo(address.c_str(), std::to_string(port).c_str(), &hints, &found);
    if (rc != 0) {
      if (optional) continue;
      return absl::FailedPreconditionError("cannot listen on " + shown + ": " + gai_strerror(rc));
    }
    const int fd = socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int error = fd < 0 ? errno : 0;
    if (fd >= 0) {
      const int on = 1;
      setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
      if (found->ai_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
      if (bind(fd, found->ai_addr, found->ai_addrlen) != 0 || listen(fd, backlog) != 0) {
        error = errno;
        close(fd);
      }
    }
    freeaddrinfo(found);
    if (error != 0) {
      // Optional covers addresses that this machine does not have, not ports that somebody else has.
      if (optional && (error == EADDRNOTAVAIL || error == EAFNOSUPPORT || error == EPROTONOSUPPORT)) continue;
      return BindError(shown, port, error);
    }
    sockets.emplace_back(fd, tls);
  }
  if (sockets.empty()) return absl::FailedPreconditionError("there is no address to listen on (bind)");
  return sockets;
}

absl::StatusOr<ListenSocket> BindUnix(const UnixSocketOptions& options, int backlog) {
  const char* const path = options.path.c_str();
  const auto failed = [&](const std::string& why) {
    return absl::FailedPreconditionError("cannot listen on unixsocket " + options.path + ": " + why);
  };
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  options.path.copy(address.sun_path, sizeof address.sun_path - 1);
  const auto* const generic = reinterpret_cast<const sockaddr*>(&address);
  constexpr int kType = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
  if (struct stat info; lstat(path, &info) == 0 && S_ISSOCK(info.st_mode)) {
    const ListenSocket probe(socket(AF_UNIX, kType, 0), /*tls=*/false);
    if (connect(probe.fd(), generic, sizeof address) == 0 || errno == EAGAIN)
      return failed("another process listens on it");
    if (errno != ECONNREFUSED || unlink(path) != 0) return failed(std::strerror(errno));
  }
  ListenSocket made(socket(AF_UNIX, kType, 0), /*tls=*/false);
  if (made.fd() < 0 || bind(made.fd(), generic, sizeof address) != 0) return failed(std::strerror(errno));
  const char* const step = options.group.has_value() && lchown(path, static_cast<uid_t>(-1), *options.group) != 0
                               ? "unixsocketgroup: "
                           : options.mode != 0 && chmod(path, options.mode) != 0 ? "unixsocketperm: "
                           : listen(made.fd(), backlog) != 0                     ? "listen: "
                                                                                 : nullptr;
  if (step == nullptr) return made;
  const std::string why = std::strerror(errno);
  unlink(path);
  return failed(step + why);
}

}  // namespace skein::node
