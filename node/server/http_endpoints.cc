#include "node/server/http_endpoints.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/timeline/query.h"
#include "bus/timeline/service.h"
#include "node/config/start.h"
#include "node/config/tls_only.h"
#include "node/net/listen_socket.h"
#include "node/server/console_access.h"
#include "storage/folder/ownership.h"

namespace skein::node {
namespace {

// The HTTP thread queries the node as a client.
void ServeHttpQuery(LoopImpl& loop, int fd, bool internal) {
  auto session = std::make_unique<ClientSession>(fd, Admission());
  session->st.addr = session->st.laddr = "http:0";
  loop.connections().placement().Count(loop.index(), 1);
  loop.connections().Hand(std::move(session), internal);
}

}  // namespace

HttpSources MakeHttpSources(const ReplicationHost* node, const LoopGroup* loops, const StatusReporter* status) {
  HttpSources sources;
  sources.alive = [loops] { return loops->CheckAlive(); };
  sources.ready = [status] { return status->CheckReady(); };
  sources.primary = [node, loops] {
    return node->stopping() ? absl::UnavailableError("the node is stopping") : loops->at(0).role().CheckWritable();
  };
  sources.tls = [node] { return node->credentials().tls(); };
  sources.plain_logins = [node] { return node->config()->http_plain_logins; };
  sources.dials_only_tls = [node] { return DialsOnlyTls(*node->config()); };
  sources.https_port = node->config()->https_port;
  sources.has_cluster_info = [node] { return node->bus() != nullptr && !node->starting() && !node->loading().loading; };
  sources.serve = [loops](int fd) { ServeHttpQuery(loops->at(0), fd, /*internal=*/true); };
  sources.serve_client = [loops](int fd) { ServeHttpQuery(loops->at(0), fd, /*internal=*/false); };
  sources.history_path = storage::DataFilePath(DataSetOptionsOf(*node->config()), "console.history");
  sources.console.databases = [node] { return UsableDatabases(*node->config()); };
  sources.console.cluster = [status] { return status->ShownCluster(); };
  sources.console.inquire = [status](const std::string& id, bool details, StatusReporter::Done done) {
    status->Inquire(id, details, std::move(done));
  };
  sources.console.access = [node] { return ConsoleAccessOf(node->acl(), *node->config()); };
  sources.console.events = [node] {
    if (node->bus() == nullptr) return bus::timeline::Entries();
    return bus::timeline::Highlights(*node->bus()->timeline()->entries());
  };
  return sources;
}

absl::StatusOr<std::unique_ptr<HttpServer>> StartHttpServer(const Config& config, bool any_port, HttpSources sources) {
  std::vector<HttpSocket> sockets;
  for (const bool tls : {false, true}) {
    const uint16_t port = tls ? config.https_port : config.http_port;
    if (port == 0) continue;
    absl::StatusOr<std::vector<ListenSocket>> bound =
        BindAll(config.bind, any_port ? 0 : port, static_cast<int>(config.tcp_backlog), tls);
    if (!bound.ok()) {
      return absl::FailedPreconditionError(
          absl::StrCat(tls ? "https-port: " : "http-port: ", bound.status().message()));
    }
    for (ListenSocket& socket : *bound) sockets.push_back({bus::Fd(socket.Release()), tls});
  }
  if (sockets.empty()) return std::unique_ptr<HttpServer>();
  return HttpServer::Start(std::move(sockets), std::move(sources));
}

}  // namespace skein::node
