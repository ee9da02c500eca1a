// Serves http-port and https-port with libmicrohttpd, on its own thread.
//
//   /livez    200 while the node's loops make progress, else 503 with the reason
//   /readyz   200 while the node is ready for clients, else 503 with the reason
//   /primary  200 on a primary that accepts writes, else 503 with the reason
//   /metrics  INFO, CLUSTER INFO and the doctor's findings, for Prometheus (metrics.h, metrics_health.h)
//   /         the console (console.h), for people
#ifndef SKEIN_NODE_HTTP_HTTP_SERVER_H_
#define SKEIN_NODE_HTTP_HTTP_SERVER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bus/link/socket.h"
#include "bus/tls/tls.h"
#include "node/http/connection_table.h"
#include "node/http/console.h"
#include "node/http/metrics_health.h"
#include "node/http/own_query.h"
#include "node/http/query_connection.h"
#include "node/http/tls_relays.h"
#include "storage/base/thread.h"

struct MHD_Connection;
struct MHD_Daemon;

namespace skein::node {

// The server's data sources. All are called on the HTTP thread.
struct HttpSources {
  std::function<absl::Status()> alive, ready, primary;
  std::function<bus::TlsContextPtr()> tls;  // the current certificates; never null with https-port
  std::function<bool()> plain_logins;       // http-plain-logins
  std::function<bool()> dials_only_tls;     // whether a query may not use the plain port of a member
  uint16_t https_port = 0;
  std::function<bool()> has_cluster_info;  // If false, sending CLUSTER INFO would add to errorstats.
  OwnQuery::Serve serve;
  std::function<void(int fd)> serve_client;  // like `serve`, but the client has to log in
  std::string history_path;
  ConsoleSources console;
};

// A non-blocking, listening socket.
struct HttpSocket {
  bus::Fd fd;
  bool tls;
};

class HttpServer {
 public:
  static absl::StatusOr<std::unique_ptr<HttpServer>> Start(std::vector<HttpSocket> sockets, HttpSources sources);
  // Ends the thread; requests that wait for an answer get none.
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

 private:
  struct Answer {
    unsigned status;
    const char* type;
    std::string body;
    bool console = false;
  };
  // A suspended request that waits for data from this node or from others.
  struct WaitingRequest {
    MHD_Connection* connection;
    std::shared_ptr<OwnQuery> query;  // the query for a /metrics request, once it has started
    std::string path;
    int64_t until_ms;  // CLOCK_MONOTONIC
    bool over = false;
    std::unique_ptr<QueryConnection> data = nullptr;  // of /query
  };
  struct Request {
    std::string body;  // of /query; it stops growing once it is too large
    std::unique_ptr<WaitingRequest> waiting;
  };
  class Callbacks;  // libmicrohttpd's

  HttpServer(std::vector<HttpSocket> sockets, HttpSources sources);
  void Run();
  void Wake() const;
  void Accept();
  // Resumes the suspended requests whose data has arrived or whose deadline has passed.
  void PollWaitingRequests();
  // One query runs at a time, for all requests that arrived before it, so queries cannot pile up in a paused node.
  void PollQuery();
  // The Authorization header, or null if there is none or the port accepts no passwords.
  const char* AuthorizationOf(MHD_Connection* connection) const;
  // Whether passwords and data may travel on this connection.
  bool CarriesSecrets(MHD_Connection* connection) const;
  // The user whose rights decide which data the response may contain, or why it may contain none.
  absl::StatusOr<ConsoleUser> DataUser(MHD_Connection* connection) const;
  // Returns nullopt if the request may use the console.
  std::optional<Answer> Refusal(MHD_Connection* connection) const;
  absl::StatusOr<std::unique_ptr<QueryConnection>> StartQuery(MHD_Connection* connection, std::string_view body) const;
  // These return nullopt if the request has been suspended. They are called again when it resumes.
  std::optional<Answer> Respond(MHD_Connection* connection, std::string_view path,
                                std::unique_ptr<WaitingRequest>* request);
  std::optional<Answer> Show(MHD_Connection* connection, std::string_view path,
                             std::unique_ptr<WaitingRequest>* request);
  std::optional<Answer> Query(MHD_Connection* connection, Request* request);
  // Suspends the request until its data arrives, for at most `wait_ms`. Returns 503 if too many requests are waiting.
  std::optional<Answer> Suspend(MHD_Connection* connection, std::string_view path, int64_t wait_ms,
                                std::unique_ptr<WaitingRequest>* request);

  const std::vector<HttpSocket> sockets_;
  const HttpSources sources_;
  MHD_Daemon* daemon_ = nullptr;
  int wake_fd_ = -1;
  Console console_;
  DoctorMetrics doctor_;
  ConnectionTable connections_;
  TlsRelays relays_;
  std::shared_ptr<OwnQuery> query_;
  int64_t accept_again_ms_ = 0;  // after running out of descriptors, accepting pauses until then
  std::vector<WaitingRequest*> waiting_;
  std::atomic<bool> stopping_{false};
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_HTTP_SERVER_H_
