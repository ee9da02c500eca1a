#include "ops/admin/http/client.h"

#include <curl/curl.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_replace.h"
#include "ops/admin/base/interrupt.h"

namespace skein::admin {
namespace {

constexpr curl_off_t kMaxRetryAfterSeconds = 3600;

struct Download {
  std::string* body;
  size_t limit;
};

size_t OnBody(char* bytes, size_t /*one*/, size_t size, void* context) {
  const Download& download = *static_cast<Download*>(context);
  if (size > download.limit - download.body->size()) return 0;
  download.body->append(bytes, size);
  return size;
}

int OnProgress(void*, curl_off_t, curl_off_t, curl_off_t, curl_off_t) { return Aborted() ? 1 : 0; }

CURL* NewHandle() {
  static const bool initialized = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
  return initialized ? curl_easy_init() : nullptr;
}

// Copies and frees a string that libcurl has allocated.
std::string TakeCurlText(char* text) {
  if (text == nullptr) std::abort();  // only without memory
  return std::unique_ptr<char, void (*)(void*)>(text, curl_free).get();
}

void Configure(CURL* curl, const HttpOptions& options) {
  const long timeout = options.timeout.count();
  curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "skein-admin");
  curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, timeout);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, timeout);
  curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, OnProgress);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, OnBody);
  if (!options.use_proxy) curl_easy_setopt(curl, CURLOPT_PROXY, "");
  if (options.ca_file.empty()) return;
  curl_easy_setopt(curl, CURLOPT_CAINFO, options.ca_file.c_str());
  curl_easy_setopt(curl, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
}

std::string ResponseHeader(CURL* curl, const char* name) {
  curl_header* header = nullptr;
  return curl_easy_header(curl, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK ? header->value : "";
}

absl::Status TransferError(CURLcode code, const char* detail) {
  const std::string text = detail[0] != '\0' ? detail : curl_easy_strerror(code);
  switch (code) {
    case CURLE_ABORTED_BY_CALLBACK:
      return absl::CancelledError("interrupted");
    case CURLE_WRITE_ERROR:
      return absl::ResourceExhaustedError("the response is too large");
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_URL_MALFORMAT:
      return absl::FailedPreconditionError(text);
    default:
      return absl::UnavailableError(text);
  }
}

}  // namespace

HttpClient::HttpClient(HttpOptions options) : options_(std::move(options)), curl_(NewHandle(), curl_easy_cleanup) {}

absl::StatusOr<HttpResponse> HttpClient::Send(const HttpRequest& request) {
  CURL* const curl = curl_.get();
  const std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers(curl_slist_append(nullptr, "Expect:"),
                                                                   curl_slist_free_all);
  if (curl == nullptr || headers == nullptr) return absl::InternalError("libcurl cannot be initialized");
  for (const std::string& header : request.headers) {
    if (header.find_first_of("\r\n") != std::string::npos) {
      return absl::InvalidArgumentError("the header " + header.substr(0, header.find(':')) + " contains a line break");
    }
    if (curl_slist_append(headers.get(), header.c_str()) == nullptr) return absl::InternalError("out of memory");
  }
  HttpResponse response;
  Download download{&response.body, options_.max_response_bytes};
  char detail[CURL_ERROR_SIZE] = "";
  Configure(curl, options_);
  curl_easy_setopt(curl, CURLOPT_URL, request.url.c_str());
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method.c_str());
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers.get());
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &download);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, detail);
  if (request.method != "GET") {
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
  }
  const CURLcode code = curl_easy_perform(curl);
  curl_off_t retry_after = 0;
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &response.status);
  curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &retry_after);
  response.retry_after = std::chrono::seconds(std::clamp<curl_off_t>(retry_after, 0, kMaxRetryAfterSeconds));
  response.etag = ResponseHeader(curl, "ETag");
  response.location = ResponseHeader(curl, "Location");
  response.encryption = ResponseHeader(curl, "x-amz-server-side-encryption");
  if (const std::time_t date = curl_getdate(ResponseHeader(curl, "Date").c_str(), nullptr); date > 0)
    response.date = date;
  curl_easy_reset(curl);  // drops the pointers to this frame, and keeps the connections
  if (code != CURLE_OK) return TransferError(code, detail);
  return response;
}

std::optional<HttpUrl> HttpUrl::Parse(std::string_view text) {
  const std::unique_ptr<CURLU, void (*)(CURLU*)> url(curl_url(), curl_url_cleanup);
  if (curl_url_set(url.get(), CURLUPART_URL, std::string(text).c_str(), CURLU_PATH_AS_IS) != CURLUE_OK)
    return std::nullopt;
  const auto part = [&url](CURLUPart which) {
    char* value = nullptr;
    return curl_url_get(url.get(), which, &value, 0) == CURLUE_OK ? TakeCurlText(value) : "";
  };
  const std::string scheme = part(CURLUPART_SCHEME) + "://", host = part(CURLUPART_HOST), port = part(CURLUPART_PORT);
  if (scheme != "http://" && scheme != "https://") return std::nullopt;
  if (!(part(CURLUPART_USER) + part(CURLUPART_PASSWORD) + part(CURLUPART_ZONEID)).empty()) return std::nullopt;
  // If the host is missing, as in "http:///bucket", libcurl takes the start of the path for it.
  if (!text.starts_with(scheme) || text.substr(scheme.size()).starts_with('/')) return std::nullopt;
  return HttpUrl{scheme, port.empty() ? host : host + ":" + port, host, part(CURLUPART_PATH)};
}

std::string PercentEncoded(std::string_view text, std::string_view kept) {
  std::string encoded =
      TakeCurlText(curl_easy_escape(nullptr, std::string(text).c_str(), static_cast<int>(text.size())));
  for (const char c : kept) absl::StrReplaceAll({{PercentEncoded({&c, 1}), std::string(1, c)}}, &encoded);
  return encoded;
}

}  // namespace skein::admin
