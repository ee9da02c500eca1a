#include "node/http/tls_relays.h"

#include <glog/logging.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <optional>
#include <string>
#include <utility>

#include "bus/util/file_reserve.h"

namespace skein::node {
namespace {

constexpr size_t kRelayBufferBytes = 16 << 10;  // one TLS record
// Limits for relays that the server has closed, but whose clients have not read the whole response.
constexpr size_t kMaxDraining = 32;
constexpr int64_t kDrainMs = 30'000;

}  // namespace

class TlsRelays::Relay {
 public:
  Relay(bus::Fd client, bus::Fd server, bus::TlsContextPtr context)
      : client_(std::move(client)),
        server_(std::move(server)),
        tls_(bus::TlsStream::Create(std::move(context), client_.get(), bus::TlsStream::Role::kAcceptAnonymous)) {}

  // poll reports a hangup whatever the events are, so a descriptor of which nothing is expected is left out.
  pollfd WatchClient() const {
    const int events = (WantsRequest() ? read_event_ : 0) | (response_.empty() ? 0 : write_event_);
    return {events == 0 ? -1 : client_.get(), static_cast<int16_t>(events), 0};
  }
  pollfd WatchServer() const {
    const bool has_request = !request_.empty() || (established_ && WantsRequest() && tls_->pending() != 0);
    const int events = (has_request ? POLLOUT : 0) | (response_.empty() ? POLLIN : 0);
    return {events == 0 && draining() ? -1 : server_.get(), static_cast<int16_t>(events), 0};
  }

  // Moves at most one buffer in each direction. Returns false when the relay has ended.
  bool Pump(const pollfd& client, const pollfd& server, int64_t now_ms) {
    if ((server.revents & POLLHUP) != 0 && !draining()) drain_until_ms_ = now_ms + kDrainMs;
    if (draining() && now_ms >= *drain_until_ms_) return false;
    if (client.revents == 0 && server.revents == 0) return true;
    // The server has had no request yet, so any event on its side is a timeout or an eviction.
    if (!established_) return server.revents == 0 && Handshake();
    return PumpRequest() && PumpResponse();
  }

  // Whether the server has closed its end, and the client is not reading the rest of the response.
  bool stalled() const { return draining() && !response_.empty(); }

 private:
  bool draining() const { return drain_until_ms_.has_value(); }
  bool WantsRequest() const { return !request_ended_ && request_.empty(); }
  int AwaitedEvent() const { return tls_->wants_write() ? POLLOUT : POLLIN; }

  bool Handshake() {
    const int result = tls_->Handshake();
    established_ = result == 0;
    read_event_ = established_ ? POLLIN : AwaitedEvent();
    if (result == -EPROTO) {
      LOG_EVERY_N(WARNING, 100) << "TLS handshake on https-port failed: " << tls_->error();
    }
    return established_ || result == -EAGAIN;
  }

  bool PumpRequest() {
    if (WantsRequest()) {
      char bytes[kRelayBufferBytes];
      const ssize_t n = tls_->Read(bytes, sizeof(bytes));
      read_event_ = n == -EAGAIN ? AwaitedEvent() : POLLIN;
      if (n < 0) return n == -EAGAIN;
      if (n == 0) EndRequest();
      request_.assign(bytes, static_cast<size_t>(n));
    }
    if (request_.empty()) return true;
    if (const ssize_t n = send(server_.get(), request_.data(), request_.size(), MSG_NOSIGNAL); n >= 0) {
      request_.erase(0, static_cast<size_t>(n));
    } else if (errno != EAGAIN) {
      EndRequest();  // the response may say why the server has stopped reading
    }
    return true;
  }

  void EndRequest() {
    request_ended_ = true;
    request_.clear();
    shutdown(server_.get(), SHUT_WR);
  }

  bool PumpResponse() {
    if (response_.empty()) {
      char bytes[kRelayBufferBytes];
      const ssize_t n = recv(server_.get(), bytes, sizeof(bytes), 0);
      if (n < 0 && errno == EAGAIN) return true;
      if (n <= 0) {
        tls_->Shutdown();
        return false;
      }
      response_.assign(bytes, static_cast<size_t>(n));
    }
    const ssize_t n = tls_->Write(response_.data(), response_.size());
    if (n > 0) response_.erase(0, static_cast<size_t>(n));
    write_event_ = AwaitedEvent();
    return n >= 0 || n == -EAGAIN;
  }

  const bus::Fd client_, server_;
  const std::unique_ptr<bus::TlsStream> tls_;
  std::string request_, response_;                   // plain text that has yet to be passed on
  int read_event_ = POLLIN, write_event_ = POLLOUT;  // TLS may have to write in order to read, and the reverse
  bool established_ = false, request_ended_ = false;
  std::optional<int64_t> drain_until_ms_;
};

TlsRelays::TlsRelays() = default;
TlsRelays::~TlsRelays() = default;

int TlsRelays::Add(bus::Fd client, bus::TlsContextPtr context) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) return -1;
  if (!bus::LeaveRoomForFiles(&ends[0]) || !bus::LeaveRoomForFiles(&ends[1])) {
    for (const int end : ends) close(end);
    return -1;
  }
  const int on = 1;
  setsockopt(client.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  relays_.push_back(std::make_unique<Relay>(std::move(client), bus::Fd(ends[0]), std::move(context)));
  return ends[1];
}

bool TlsRelays::IsRelayed(int fd) {
  int domain = AF_UNSPEC;
  socklen_t size = sizeof(domain);
  return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX;
}

void TlsRelays::Watch(std::vector<pollfd>* watched) const {
  for (const auto& relay : relays_) {
    watched->push_back(relay->WatchClient());
    watched->push_back(relay->WatchServer());
  }
}

void TlsRelays::Pump(std::span<const pollfd> polled, int64_t now_ms) {
  CHECK_EQ(polled.size(), 2 * relays_.size());
  size_t stalled = 0;
  for (size_t i = relays_.size(); i-- > 0;) {
    Relay& relay = *relays_[i];
    const bool open = relay.Pump(polled[2 * i], polled[2 * i + 1], now_ms);
    if (open && relay.stalled()) ++stalled;
    if (!open || (relay.stalled() && stalled > kMaxDraining)) relays_[i].reset();
  }
  std::erase(relays_, nullptr);
}

}  // namespace skein::node
