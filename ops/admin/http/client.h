// HTTP and HTTPS through libcurl, for object storage and the Kubernetes API.
#ifndef SKEIN_OPS_ADMIN_HTTP_CLIENT_H_
#define SKEIN_OPS_ADMIN_HTTP_CLIENT_H_

#include <chrono>
#include <cstddef>
#include <ctime>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace skein::admin {

struct HttpOptions {
  std::string ca_file = {};          // the only trusted authorities; empty: those of the system
  bool use_proxy = false;            // obey https_proxy, http_proxy and no_proxy
  std::chrono::seconds timeout{30};  // limits connecting, and a transfer that makes no progress
  size_t max_response_bytes = size_t{64} << 20;
};

struct HttpRequest {
  std::string method = "GET";
  std::string url;
  std::vector<std::string> headers = {};  // "Name: value"
  std::string_view body = {};
};

struct HttpResponse {
  long status = 0;
  std::string body;
  std::string etag;
  std::string location;                 // of a redirection
  std::string encryption;               // x-amz-server-side-encryption
  std::chrono::seconds retry_after{0};  // at most an hour
  std::optional<std::time_t> date;      // the server's time

  bool ok() const { return status / 100 == 2; }
  // Whether the same request may succeed later.
  bool temporary() const { return status == 408 || status == 429 || (status / 100 == 5 && status != 501); }
};

// Keeps its connections open, and follows no redirections. Used by one thread at a time.
class HttpClient {
 public:
  explicit HttpClient(HttpOptions options);

  // Sends the request once, and returns the response whatever its HTTP status is. Errors are Unavailable if another
  // attempt may succeed, and Cancelled once Aborted() is set.
  absl::StatusOr<HttpResponse> Send(const HttpRequest& request);

 private:
  HttpOptions options_;
  std::unique_ptr<void, void (*)(void*)> curl_;
};

struct HttpUrl {
  std::string scheme;     // "https://" or "http://"
  std::string host;       // with the port, if any
  std::string host_name;  // without the port
  std::string path;       // at least "/", and without the query

  // Nothing for another scheme, and for a URL with a user name, with an IPv6 zone or without a host.
  static std::optional<HttpUrl> Parse(std::string_view url);
};

// Encodes all but the unreserved characters of RFC 3986 and those in `kept`.
std::string PercentEncoded(std::string_view text, std::string_view kept = "");

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_HTTP_CLIENT_H_
