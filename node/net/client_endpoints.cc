#include "node/net/client_endpoints.h"

#include <glog/logging.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <memory>
#include <utility>
#include <vector>

namespace skein::node {
namespace {

// Replaces *sockets with those of port or tls-port, which may be none.
absl::Status BindTcp(const Config& config, bool tls, bool any_port, ListenSockets* sockets) {
  sockets->clear();
  const uint16_t port = tls ? config.tls_port : config.port;
  if (port == 0 || config.bind.empty()) return absl::OkStatus();
  absl::StatusOr<std::vector<ListenSocket>> made =
      BindAll(config.bind, any_port ? 0 : port, static_cast<int>(config.tcp_backlog), tls);
  if (!made.ok()) return made.status();
  for (ListenSocket& socket : *made) sockets->push_back(std::make_shared<const ListenSocket>(std::move(socket)));
  return absl::OkStatus();
}

// On Linux, the socket stops listening at once but keeps its address. Another socket can then bind an overlapping
// address, and listen() resumes this one.
void StopListening(const ListenSockets& sockets) {
  for (const auto& socket : sockets) shutdown(socket->fd(), SHUT_RD);
}

}  // namespace

absl::Status ClientEndpoints::Open(const Config& config, bool any_port) {
  const storage::MutexLock lock(&mutex_);
  ListenSockets plain, secure;
  if (absl::Status status = BindTcp(config, /*tls=*/false, any_port, &plain); !status.ok()) return status;
  if (absl::Status status = BindTcp(config, /*tls=*/true, any_port, &secure); !status.ok()) return status;
  SetTcp(std::move(plain), std::move(secure));

  for (const auto& [port, mark] : {std::pair(config.sentinel_port, &ListenSocket::MarkSentinel),
                                   std::pair(config.proxy_port, &ListenSocket::MarkProxy)}) {
    if (port == 0) continue;
    absl::StatusOr<std::vector<ListenSocket>> made =
        BindAll(config.bind, any_port ? 0 : port, static_cast<int>(config.tcp_backlog), /*tls=*/false);
    if (!made.ok()) return made.status();
    for (ListenSocket& socket : *made) {
      (socket.*mark)();
      fixed_.push_back(std::make_shared<const ListenSocket>(std::move(socket)));
    }
  }

  const absl::StatusOr<UnixSocketOptions> options = UnixSocketOptionsOf(config);
  if (!options.ok() || options->path.empty()) return options.status();
  absl::StatusOr<ListenSocket> local = BindUnix(*options, static_cast<int>(config.tcp_backlog));
  if (!local.ok()) return local.status();
  local_ = {std::make_shared<const ListenSocket>(*std::move(local))};
  socket_file_ = options->path;
  if (struct stat info; lstat(socket_file_.c_str(), &info) == 0) socket_inode_ = info.st_ino;
  return absl::OkStatus();
}

absl::Status ClientEndpoints::PrepareMove(const Config& before, const Config& config) {
  const storage::MutexLock lock(&mutex_);
  if (closed_) return absl::FailedPreconditionError("the node is stopping");
  CHECK(!move_.has_value());
  Move& move = move_.emplace(Move{plain_, secure_, {}, {}, static_cast<int>(before.tcp_backlog)});
  const bool move_plain = config.bind != before.bind || config.port != before.port;
  const bool move_secure = config.bind != before.bind || config.tls_port != before.tls_port;
  // A socket keeps listening until its successor does, unless that needs its port.
  const auto retire = [&](const ListenSockets& sockets, uint16_t port) {
    ListenSockets& to = port == config.port || port == config.tls_port ? move.paused : move.retired;
    to.insert(to.end(), sockets.begin(), sockets.end());
  };
  if (move_plain) retire(plain_, before.port);
  if (move_secure) retire(secure_, before.tls_port);
  StopListening(move.paused);

  absl::Status status;
  if (move_plain) status = BindTcp(config, /*tls=*/false, /*any_port=*/false, &move.plain);
  if (move_secure && status.ok()) status = BindTcp(config, /*tls=*/true, /*any_port=*/false, &move.secure);
  if (!status.ok()) UndoMove();
  return status;
}

void ClientEndpoints::FinishMove() {
  const storage::MutexLock lock(&mutex_);
  if (!move_.has_value()) return;  // Close has ended it
  StopListening(move_->retired);
  SetTcp(std::move(move_->plain), std::move(move_->secure));
  move_.reset();
}

void ClientEndpoints::CancelMove() {
  const storage::MutexLock lock(&mutex_);
  if (move_.has_value()) UndoMove();
}

void ClientEndpoints::UndoMove() {
  const ListenSockets paused = move_->paused;
  const int backlog = move_->backlog;
  move_.reset();  // closes the new sockets, which may have the addresses of the paused ones
  for (const auto& socket : paused) {
    if (listen(socket->fd(), backlog) == 0) continue;
    PLOG(ERROR) << "cannot listen on port " << socket->port() << " again after a failed CONFIG SET";
    std::erase(plain_, socket);
    std::erase(secure_, socket);
  }
}

void ClientEndpoints::SetTcp(ListenSockets plain, ListenSockets secure) {
  plain_ = std::move(plain);
  secure_ = std::move(secure);
  port_.store(plain_.empty() ? 0 : plain_.front()->port(), std::memory_order_relaxed);
  tls_port_.store(secure_.empty() ? 0 : secure_.front()->port(), std::memory_order_relaxed);
}

void ClientEndpoints::Close() {
  const storage::MutexLock lock(&mutex_);
  if (std::exchange(closed_, true)) return;
  // Another process may have put its own socket there.
  if (struct stat info; !local_.empty() && lstat(socket_file_.c_str(), &info) == 0 && info.st_ino == socket_inode_) {
    if (unlink(socket_file_.c_str()) != 0) PLOG(WARNING) << "cannot remove " << socket_file_;
  }
  move_.reset();
  plain_.clear();
  secure_.clear();
  fixed_.clear();
  local_.clear();
}

ListenSockets ClientEndpoints::sockets() const {
  const storage::MutexLock lock(&mutex_);
  ListenSockets all = plain_;
  all.insert(all.end(), secure_.begin(), secure_.end());
  all.insert(all.end(), fixed_.begin(), fixed_.end());
  all.insert(all.end(), local_.begin(), local_.end());
  if (!move_.has_value()) return all;
  for (const auto& paused : move_->paused) std::erase(all, paused);
  return all;
}

}  // namespace skein::node
