#include "node/replication/wire/dialer.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>

#include "bus/util/file_reserve.h"

namespace skein::node {
namespace {

absl::Status Unreachable(int error) {
  return absl::UnavailableError(std::string("it cannot be reached: ") + std::strerror(error));
}

void BindSource(int fd, const std::string& source, const addrinfo& hints) {
  addrinfo* from = nullptr;
  if (source.empty() || getaddrinfo(source.c_str(), "0", &hints, &from) != 0) return;
  // The port is chosen by connect, so that connections to different nodes can share one.
  const int on = 1;
  setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
  [[maybe_unused]] const int result = ::bind(fd, from->ai_addr, from->ai_addrlen);
  freeaddrinfo(from);
}

}  // namespace

bool Dialer::IsAddress(const std::string& host) {
  in6_addr any{};
  return inet_pton(AF_INET, host.c_str(), &any) == 1 || inet_pton(AF_INET6, host.c_str(), &any) == 1;
}

absl::StatusOr<Dialer::Next> Dialer::Connect() {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* to = nullptr;
  if (const int error = getaddrinfo(ip_.c_str(), port_.c_str(), &hints, &to); error != 0) {
    return absl::InvalidArgumentError(std::string("invalid address: ") + gai_strerror(error));
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(to, freeaddrinfo);
  int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return absl::ResourceExhaustedError(std::strerror(errno));
  if (!bus::LeaveFileReserve(&fd)) {
    close(fd);
    return absl::ResourceExhaustedError(std::strerror(EMFILE));
  }
  channel_ = std::make_unique<FlowChannel>(fd, nullptr);
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  BindSource(fd, source_, hints);
  if (connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS) return Unreachable(errno);
  return Next::kWritable;
}

absl::StatusOr<Dialer::Next> Dialer::Advance() {
  if (channel_ == nullptr) return Connect();
  if (channel_->tls() == nullptr) {
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(fd(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) return Unreachable(error);
    if (tls_ == nullptr) return Next::kDone;
    const std::string name = IsAddress(host_) && !verifies_address_ ? "" : host_;
    channel_->set_tls(bus::TlsStream::Create(tls_, fd(), bus::TlsStream::Role::kDial, name));
  }
  const int result = channel_->tls()->Handshake();
  if (result == 0) return Next::kDone;
  if (result != -EAGAIN) return absl::PermissionDeniedError("TLS handshake: " + channel_->tls()->error());
  return channel_->tls()->wants_write() ? Next::kWritable : Next::kReadable;
}

}  // namespace skein::node
