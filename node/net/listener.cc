#include "node/net/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <glog/logging.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <string_view>
#include <utility>

#include "node/config/check.h"
#include "node/net/connections.h"
#include "node/util/address.h"

namespace skein::node {
namespace {

constexpr int kAcceptsPerEvent = 128;
constexpr uint64_t kOutOfDescriptorsPauseMs = 100;

constexpr std::string_view kMaxClientsReply = "-ERR max number of clients reached\r\n";
static_assert(kMaxClientsReply.substr(1).starts_with(kMaxClientsReached));

// The words that redis-server 7 sends.
constexpr std::string_view kProtectedMode =
    "-DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the "
    "default user. In this mode connections are only accepted from the loopback interface. If you want to connect from "
    "external computers to Redis you may adopt one of the following solutions: 1) Just disable protected mode sending "
    "the command 'CONFIG SET protected-mode no' from the loopback interface by connecting to Redis from the same host "
    "the server is running, however MAKE SURE Redis is not publicly accessible from internet if you do so. Use CONFIG "
    "REWRITE to make this change permanent. 2) Alternatively you can just disable the protected mode by editing the "
    "Redis configuration file, and setting the protected mode option to 'no', and then restarting the server. 3) If "
    "you started the server manually just for testing, restart it with the '--protected-mode no' option. 4) Setup a an "
    "authentication password for the default user. NOTE: You only need to do one of the above things in order for the "
    "server to start accepting connections from the outside.\r\n";

bool IsLoopback(const sockaddr_storage& a) {
  if (a.ss_family == AF_UNIX) return true;
  if (a.ss_family == AF_INET) {
    return (ntohl(reinterpret_cast<const sockaddr_in&>(a).sin_addr.s_addr) >> 24) == 127;
  }
  const in6_addr& in = reinterpret_cast<const sockaddr_in6&>(a).sin6_addr;
  if (IN6_IS_ADDR_V4MAPPED(&in)) return in.s6_addr[12] == 127;
  return IN6_IS_ADDR_LOOPBACK(&in);
}

// Whether another node has that address: one of this shard, or of any.
bool IsOfMember(const sockaddr_storage& peer, const bus::Topology& topology, bool any_shard) {
  std::string ip = AddressText(peer);
  ip.erase(ip.rfind(':'));
  if (ip.starts_with('[')) ip = ip.substr(1, ip.size() - 2);
  return std::ranges::any_of(topology.nodes, [&](const bus::TopologyNode& node) {
    return !node.myself && (any_shard || node.shard_id() == topology.me().shard_id()) && node.ip() == ip;
  });
}

// Empty for a wildcard address, or after an error.
std::string LocalAddress(int fd) {
  sockaddr_storage own{};
  socklen_t size = sizeof(own);
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&own), &size) != 0) return {};
  const std::string text = AddressText(own);
  const bool wildcard = own.ss_family != AF_UNIX && (text.starts_with("0.0.0.0:") || text.starts_with("[::]:"));
  return wildcard ? std::string() : text;
}

// Cheaper than an accept4 that fails, for which the kernel first allocates a socket.
bool BacklogIsEmpty(int fd) {
  pollfd watched{fd, POLLIN, 0};
  return poll(&watched, 1, 0) == 0;
}

// `seconds`: of tcp-keepalive. Connections inherit these options from a listening socket.
void SetTcpOptions(int fd, int seconds) {
  const int on = 1, keep = seconds > 0 ? 1 : 0, idle = seconds, interval = std::max(1, seconds / 3), count = 3;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &keep, sizeof(keep));
  if (seconds <= 0) return;
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof(interval));
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
}

// A last word to a client that is not let in; whether it arrives is not our concern.
void Refuse(int fd, std::string_view text) {
  [[maybe_unused]] const ssize_t n = text.empty() ? 0 : send(fd, text.data(), text.size(), MSG_NOSIGNAL);
  close(fd);
}

}  // namespace

Listener::Listener(EventLoop* loop, ClientPlacement* placement, DescriptorBudget* budget,
                   std::function<bus::TlsContextPtr()> tls_context, std::function<bus::TopologyPtr()> topology)
    : loop_(loop),
      placement_(placement),
      budget_(budget),
      tls_context_(std::move(tls_context)),
      topology_(std::move(topology)),
      again_(loop, [this] { Arm(); }) {}

void Listener::SetSockets(const ListenSockets& sockets) {
  for (std::unique_ptr<Watch>& watch : std::exchange(watches_, {})) {
    uv_close(reinterpret_cast<uv_handle_t*>(&watch.release()->poll),
             [](uv_handle_t* h) { delete static_cast<Watch*>(h->data); });
  }
  for (const std::shared_ptr<const ListenSocket>& socket : sockets) {
    Watch& watch = *watches_.emplace_back(std::make_unique<Watch>());
    watch.socket = socket;
    watch.address = LocalAddress(socket->fd());
    watch.listener = this;
    uv_poll_init(loop_->uv(), &watch.poll, socket->fd());
    watch.poll.data = &watch;
  }
  again_.Stop();
  Arm();
}

void Listener::Arm() {
  for (auto& w : watches_) {
    uv_poll_start(&w->poll, UV_READABLE, [](uv_poll_t* handle, int, int) {
      Watch& watch = *static_cast<Watch*>(handle->data);
      watch.listener->OnReadable(watch);
    });
  }
}

void Listener::OnReadable(Watch& watch) {
  const auto keepalive = static_cast<int>(loop_->config().tcp_keepalive);
  // Connections that were waiting before the change have the old options.
  const bool inherited = watch.keepalive == keepalive;
  if (!inherited) {
    watch.keepalive = -1;
    SetTcpOptions(watch.socket->fd(), keepalive);
  }
  for (int i = 0; i < kAcceptsPerEvent; ++i) {
    sockaddr_storage peer{};
    socklen_t peer_size = sizeof(peer);
    const int fd =
        accept4(watch.socket->fd(), reinterpret_cast<sockaddr*>(&peer), &peer_size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
      if (!inherited) SetTcpOptions(fd, keepalive);
      Admit(fd, peer, watch);
      if (inherited && BacklogIsEmpty(watch.socket->fd())) return;
      continue;
    }
    if (errno == EAGAIN) watch.keepalive = keepalive;
    if (errno == EINTR || errno == ECONNABORTED) continue;
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
      PLOG_EVERY_N(WARNING, 100) << "accepting a client connection";
      for (auto& w : watches_) uv_poll_stop(&w->poll);
      again_.Start(kOutOfDescriptorsPauseMs);
    }
    return;
  }
}

void Listener::Admit(int fd, const sockaddr_storage& peer, const Watch& watch) {
  const ListenSocket& socket = *watch.socket;
  LoopStats& stats = loop_->stats();
  const Config& config = loop_->config();
  const bool tls = socket.sentinel() ? SentinelUsesTls(config) : socket.proxy() ? ProxyUsesTls(config) : socket.tls();
  Admission admission = budget_->Admit(&fd, tls, [&] {
    const bus::TopologyPtr topology = socket.sentinel() || socket.proxy() ? nullptr : topology_();
    return topology != nullptr &&
           IsOfMember(peer, *topology, /*any_shard=*/config.proxy_port != 0 || config.cluster_shared_state);
  });
  if (!admission) {
    ++stats.rejected;
    // There is no room for a handshake, without which a TLS client cannot read the error.
    Refuse(fd, tls ? std::string_view() : kMaxClientsReply);
    return;
  }
  std::string own = watch.address.empty() ? LocalAddress(fd) : watch.address;
  if (own.empty()) {
    close(fd);  // gone before it was let in
    return;
  }
  std::string_view denial;
  if (admission.refusing()) {
    ++stats.rejected;
    denial = kMaxClientsReply;
  } else if (config.protected_mode && loop_->loops().acl().open() && !IsLoopback(peer)) {
    ++stats.rejected;
    if (!tls) return Refuse(fd, kProtectedMode);
    denial = kProtectedMode;
  }
  bus::TlsContextPtr certificates = tls ? tls_context_() : nullptr;
  if (tls && certificates == nullptr) return Refuse(fd, {});  // CONFIG SET has just closed the TLS port
  const bool unix_socket = peer.ss_family == AF_UNIX;
  if (!admission.refusing()) ++stats.connections;

  auto session = std::make_unique<ClientSession>(fd, std::move(admission));
  session->st.addr = unix_socket ? own : AddressText(peer);
  session->st.laddr = std::move(own);
  session->st.sentinel = socket.sentinel();
  session->st.proxied = socket.proxy();
  session->st.tls = tls;
  session->st.ipv6 = peer.ss_family == AF_INET6;
  session->st.unix_socket = unix_socket;
  if (tls) {
    session->tls = std::make_unique<SecureChannel>();
    session->tls->stream = bus::TlsStream::Create(std::move(certificates), fd, bus::TlsStream::Role::kAcceptClient);
    session->tls->denial = denial;
  }
  placement_->connections()[placement_->Place(config.clients_per_loop)].Hand(std::move(session));
}

}  // namespace skein::node
