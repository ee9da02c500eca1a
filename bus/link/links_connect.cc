#include <uv.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "bus/link/links.h"
#include "bus/link/links_internal.h"
#include "bus/link/tls_transport.h"
#include "glog/logging.h"

namespace skein::bus {

namespace {

constexpr int kAcceptsPerEvent = 64;

}  // namespace

// ---- Accepting

void Links::AddListener(Fd fd) {
  auto listener = std::make_unique<Listener>();
  listener->fd = std::move(fd);
  listener->poll = new uv_poll_t{};
  CHECK_EQ(uv_poll_init(loop_, listener->poll, listener->fd.get()), 0);
  listener->poll->data = this;
  if (listening_) uv_poll_start(listener->poll, UV_READABLE, &Links::OnAcceptable);
  listeners_.push_back(std::move(listener));
}

void Links::OnAcceptable(uv_poll_t* poll, int /*status*/, int /*events*/) {
  auto* links = static_cast<Links*>(poll->data);
  for (auto& listener : links->listeners_) {
    if (listener->poll == poll) return links->AcceptSome(listener.get());
  }
}

void Links::AcceptSome(Listener* listener) {
  for (int i = 0; i < kAcceptsPerEvent; ++i) {
    SocketAddress remote;
    int error = 0;
    Fd fd = Accept(listener->fd.get(), &remote, &error);
    if (error == -EMFILE || error == -ENFILE || error == -ENOBUFS || error == -ENOMEM) {
      // The connection stays in the queue and would wake the loop without end: listen again with the next tick.
      LOG_IF(WARNING, MayLog()) << "cluster bus: cannot accept: " << strerror(-error);
      accept_paused_ = true;
      return UpdateListeners();
    }
    if (error == -EAGAIN || error == -EWOULDBLOCK) return;
    if (error != 0) continue;  // the client went away before it was accepted
    // With TLS, accepting is the handshake, and counted as that.
    if (options_.tls == nullptr) ++counters_.accepts_inline;
    Admit(std::move(fd), std::move(remote));
  }
}

void Links::Admit(Fd fd, SocketAddress remote) {
  if (stopping_) return;
  if (options_.loopback_only && !IsLoopback(remote.ip)) return Refuse(CloseReason::kNotLoopback, remote);
  if (inbound_.value() >= options_.max_inbound) return Refuse(CloseReason::kInboundCeiling, remote);
  if (unproven_.value() >= options_.max_unproven) return Refuse(CloseReason::kUnprovenCeiling, remote);
  if (unproven_by_address_.value(remote.ip) >= options_.max_unproven_per_address) {
    return Refuse(CloseReason::kAddressLimit, remote);
  }
  if (!fd.LeaveFileReserve()) return Refuse(CloseReason::kNoDescriptor, remote);
  Link* const link = (links_[next_inbound_] = std::make_unique<Link>()).get();
  link->id = link->name = next_inbound_;
  next_inbound_ += 2;
  link->state = options_.tls != nullptr ? Link::State::kWaiting : Link::State::kHello;
  link->direction_count = inbound_.Take();
  link->unproven_count = unproven_.Take();
  link->address_count = unproven_by_address_.Take(remote.ip);
  link->remote = std::move(remote);
  Attach(link, std::move(fd));
}

void Links::Refuse(CloseReason reason, const SocketAddress& remote) {
  ++counters_.closed[static_cast<size_t>(reason)];
  const int64_t now = MonotonicMs();
  if (!alarms_.Due(remote.ip, reason, AlarmOf(reason), now) || !MayLog()) return;
  alarms_.Said(remote.ip, reason, now);
  std::string text = absl::StrCat(
      "refused a connection from ", remote.ip, ": ", CloseReasonName(reason),
      reason == CloseReason::kNotLoopback ? " (protected-mode is on and the bus has neither TLS nor a secret)" : "");
  LOG(WARNING) << "cluster bus: " << text;
  handler_->OnRemarkableClose(std::move(text));
}

void Links::Attach(Link* link, Fd fd) {
  link->fd = std::move(fd);
  if (link->outbound) link->state = Link::State::kConnecting;
  link->create_unix_ms = UnixMs();
  SetLinkOptions(link->fd.get(), options_.dead_after_ms);
  link->tls = options_.tls;
  std::unique_ptr<Transport> transport;
  if (link->tls != nullptr) {
    transport = std::make_unique<TlsTransport>(link->tls, link->fd.get(), link->outbound);
  } else {
    transport = std::make_unique<SocketTransport>(link->fd.get());
  }
  link->io = std::make_unique<LinkIo>(std::move(transport));
  SetDeadline(link, link->outbound ? options_.connect_timeout_ms : options_.hello_timeout_ms);
  link->watch = new LinkWatch;
  link->watch->links = this;
  link->watch->link = link;
  link->watch->poll.data = link->watch;
  CHECK_EQ(uv_poll_init(loop_, &link->watch->poll, link->fd.get()), 0);
  Watch(link);
}

// ---- Dialling

void Links::Dial(LinkId id, const std::string& ip, uint16_t port, DialPriority priority) {
  LinkId& last = last_dialled_[static_cast<size_t>(ClassOf(id))];
  CHECK(id % 2 == 1 && id > last) << "ids of links are odd and grow";
  last = id;
  CloseReason refused = CloseReason::kNone;
  if (stopping_) {
    refused = CloseReason::kStopping;
  } else if (!IsNumericAddress(ip) || port == 0) {
    refused = CloseReason::kBadAddress;
  } else if (options_.loopback_only && !IsLoopback(ip)) {
    refused = CloseReason::kNotLoopback;
    const std::string place = absl::StrCat(ip, ":", port);
    const int64_t now = MonotonicMs();
    if (alarms_.Due(place, refused, AlarmOf(refused), now) && MayLog()) {
      alarms_.Said(place, refused, now);
      LOG(WARNING) << "cluster bus: not connecting to " << place
                   << ": protected-mode is on and the bus has neither TLS nor a secret, so it stays on loopback; set "
                      "protected-mode no only on a network you trust";
    }
  } else if (outbound_.value() >= options_.max_outbound) {
    refused = CloseReason::kOutboundCeiling;
  }
  if (refused != CloseReason::kNone) {
    ++counters_.closed[static_cast<size_t>(refused)];
    if (ClassOf(id) == LinkClass::kPublish) return handler_->OnPublishLinkDown(id);
    return handler_->OnLinkDown(id, CloseReasonName(refused));
  }
  Link* const link = AddOutbound(id, {ip, port});
  if (options_.tls == nullptr) return BeginConnect(link);
  turns_.AddOutbound(id, link->link_class == LinkClass::kPublish ? DialPriority::kMember : priority, MonotonicMs());
}

void Links::DialOver(LinkId id, Fd fd, SocketAddress remote) {
  Attach(AddOutbound(id, std::move(remote)), std::move(fd));
}

Link* Links::AddOutbound(LinkId id, SocketAddress remote) {
  Link* const link = (links_[id] = std::make_unique<Link>()).get();
  link->id = link->name = id;
  link->outbound = true;
  link->link_class = ClassOf(id);
  link->state = Link::State::kWaiting;
  link->direction_count = outbound_.Take();
  link->remote = std::move(remote);
  link->io = std::make_unique<LinkIo>(std::make_unique<SocketTransport>(-1));  // until it has a descriptor
  return link;
}

void Links::BeginConnect(Link* link) {
  const SocketAddress& to = link->remote;
  // TLS may have been turned off while the link waited.
  if (options_.loopback_only && !IsLoopback(to.ip)) return End(link, CloseReason::kNotLoopback);
  int error = 0;
  Fd fd = Connect(to.ip, to.port, &error, SourceFor(options_.bind, to.ip));
  if (!fd) return End(link, CloseReason::kConnectFailed, -error);
  Attach(link, std::move(fd));
}

void Links::FinishConnect(Link* link) {
  int result = ConnectResult(link->fd.get());
  if (result == -EINPROGRESS) return;
  if (result != 0) return End(link, CloseReason::kConnectFailed, -result);
  if (link->tls != nullptr) return BeginTls(link);
  link->state = Link::State::kHello;
  Watch(link);
  QueueHello(link);
}

}  // namespace skein::bus
