#include "node/http/query_connection.h"

#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::node {

QueryConnection::QueryConnection(DataQuery query, const std::function<void(int)>& serve) : query_(std::move(query)) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) {
    End(absl::UnavailableError(absl::StrCat("it cannot open a connection: ", std::strerror(errno))));
    return;
  }
  channel_ = std::make_unique<FlowChannel>(ends[0], nullptr);
  serve(ends[1]);
  Exchange();
}

QueryConnection::QueryConnection(DataQuery query, const bus::TopologyNode& member, bus::TlsContextPtr tls)
    : query_(std::move(query)) {
  const bool secure = member.tls_port != 0;
  // Without a working bus link, the address may belong to a stranger by now, who must not get the password.
  if (member.handshake || !member.reachable()) {
    End(absl::UnavailableError("it is unreachable"));
  } else if (secure && tls == nullptr) {
    End(absl::UnavailableError("it uses TLS, and the node that serves this page has no certificates"));
  } else {
    dialer_ = std::make_unique<Dialer>(member.ip(), member.ip(), std::to_string(member.client_port(secure)),
                                       secure ? std::move(tls) : nullptr);
    Dial();
  }
}

void QueryConnection::Watch(std::vector<pollfd>* watched) const {
  if (!finished()) watched->push_back(awaited_);
}

void QueryConnection::Advance() {
  if (dialer_ != nullptr && poll(&awaited_, 1, 0) > 0) Dial();
  if (channel_ != nullptr) Exchange();
}

void QueryConnection::Dial() {
  const absl::StatusOr<Dialer::Next> next = dialer_->Advance();
  if (!next.ok()) return End(absl::UnavailableError(next.status().message()));
  awaited_ = {dialer_->fd(), static_cast<short>(*next == Dialer::Next::kReadable ? POLLIN : POLLOUT), 0};
  if (*next == Dialer::Next::kDone) channel_ = std::exchange(dialer_, nullptr)->TakeChannel();
}

void QueryConnection::Exchange() {
  // A large reply takes turns with the thread's other requests.
  constexpr int kReadsPerTurn = 64;
  char bytes[16 << 10];
  for (int i = 0; i < kReadsPerTurn || channel_->has_pending(); ++i) {
    channel_->WriteBuffered(query_.output());
    const ssize_t size = channel_->Read(bytes, sizeof(bytes));
    if (size == -EAGAIN) break;
    if (size <= 0) return End(absl::UnavailableError(FlowChannel::ErrorText(size)));
    const absl::Status status = query_.OnInput({bytes, static_cast<size_t>(size)});
    if (!status.ok() || !query_.response().empty()) return End(status);
  }
  awaited_ = {channel_->fd(), static_cast<short>(query_.output()->empty() ? POLLIN : POLLIN | POLLOUT), 0};
}

void QueryConnection::End(absl::Status status) {
  status_ = std::move(status);
  dialer_.reset();
  channel_.reset();
}

absl::StatusOr<std::string> QueryConnection::Result() const {
  if (!status_.ok()) return status_;
  return query_.response();
}

}  // namespace skein::node
