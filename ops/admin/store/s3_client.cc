#include "ops/admin/store/s3_client.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <utility>

#include "absl/strings/escaping.h"
#include "fmt/chrono.h"
#include "fmt/format.h"
#include "ops/admin/base/command.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/reply.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/store/xml.h"

namespace skein::admin {
namespace {

constexpr std::chrono::milliseconds kFirstBackoff(100);
constexpr std::chrono::milliseconds kLongestBackoff(5000);
constexpr int kMaxListPages = 1000;

// Empty if OpenSSL does not offer the algorithm.
std::string Digest(const EVP_MD* algorithm, std::string_view bytes) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  if (EVP_Digest(bytes.data(), bytes.size(), digest, &size, algorithm, nullptr) != 1) return "";
  return {digest, digest + size};
}

std::string HexSha256(std::string_view bytes) { return absl::BytesToHexString(Digest(EVP_sha256(), bytes)); }

std::string HmacSha256(std::string_view key, std::string_view bytes) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  if (HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(bytes.data()),
           bytes.size(), digest, &size) == nullptr) {
    std::abort();  // only without memory
  }
  return {digest, digest + size};
}

// Unavailable if another attempt may succeed.
absl::Status CheckResponse(const S3Request& request, const HttpResponse& response) {
  if (response.ok() && request.result.empty()) return absl::OkStatus();
  const XmlElement root = XmlElement::Parse(response.body);
  if (response.ok() && root.name == request.result) return absl::OkStatus();
  const std::string code = root.Field("Code");
  const std::string text = code.empty() ? fmt::format("HTTP status {} without an S3 response", response.status)
                                        : fmt::format("{} ({})", code, root.Field("Message"));
  if (response.ok() || response.temporary()) return absl::UnavailableError(text);
  for (const char* temporary : {"RequestTimeout", "IncompleteBody", "BadDigest", "XAmzContentSHA256Mismatch"}) {
    if (code == temporary) return absl::UnavailableError(text);
  }
  if (code == "NoSuchKey" || code == "NoSuchUpload") return absl::NotFoundError(text);
  if (response.status == 412) return absl::DataLossError("the object was replaced while it was being read");
  if (code == "NoSuchBucket" || code == "AuthorizationHeaderMalformed" || response.status / 100 == 3) {
    return absl::FailedPreconditionError(text + "; check the bucket's name, AWS_REGION and AWS_ENDPOINT_URL");
  }
  return absl::AbortedError(response.status == 403 ? text + "; check the credentials and their permissions" : text);
}

}  // namespace

HttpRequest SignS3Request(const S3Settings& settings, const S3Request& request, const std::string& time) {
  std::string path = settings.path;
  if (path.empty() || !request.key.empty()) path += "/" + PercentEncoded(request.key, "/");
  std::string query;
  for (const auto& [name, value] : request.query) {
    query += fmt::format("{}{}={}", query.empty() ? "" : "&", name, PercentEncoded(value));
  }
  const std::string payload = HexSha256(request.body);
  std::map<std::string, std::string> headers = request.headers;
  headers.insert({{"host", settings.host}, {"x-amz-content-sha256", payload}, {"x-amz-date", time}});
  if (!settings.session_token.empty()) headers.emplace("x-amz-security-token", settings.session_token);
  if (request.method != "GET") headers.emplace("content-type", "application/octet-stream");
  // Buckets with Object Lock require it.
  if (const std::string md5 = request.method == "PUT" ? Digest(EVP_md5(), request.body) : ""; !md5.empty()) {
    headers.emplace("content-md5", absl::Base64Escape(md5));
  }

  HttpRequest http{.method = request.method,
                   .url = settings.scheme + settings.host + path + (query.empty() ? "" : "?") + query,
                   .body = request.body};
  std::string lines, names;
  for (const auto& [name, value] : headers) {
    lines += fmt::format("{}:{}\n", name, value);
    names.append(names.empty() ? "" : ";").append(name);
    http.headers.push_back(fmt::format("{}: {}", name, value));
  }
  const std::string canonical =
      fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, path, query, lines, names, payload);
  const std::string scope = fmt::format("{}/{}/s3/aws4_request", time.substr(0, time.find('T')), settings.region);
  std::string key = "AWS4" + settings.secret_key;
  for (const std::string_view step : Split(scope, "/")) key = HmacSha256(key, step);
  const std::string signature =
      HmacSha256(key, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, HexSha256(canonical)));
  http.headers.push_back(fmt::format("Authorization: AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                                     settings.access_key, scope, names, absl::BytesToHexString(signature)));
  return http;
}

S3Client::S3Client(S3Settings settings, std::chrono::seconds retry_limit, Output* output)
    : settings_(std::move(settings)),
      retry_limit_(retry_limit),
      output_(output),
      http_({.ca_file = settings_.ca_file, .use_proxy = true, .timeout = std::chrono::seconds(60)}) {}

absl::StatusOr<HttpResponse> S3Client::Call(const S3Request& request) {
  std::chrono::steady_clock::time_point deadline;
  for (std::chrono::milliseconds backoff = kFirstBackoff;; backoff = std::min(2 * backoff, kLongestBackoff)) {
    const std::string time = fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(std::time(nullptr)));
    absl::StatusOr<HttpResponse> response = http_.Send(SignS3Request(settings_, request, time));
    const absl::Status status = response.ok() ? CheckResponse(request, *response) : response.status();
    if (status.ok()) return response;
    std::string text =
        fmt::format("{} {} at {}: {}", request.method, Url(request.key), settings_.host, Message(status));
    if (absl::IsFailedPrecondition(response.status())) text += "; check AWS_ENDPOINT_URL and AWS_CA_BUNDLE";
    if (!absl::IsUnavailable(status)) return absl::Status(status.code(), text);

    const auto now = std::chrono::steady_clock::now();
    if (backoff == kFirstBackoff) deadline = now + retry_limit_;
    const auto pause = response.ok() ? std::max<std::chrono::milliseconds>(backoff, response->retry_after) : backoff;
    if (!request.retry || now + pause > deadline) {
      return absl::DeadlineExceededError(fmt::format("{}; gave up (--retry-for is {} s)", text, retry_limit_.count()));
    }
    if (backoff == kFirstBackoff) output_->Warn(text + "; retrying");
    RETURN_IF_ERROR(Sleep(pause));
  }
}

absl::StatusOr<std::vector<S3Object>> S3Client::List(const std::string& prefix) {
  S3Request request{.query = {{"list-type", "2"}, {"delimiter", "/"}, {"prefix", prefix}},
                    .result = "ListBucketResult"};
  std::vector<S3Object> objects;
  for (int pages = 0; pages < kMaxListPages; ++pages) {
    ASSIGN_OR_RETURN(const HttpResponse response, Call(request));
    const XmlElement page = XmlElement::Parse(response.body);
    for (const XmlElement& entry : page.children) {
      std::string key = entry.Field(entry.name == "CommonPrefixes" ? "Prefix" : "Key");
      if (key.empty() || !key.starts_with(prefix)) continue;
      objects.push_back({std::move(key), ops::ParseNumber(entry.Field("Size")).value_or(0), entry.Field("ETag")});
    }
    if (page.Field("IsTruncated") != "true") return objects;
    request.query["continuation-token"] = page.Field("NextContinuationToken");
  }
  return absl::ResourceExhaustedError(Url(prefix) + " has too many objects; give the backups a prefix of their own");
}

absl::StatusOr<S3Object> S3Client::Find(const std::string& key) {
  // Unlike HEAD, a listing explains its errors.
  ASSIGN_OR_RETURN(const std::vector<S3Object> objects, List(key));
  const auto found = std::ranges::find(objects, key, &S3Object::key);
  if (found == objects.end()) return absl::NotFoundError(Url(key) + " does not exist");
  return *found;
}

}  // namespace skein::admin
