#include "node/http/http_server.h"

#include <errno.h>
#include <glog/logging.h>
#include <microhttpd.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "bus/link/socket.h"
#include "bus/util/file_reserve.h"
#include "node/config/tls_only.h"
#include "node/http/metrics.h"
#include "node/util/clock.h"
#include "node/util/poll_or_pause.h"
#include "storage/base/database_id.h"

namespace skein::node {
namespace {

// More than probes and collectors of metrics open, and few enough that nobody fills the node with them.
constexpr unsigned kMaxHttpConnections = 64;
constexpr unsigned kMaxHttpWaiting = kMaxHttpConnections / 2;
// Few enough that a new connection is read before later ones can evict it.
constexpr unsigned kAcceptsPerTurn = 4;
// Evicted connections count for libmicrohttpd until its next turn.
constexpr unsigned kMaxHttpDescriptors = 3 * kMaxHttpConnections;
constexpr std::string_view kMetricsPath = "/metrics", kQueryPath = "/query";
constexpr int kMaxDataQueries = 8;
constexpr unsigned kIdleSeconds = 30;
constexpr int64_t kAnswerMs = 5000;
constexpr int64_t kConsoleMs = 400;  // who has not answered by then is a gap until the page looks again
constexpr int64_t kOutOfDescriptorsPauseMs = 100;
constexpr char kText[] = "text/plain; charset=utf-8";
constexpr char kMetricsText[] = "text/plain; version=0.0.4; charset=utf-8";

// The page needs nothing from elsewhere, is in no frame, and makes no HTML of texts.
constexpr std::pair<const char*, const char*> kConsoleHeaders[] = {
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
     "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"},
    {"X-Frame-Options", "DENY"},
    {"Referrer-Policy", "no-referrer"},
    {"Cross-Origin-Resource-Policy", "same-origin"},
};

int DescriptorOf(MHD_Connection* connection) {
  return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

std::string PeerAddress(MHD_Connection* connection) {
  const sockaddr* const peer = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
  char ip[NI_MAXHOST];
  const socklen_t size = peer->sa_family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
  return getnameinfo(peer, size, ip, sizeof(ip), nullptr, 0, NI_NUMERICHOST) == 0 ? ip : "";
}

bool IsLocalRequest(MHD_Connection* connection) {
  return bus::IsLoopback(PeerAddress(connection)) &&
         Console::IsDirectHost(MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host"));
}

std::string RequestValue(MHD_Connection* connection, MHD_ValueKind kind, const char* name, const char* otherwise = "") {
  const char* const value = MHD_lookup_connection_value(connection, kind, name);
  return value != nullptr ? value : otherwise;
}

unsigned HttpStatusOf(const absl::Status& error) {
  switch (error.code()) {
    case absl::StatusCode::kInvalidArgument:
      return MHD_HTTP_BAD_REQUEST;
    case absl::StatusCode::kPermissionDenied:
      return MHD_HTTP_FORBIDDEN;
    case absl::StatusCode::kNotFound:
      return MHD_HTTP_NOT_FOUND;
    case absl::StatusCode::kResourceExhausted:
      return MHD_HTTP_TOO_MANY_REQUESTS;
    case absl::StatusCode::kOutOfRange:
      return MHD_HTTP_INSUFFICIENT_STORAGE;
    default:
      return MHD_HTTP_BAD_GATEWAY;
  }
}

std::string PlainLoginRefusal(uint16_t https_port) {
  return absl::StrCat("this port accepts no passwords and shows no data, because http-plain-logins is no; ",
                      https_port == 0 ? std::string("set https-port to use the console")
                                      : absl::StrCat("open the console with https:// on port ", https_port));
}

// "ok", or why not.
std::string Line(const absl::Status& status) { return status.ok() ? "ok\n" : absl::StrCat(status.message(), "\n"); }

}  // namespace

// ---- Requests ------------------------------------------------------------------------------------------------------

class HttpServer::Callbacks {
 public:
  // Called once for the head of a request, with nothing in `*context`, and then until it has been answered.
  static MHD_Result Handle(void* self, MHD_Connection* connection, const char* url, const char* method, const char*,
                           const char* upload, size_t* upload_size, void** context) {
    if (*context == nullptr) {
      *context = new Request;
      return MHD_YES;
    }
    auto* const request = static_cast<Request*>(*context);
    const std::string_view verb = method;
    const bool query = verb == "POST" && url == kQueryPath;
    if (*upload_size != 0) {
      if (query && request->body.size() <= DataQuery::kMaxRequestBytes) request->body.append(upload, *upload_size);
      *upload_size = 0;
      return MHD_YES;
    }
    if (!query && verb != "GET" && verb != "HEAD") {
      return Send(connection, {MHD_HTTP_METHOD_NOT_ALLOWED, kText, "only GET and HEAD are supported\n"});
    }
    auto* const server = static_cast<HttpServer*>(self);
    const std::optional<Answer> answer =
        query ? server->Query(connection, request) : server->Respond(connection, url, &request->waiting);
    server->connections_.Touch(DescriptorOf(connection), /*waiting=*/!answer.has_value());
    return answer.has_value() ? Send(connection, *answer) : MHD_YES;
  }
  static void OpenedOrClosed(void* self, MHD_Connection* connection, void**, MHD_ConnectionNotificationCode code) {
    ConnectionTable& table = static_cast<HttpServer*>(self)->connections_;
    if (code == MHD_CONNECTION_NOTIFY_CLOSED) return table.Remove(DescriptorOf(connection));
    // libmicrohttpd owns the descriptor, and closes it when it sees the hangup.
    if (const auto evicted = table.Add(DescriptorOf(connection), PeerAddress(connection)))
      shutdown(*evicted, SHUT_RDWR);
  }
  static void Completed(void* self, MHD_Connection*, void** context, MHD_RequestTerminationCode) {
    auto* const request = static_cast<Request*>(*context);
    if (request == nullptr) return;
    std::erase(static_cast<HttpServer*>(self)->waiting_, request->waiting.get());
    delete request;
    *context = nullptr;
  }

 private:
  static MHD_Result Send(MHD_Connection* connection, const Answer& answer) {
    MHD_Response* const response = MHD_create_response_from_buffer(
        answer.body.size(), const_cast<char*>(answer.body.data()), MHD_RESPMEM_MUST_COPY);
    if (response == nullptr) return MHD_NO;
    MHD_add_response_header(response, "Content-Type", answer.type);
    MHD_add_response_header(response, "Cache-Control", "no-store");
    MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
    if (answer.status == MHD_HTTP_METHOD_NOT_ALLOWED) MHD_add_response_header(response, "Allow", "GET, HEAD");
    if (answer.console) {
      for (const auto& [name, value] : kConsoleHeaders) MHD_add_response_header(response, name, value);
    }
    // The page has its own form. A browser would keep a password that it has asked for, so nobody could log out.
    if (answer.status == MHD_HTTP_UNAUTHORIZED &&
        RequestValue(connection, MHD_HEADER_KIND, "X-Requested-With").empty()) {
      MHD_add_response_header(response, "WWW-Authenticate", R"(Basic realm="Skein", charset="UTF-8")");
    }
    const MHD_Result queued = MHD_queue_response(connection, answer.status, response);
    MHD_destroy_response(response);
    return queued;
  }
};

std::optional<HttpServer::Answer> HttpServer::Respond(MHD_Connection* connection, std::string_view path,
                                                      std::unique_ptr<WaitingRequest>* request) {
  if (path == "/livez" || path == "/readyz" || path == "/primary") {
    const absl::Status status = path == "/livez"    ? sources_.alive()
                                : path == "/readyz" ? sources_.ready()
                                                    : sources_.primary();
    return Answer{status.ok() ? 200U : 503U, kText, Line(status)};
  }
  if (path != kMetricsPath) return Show(connection, path, request);
  if (*request == nullptr) return Suspend(connection, path, kAnswerMs, request);
  if (!(*request)->over) return Answer{MHD_HTTP_SERVICE_UNAVAILABLE, kText, "the node is busy or paused\n"};
  const OwnQuery& query = *(*request)->query;
  if (!query.status().ok()) return Answer{MHD_HTTP_SERVICE_UNAVAILABLE, kText, Line(query.status())};
  const std::vector<std::string>& answers = query.answers();
  return Answer{MHD_HTTP_OK, kMetricsText,
                absl::StrCat(MetricsOf(answers[0], answers.size() > 1 ? answers[1] : ""), doctor_.text(),
                             CertificateMetrics(sources_.tls()))};
}

std::optional<HttpServer::Answer> HttpServer::Show(MHD_Connection* connection, std::string_view path,
                                                   std::unique_ptr<WaitingRequest>* request) {
  if (!Console::Has(path)) {
    return Answer{MHD_HTTP_NOT_FOUND, kText,
                  "not found; the available paths are /livez, /readyz, /primary, /metrics and / (the console)\n"};
  }
  const bool is_file = Console::IsFile(path);
  std::optional<Answer> refusal = Refusal(connection);
  if (refusal.has_value() && !(is_file && refusal->status == MHD_HTTP_UNAUTHORIZED)) return refusal;
  if (*request == nullptr && !console_.Settled(path)) return Suspend(connection, path, kConsoleMs, request);
  absl::StatusOr<ConsoleUser> reader;
  if (!is_file) reader = DataUser(connection);
  std::optional<Console::Page> page = console_.Get(path, AuthorizationOf(connection), reader.ok() ? &*reader : nullptr);
  if (!page.has_value()) return Answer{MHD_HTTP_NOT_FOUND, kText, "unknown node\n", true};
  return Answer{MHD_HTTP_OK, page->type, std::move(page->body), true};
}

bool HttpServer::CarriesSecrets(MHD_Connection* connection) const {
  return sources_.plain_logins() || TlsRelays::IsRelayed(DescriptorOf(connection));
}

absl::StatusOr<ConsoleUser> HttpServer::DataUser(MHD_Connection* connection) const {
  if (!CarriesSecrets(connection)) return absl::PermissionDeniedError(PlainLoginRefusal(sources_.https_port));
  return console_.DataUser(AuthorizationOf(connection), IsLocalRequest(connection));
}

const char* HttpServer::AuthorizationOf(MHD_Connection* connection) const {
  if (!CarriesSecrets(connection)) return nullptr;
  return MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Authorization");
}

std::optional<HttpServer::Answer> HttpServer::Refusal(MHD_Connection* connection) const {
  switch (console_.Admit(AuthorizationOf(connection), IsLocalRequest(connection))) {
    case Console::Entry::kOpen:
      break;
    case Console::Entry::kWantsPassword:
      if (!CarriesSecrets(connection))
        return Answer{MHD_HTTP_FORBIDDEN, kText, PlainLoginRefusal(sources_.https_port) + "\n", true};
      return Answer{MHD_HTTP_UNAUTHORIZED, kText, "The user name or the password is wrong or missing.\n", true};
    case Console::Entry::kNotPermitted:
      // Not 403, after which a browser would never ask for another user.
      return Answer{MHD_HTTP_UNAUTHORIZED, kText, "The console needs a user who may run INFO and CLUSTER NODES.\n",
                    true};
    case Console::Entry::kProtected:
      return Answer{MHD_HTTP_FORBIDDEN, kText,
                    "this node is in protected mode: without a password, the console accepts only local requests "
                    "addressed to localhost or an IP address. Set requirepass, or protected-mode no\n",
                    true};
  }
  return std::nullopt;
}

std::optional<HttpServer::Answer> HttpServer::Query(MHD_Connection* connection, Request* request) {
  // This check runs again when the replies have arrived, so a login that was revoked meanwhile gets none.
  if (std::optional<Answer> refusal = Refusal(connection)) return refusal;
  const auto failure = [](const absl::Status& error) { return Answer{HttpStatusOf(error), kText, Line(error), true}; };
  if (request->waiting != nullptr) {
    absl::StatusOr<std::string> json = request->waiting->data->Result();
    return json.ok() ? Answer{MHD_HTTP_OK, "application/json", *std::move(json), true} : failure(json.status());
  }
  absl::StatusOr<std::unique_ptr<QueryConnection>> started = StartQuery(connection, request->body);
  if (!started.ok()) return failure(started.status());
  std::optional<Answer> overloaded = Suspend(connection, kQueryPath, kAnswerMs, &request->waiting);
  if (!overloaded.has_value()) request->waiting->data = *std::move(started);
  return overloaded;
}

absl::StatusOr<std::unique_ptr<QueryConnection>> HttpServer::StartQuery(MHD_Connection* connection,
                                                                        std::string_view body) const {
  // Another web site cannot make a browser send this type, because the node approves no preflight request.
  if (RequestValue(connection, MHD_HEADER_KIND, "Content-Type") != "application/x-resp") {
    return absl::InvalidArgumentError("the Content-Type must be application/x-resp");
  }
  absl::StatusOr<ConsoleUser> user = DataUser(connection);
  if (!user.ok()) return user.status();
  uint32_t db = 0, offset = 0;
  if (!absl::SimpleAtoi(RequestValue(connection, MHD_GET_ARGUMENT_KIND, "db", "0"), &db) ||
      !storage::IsDatabaseId(db, storage::kWholeDatabase) ||
      !absl::SimpleAtoi(RequestValue(connection, MHD_GET_ARGUMENT_KIND, "offset", "0"), &offset)) {
    return absl::InvalidArgumentError("db or offset is not a valid number");
  }
  const bus::TopologyPtr cluster = sources_.console.cluster();
  const auto member = std::ranges::find(cluster->nodes, RequestValue(connection, MHD_GET_ARGUMENT_KIND, "node"),
                                        &bus::TopologyNode::id);
  if (member == cluster->nodes.end()) return absl::NotFoundError("it is not a member of the cluster");
  if (std::ranges::count(waiting_, kQueryPath, &WaitingRequest::path) >= kMaxDataQueries) {
    return absl::ResourceExhaustedError("the console is running too many queries");
  }
  absl::StatusOr<DataQuery> query = DataQuery::Parse(body, db, offset, *std::move(user));
  if (!query.ok()) return query.status();
  if (member->myself) return std::make_unique<QueryConnection>(*std::move(query), sources_.serve_client);
  if (member->tls_port == 0 && sources_.dials_only_tls()) return absl::UnavailableError(kMemberLacksTls);
  return std::make_unique<QueryConnection>(*std::move(query), *member, sources_.tls());
}

std::optional<HttpServer::Answer> HttpServer::Suspend(MHD_Connection* connection, std::string_view path,
                                                      int64_t wait_ms, std::unique_ptr<WaitingRequest>* request) {
  if (waiting_.size() >= kMaxHttpWaiting)
    return Answer{MHD_HTTP_SERVICE_UNAVAILABLE, kText, "too many requests are waiting\n"};
  *request =
      std::make_unique<WaitingRequest>(WaitingRequest{connection, nullptr, std::string(path), ReadMonoMs() + wait_ms});
  waiting_.push_back(request->get());
  MHD_suspend_connection(connection);
  Wake();
  return std::nullopt;
}

// ---- The thread ----------------------------------------------------------------------------------------------------

HttpServer::HttpServer(std::vector<HttpSocket> sockets, HttpSources sources)
    : sockets_(std::move(sockets)),
      sources_(std::move(sources)),
      console_(sources_.console, [this] { Wake(); }),
      doctor_(sources_.console.inquire, [this] { Wake(); }),
      connections_(kMaxHttpConnections) {}

absl::StatusOr<std::unique_ptr<HttpServer>> HttpServer::Start(std::vector<HttpSocket> sockets, HttpSources sources) {
  std::unique_ptr<HttpServer> server(new HttpServer(std::move(sockets), std::move(sources)));
  server->wake_fd_ = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  server->daemon_ = MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME, 0, nullptr,
                                     nullptr, &Callbacks::Handle, server.get(), MHD_OPTION_CONNECTION_LIMIT,
                                     kMaxHttpDescriptors, MHD_OPTION_NOTIFY_CONNECTION, &Callbacks::OpenedOrClosed,
                                     server.get(), MHD_OPTION_CONNECTION_TIMEOUT, kIdleSeconds,
                                     MHD_OPTION_NOTIFY_COMPLETED, &Callbacks::Completed, server.get(), MHD_OPTION_END);
  if (server->wake_fd_ < 0 || server->daemon_ == nullptr) {
    return absl::InternalError("the HTTP server could not start: out of file descriptors or memory");
  }
  if (absl::Status status = server->console_.OpenHistory(server->sources_.history_path); !status.ok()) return status;
  const absl::Status started = server->thread_.Start("http", [raw = server.get()] { raw->Run(); });
  if (!started.ok()) return started;
  return server;
}

HttpServer::~HttpServer() {
  stopping_.store(true, std::memory_order_release);
  if (thread_.joinable()) {
    Wake();
    thread_.Join();
  }
  if (daemon_ != nullptr) {
    for (const WaitingRequest* request : waiting_) MHD_resume_connection(request->connection);
    MHD_stop_daemon(daemon_);
  }
  if (wake_fd_ >= 0) close(wake_fd_);
}

void HttpServer::Wake() const {
  const uint64_t one = 1;
  [[maybe_unused]] const ssize_t n = write(wake_fd_, &one, sizeof(one));
}

void HttpServer::Run() {
  const int epoll_fd = MHD_get_daemon_info(daemon_, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
  std::vector<pollfd> watched;
  while (!stopping_.load(std::memory_order_acquire)) {
    const int64_t now = ReadMonoMs();
    int64_t wait = 1000;
    if (MHD_UNSIGNED_LONG_LONG timeout; MHD_get_timeout(daemon_, &timeout) == MHD_YES) {
      wait = std::min<int64_t>(wait, static_cast<int64_t>(std::min<MHD_UNSIGNED_LONG_LONG>(timeout, 1000)));
    }
    watched = {{wake_fd_, POLLIN, 0}, {epoll_fd, POLLIN, 0}};
    if (now >= accept_again_ms_) {
      for (const HttpSocket& socket : sockets_) watched.push_back({socket.fd.get(), POLLIN, 0});
    } else {
      wait = std::min(wait, accept_again_ms_ - now);
    }
    if (query_ != nullptr) watched.push_back({query_->fd(), POLLIN, 0});
    for (const WaitingRequest* request : waiting_) {
      wait = std::min(wait, std::max<int64_t>(0, request->until_ms - now));
      if (request->data != nullptr) request->data->Watch(&watched);
    }
    if (const auto deadline = doctor_.deadline_ms()) wait = std::min(wait, std::max<int64_t>(0, *deadline - now));
    const size_t first_relay = watched.size();
    relays_.Watch(&watched);
    PollOrPause(watched, static_cast<int>(wait));
    relays_.Pump(std::span<const pollfd>(watched).subspan(first_relay), ReadMonoMs());
    uint64_t wakes;
    [[maybe_unused]] const ssize_t n = read(wake_fd_, &wakes, sizeof(wakes));
    if (now >= accept_again_ms_) Accept();
    console_.Tick();
    PollQuery();
    if (doctor_.deadline_ms().has_value()) doctor_.Poll(*sources_.console.cluster(), ReadMonoMs());
    PollWaitingRequests();
    MHD_run(daemon_);
  }
}

void HttpServer::Accept() {
  for (const HttpSocket& socket : sockets_) {
    for (unsigned i = 0; i < kAcceptsPerTurn; ++i) {
      sockaddr_storage peer{};
      socklen_t size = sizeof(peer);
      int fd = accept4(socket.fd.get(), reinterpret_cast<sockaddr*>(&peer), &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
      if (fd >= 0 && !bus::LeaveRoomForFiles(&fd)) {
        close(fd);
        continue;
      }
      if (fd >= 0 && socket.tls) fd = relays_.Add(bus::Fd(fd), sources_.tls());
      if (fd < 0) {
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
          PLOG_EVERY_N(WARNING, 100) << "accepting an HTTP connection";
          accept_again_ms_ = ReadMonoMs() + kOutOfDescriptorsPauseMs;
        }
        break;
      }
      // Closes it where there are too many.
      MHD_add_connection(daemon_, fd, reinterpret_cast<const sockaddr*>(&peer), size);
    }
  }
}

void HttpServer::PollQuery() {
  if (query_ != nullptr && !query_->Read()) return;
  query_.reset();
  for (WaitingRequest* request : waiting_) {
    if (request->path != kMetricsPath || request->query != nullptr) continue;
    if (query_ == nullptr) {
      std::vector<std::string_view> commands{"INFO everything"};
      if (sources_.has_cluster_info()) commands.emplace_back("CLUSTER INFO");
      query_ = std::make_shared<OwnQuery>(sources_.serve, commands);
      doctor_.Request(*sources_.console.cluster(), ReadMonoMs());
    }
    request->query = query_;
  }
}

void HttpServer::PollWaitingRequests() {
  const int64_t now = ReadMonoMs();
  std::erase_if(waiting_, [this, now](WaitingRequest* request) {
    if (request->data != nullptr) request->data->Advance();
    request->over = request->data != nullptr        ? request->data->finished()
                    : request->path == kMetricsPath ? request->query != nullptr && request->query->fd() < 0
                                                    : console_.Settled(request->path);
    const bool awaits_doctor = request->path == kMetricsPath && doctor_.deadline_ms().has_value();
    if ((!request->over || awaits_doctor) && now < request->until_ms) return false;
    MHD_resume_connection(request->connection);
    return true;
  });
}

}  // namespace skein::node
