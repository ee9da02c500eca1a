#include "node/change_feed/tunnel_client.h"

#include <poll.h>
#include <sys/uio.h>

#include <cerrno>

#include "fmt/format.h"
#include "node/api/loop.h"
#include "node/api/refusals.h"
#include "node/api/session.h"
#include "node/config/tls_only.h"
#include "node/replication/wire/dialer.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

constexpr int kTunnelPollMs = 100;
constexpr int64_t kTunnelDialMs = 2000;

// One direction of a tunnel. It reads only when it has passed on everything, so a slow reader slows the sender.
class TunnelHalf {
 public:
  TunnelHalf(FlowChannel* from, FlowChannel* to) : from_(from), to_(to) {}

  // Returns the result of its read or write.
  ssize_t Advance() {
    if (begin_ == end_) {
      const ssize_t size = from_->Read(buffer_.data(), buffer_.size());
      begin_ = 0;
      end_ = size > 0 ? static_cast<size_t>(size) : 0;
      return size;
    }
    const iovec piece{buffer_.data() + begin_, end_ - begin_};
    const ssize_t size = to_->Write(&piece, 1);
    if (size > 0) begin_ += static_cast<size_t>(size);
    return size;
  }
  pollfd Awaited() const { return begin_ == end_ ? pollfd{from_->fd(), POLLIN, 0} : pollfd{to_->fd(), POLLOUT, 0}; }

 private:
  FlowChannel* const from_;
  FlowChannel* const to_;
  std::string buffer_ = std::string(size_t{64} << 10, '\0');
  size_t begin_ = 0, end_ = 0;
};

bool IsNamedByAddress(const bus::TopologyNode& node, std::string_view name) {
  for (const bool tls : {false, true}) {
    for (const std::string* const host : {&node.ip(), &node.announced_ip(false), &node.announced_ip(true)}) {
      if (name == fmt::format("{}:{}", *host, node.announced_port(tls))) return true;
    }
  }
  return false;
}

}  // namespace

absl::StatusOr<TunnelTarget> TunnelTarget::Of(const Call& call) {
  if (!call.config->proxy_tunnels || !call.session->state().proxied || call.loop->topology() == nullptr) {
    return absl::FailedPreconditionError("ERR Tunnels are available only on proxy-port, and with proxy-tunnels yes");
  }
  for (const bus::TopologyNode& node : call.loop->topology()->nodes) {
    if (node.handshake || !(call.argv[2].empty() ? node.myself : IsNamedByAddress(node, call.argv[2]))) continue;
    if (node.port == 0 && !call.caller.tls)
      return absl::FailedPreconditionError("ERR That node requires TLS, so a tunnel to it needs proxy-tls yes");
    if (node.tls_port == 0 && DialsOnlyTls(*call.config))
      return absl::FailedPreconditionError(fmt::format("ERR No tunnel: {}", kMemberLacksTls));
    // A node that is alone does not know its address.
    return TunnelTarget{node.myself && node.ip().empty() ? "127.0.0.1" : node.ip(), node.client_port(call.caller.tls),
                        call.caller.tls && node.tls_port != 0};
  }
  return absl::UnavailableError("TRYAGAIN No member of this cluster has that address");
}

void TunnelClient::ServeAndLogEnd() {
  const absl::StatusOr<std::unique_ptr<FlowChannel>> member = Dial();
  const std::string reply = member.ok() ? std::string(target_.tls ? "+TLS\r\n" : "+PLAIN\r\n")
                                        : fmt::format("-TRYAGAIN Cannot reach {}:{}: {}\r\n", target_.host,
                                                      target_.port, TextOf(member.status()));
  if (connection_.channel->WriteAll(reply, kTunnelDialMs, ended_).ok() && member.ok()) RelayTo(**member);
}

absl::StatusOr<std::unique_ptr<FlowChannel>> TunnelClient::Dial() {
  Dialer dialer(target_.host, target_.host, std::to_string(target_.port), /*tls=*/nullptr);
  const int64_t deadline_ms = ReadMonoMs() + kTunnelDialMs;
  while (true) {
    const absl::StatusOr<Dialer::Next> next = dialer.Advance();
    if (!next.ok()) return next.status();
    if (*next == Dialer::Next::kDone) return dialer.TakeChannel();
    for (pollfd connected{dialer.fd(), POLLOUT, 0}; poll(&connected, 1, kTunnelPollMs) <= 0;) {
      if (ended_ || ReadMonoMs() >= deadline_ms) return absl::UnavailableError("timed out");
    }
  }
}

void TunnelClient::RelayTo(FlowChannel& member) {
  TunnelHalf halves[] = {{connection_.channel.get(), &member}, {&member, connection_.channel.get()}};
  while (!ended_) {
    bool moved = false;
    for (TunnelHalf& half : halves) {
      const ssize_t result = half.Advance();
      if (result <= 0 && result != -EAGAIN) return;
      moved = moved || result > 0;
    }
    if (moved) {
      sent_ms_ = ReadMonoMs();
      continue;
    }
    pollfd awaited[] = {halves[0].Awaited(), halves[1].Awaited()};
    poll(awaited, 2, kTunnelPollMs);
  }
}

}  // namespace skein::node
