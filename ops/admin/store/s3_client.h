// Signed requests to one bucket, with retries.
#ifndef SKEIN_OPS_ADMIN_STORE_S3_CLIENT_H_
#define SKEIN_OPS_ADMIN_STORE_S3_CLIENT_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/base/output.h"
#include "ops/admin/http/client.h"
#include "ops/admin/store/s3_settings.h"

namespace skein::admin {

struct S3Request {
  std::string method = "GET";
  std::string key = {};  // empty: the bucket itself
  std::map<std::string, std::string> query = {};
  std::map<std::string, std::string> headers = {};  // the names are in lower case
  std::string_view body = {};
  std::string_view result = {};  // the XML root of a success, for requests that can fail with status 200
  bool retry = true;
};

struct S3Object {
  std::string key;  // a common prefix ends with a slash
  uint64_t bytes = 0;
  std::string etag;
};

// Used by one thread at a time. Errors are NotFound for a missing object or upload, and never Unavailable.
class S3Client {
 public:
  // `output` outlives this object.
  S3Client(const S3Settings& settings, std::chrono::seconds retry_limit, Output* output);
  // A client with connections of its own. May be called on any thread.
  S3Client Clone() const { return {settings_, credentials_, retry_limit_, output_}; }

  absl::StatusOr<HttpResponse> Call(const S3Request& request);
  // The keys that start with `prefix`, each up to its next slash unless `recursive`.
  absl::StatusOr<std::vector<S3Object>> List(const std::string& prefix, bool recursive = false);
  absl::StatusOr<S3Object> Find(const std::string& key);

  std::string Url(const std::string& key) const { return "s3://" + settings_.bucket + "/" + key; }
  const S3Settings& settings() const { return settings_; }

 private:
  S3Client(S3Settings settings, std::shared_ptr<CredentialCache> credentials, std::chrono::seconds retry_limit,
           Output* output);
  // One attempt, which follows temporary redirections. An error response is a value, and sets *verdict.
  absl::StatusOr<HttpResponse> Attempt(const S3Request& request, absl::Status* verdict);

  S3Settings settings_;
  std::shared_ptr<CredentialCache> credentials_;  // shared with the clones
  std::chrono::seconds retry_limit_;
  Output* output_;
  HttpClient http_;
};

// AWS Signature Version 4. `time` is like 20260302T040000Z. libcurl's own signing is not used, because its versions
// differ in how they canonicalize paths and queries.
HttpRequest SignS3Request(const S3Settings& settings, const Credentials& keys, const S3Request& request,
                          const std::string& time);

// The settings with which to repeat a request for `key` at `location`. Refuses to give up TLS.
absl::StatusOr<S3Settings> Redirected(S3Settings settings, const std::string& key, std::string_view location);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_S3_CLIENT_H_
