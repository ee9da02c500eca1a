// What probes and collectors of metrics are told, over HTTP.
#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/timeline/query.h"
#include "bus/timeline/service.h"
#include "node/balance/drain.h"
#include "node/balance/readiness.h"
#include "node/catalog/catalog_service.h"
#include "node/config/check.h"
#include "node/http/http_server.h"
#include "node/net/listen_socket.h"
#include "node/replication/replication_service.h"
#include "node/server/console_access.h"
#include "node/server/node_impl.h"
#include "storage/save/saver.h"

namespace skein::node {
namespace {

// No command takes so long that is worth waiting for, and what a loop waits for itself ends sooner.
constexpr int64_t kStoodStillMs = 30'000;

}  // namespace

absl::Status NodeImpl::Alive() const {
  const int64_t now = ReadMonoMs();
  for (const auto& loop : loops_) {
    const int64_t still = now - loop->events().alive_ms();
    if (loop->events().alive_ms() != 0 && still > kStoodStillMs) {
      return absl::UnavailableError(absl::StrCat("loop ", loop->index(), " has been stalled for ", still / 1000, " s"));
    }
  }
  return absl::OkStatus();
}

absl::Status NodeImpl::Ready() const {
  if (stopping_.load(std::memory_order_relaxed)) return absl::UnavailableError("the node is stopping");
  if (const LoadingFigures now = loading(); now.loading) {
    return absl::UnavailableError(
        absl::StrCat("data is being loaded: ", now.loaded_bytes, " of ", now.total_bytes, " bytes"));
  }
  if (replication_->catching_up()) {
    return absl::UnavailableError("the node is recovering recent writes from its replicas");
  }
  if (const bus::TopologyPtr cluster = topology(); cluster != nullptr && !cluster->quorum.stopped.empty()) {
    return absl::UnavailableError(cluster->quorum.stopped);
  }
  if (replication_->following() && replication_->data_age_ms() < 0) {
    return absl::UnavailableError("the node does not have the data of its primary yet");
  }
  if (!config()->cluster_enabled) return absl::OkStatus();
  const bus::TopologyPtr cluster = topology();
  const uint32_t assigned = cluster == nullptr ? 0 : cluster->slots_assigned;
  if (assigned < bus::kSlots) {
    return absl::UnavailableError(
        absl::StrCat("the node knows of no owner for ", bus::kSlots - assigned, " of ", bus::kSlots, " slots"));
  }
  if (cluster->bootstrap_conflict.has_value()) return absl::UnavailableError(cluster->why_not_ok);
  if (config()->cluster_shared_state && catalog_->report().joining) {
    return absl::UnavailableError("the node has not received the shared users and settings yet");
  }
  const uint32_t replicas = config()->cluster_primaries == 0 ? 0 : config()->cluster_replicas;
  if (cluster->me().leaving && DrainWaitsFor(*cluster, std::max(replicas, MinReplicas(*config()))).empty()) {
    return absl::UnavailableError("the node is drained, and can be removed");
  }
  ReplicationState state{replication_->following() && !replication_->copy().loading(), replication_->copy().linked(),
                         replication_->copy().was_linked(), std::nullopt};
  if (config()->cluster_primaries != 0 && !has_keys_) state.fills_up_to = config()->cluster_replicas;
  const std::string_view why = WhyNotSynchronized(*cluster, state);
  return why.empty() ? absl::OkStatus() : absl::UnavailableError(std::string(why));
}

DiskStatus NodeImpl::disk_status() const {
  DiskStatus status;
  if (starting()) return status;
  for (const ShardHost* host : shared_.shards.hosts()) {
    const storage::Log* const log = host->current_log();
    if (log == nullptr) continue;
    status.log_wait_ms = std::max(status.log_wait_ms, log->DiskBusyMs());
    if (const absl::Status room = log->MayWrite(); absl::IsFailedPrecondition(room)) {
      status.log_error = std::string(room.message());
    }
  }
  if (const storage::Saver* const saver = data_->saver(); saver != nullptr && saver->refuses_writes()) {
    status.save_error = saver->refusal();
  }
  return status;
}

void NodeImpl::ServeOwn(int fd) {
  auto session = std::make_unique<ClientSession>(fd, Admission());
  session->st.addr = session->st.laddr = "http:0";
  shared_.placement.Count(0, 1);
  loop(0).connections().Hand(std::move(session), /*internal=*/true);
}

absl::Status NodeImpl::StartHttp(const Config& config) {
  std::vector<HttpSocket> sockets;
  for (const bool tls : {false, true}) {
    const uint16_t port = tls ? config.https_port : config.http_port;
    if (port == 0) continue;
    absl::StatusOr<std::vector<ListenSocket>> bound =
        BindAll(config.bind, options_.any_port ? 0 : port, static_cast<int>(config.tcp_backlog), tls);
    if (!bound.ok()) {
      return absl::FailedPreconditionError(
          absl::StrCat(tls ? "https-port: " : "http-port: ", bound.status().message()));
    }
    if (!tls) http_port_ = bound->front().port();
    for (ListenSocket& socket : *bound) sockets.push_back({bus::Fd(socket.Release()), tls});
  }
  if (sockets.empty()) return absl::OkStatus();
  absl::StatusOr<std::unique_ptr<HttpServer>> started = HttpServer::Start(
      std::move(sockets),
      {.alive = [this] { return Alive(); },
       .ready = [this] { return Ready(); },
       .primary =
           [this] {
             return stopping() ? absl::UnavailableError("the node is stopping") : loop(0).role().CheckWritable();
           },
       .tls = [this] { return tls_context(); },
       .plain_logins = [this] { return this->config()->http_plain_logins; },
       .https_port = config.https_port,
       .has_cluster_info = [this] { return bus() != nullptr && !starting() && !loading().loading; },
       .serve = [this](int fd) { ServeOwn(fd); },
       .console = {.cluster = [this] { return ShownCluster(); },
                   .inquire = [this](const std::string& id, bool details,
                                     std::function<void(std::string)> done) { Inquire(id, details, std::move(done)); },
                   .access = [this] { return ConsoleAccessOf(&shared_.acl, *this->config()); },
                   .events =
                       [this] {
                         return bus() == nullptr ? bus::timeline::Entries()
                                                 : bus::timeline::Highlights(*bus()->timeline()->entries());
                       }}});
  if (!started.ok()) return started.status();
  http_ = *std::move(started);
  return absl::OkStatus();
}

}  // namespace skein::node
