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
#include "ops/admin/store/store.h"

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

struct S3Listing {
  std::string prefix;
  bool recursive = false;        // false: each key ends at its next slash
  std::string start_after = {};  // Some stores ignore this.
  std::string token = {};        // of the next page
  bool complete = false;
};

// Used by one thread at a time. Errors are NotFound for a missing object or upload, and never Unavailable.
class S3Client {
 public:
  // `output` outlives this object.
  S3Client(const S3Settings& settings, std::chrono::seconds retry_limit, Output* output);
  // A client with connections of its own. May be called on any thread.
  S3Client Clone(OnSignal on_signal) const { return {settings_, shared_, retry_limit_, on_signal, output_}; }
  S3Client Clone() const { return Clone(on_signal_); }

  absl::StatusOr<HttpResponse> Call(const S3Request& request);
  // Sends a conditional PUT. Returns AlreadyExists if the object exists with other contents. A store without
  // conditional writes replaces the object instead.
  absl::StatusOr<HttpResponse> PutIfAbsent(const S3Request& put);
  // Advances a listing that is not complete.
  absl::StatusOr<std::vector<S3Object>> NextPage(S3Listing* listing);
  absl::StatusOr<S3Object> Find(const std::string& key);

  std::string Url(const std::string& key) const { return "s3://" + settings_.bucket + "/" + key; }
  const S3Settings& settings() const { return settings_; }

 private:
  // What a client and its clones know of the store.
  struct Shared;

  S3Client(S3Settings settings, std::shared_ptr<Shared> shared, std::chrono::seconds retry_limit, OnSignal on_signal,
           Output* output);
  // Signs and sends the request. Repeats it if the store has refused it because of clock skew.
  absl::StatusOr<HttpResponse> Send(const S3Settings& settings, const Credentials& keys, const S3Request& request);
  // Makes one attempt, following temporary redirections. An error response is returned like any other response, and
  // *verdict receives the corresponding status.
  absl::StatusOr<HttpResponse> Attempt(const S3Request& request, absl::Status* verdict);

  S3Settings settings_;
  std::shared_ptr<Shared> shared_;
  std::chrono::seconds retry_limit_;
  OnSignal on_signal_;
  Output* output_;
  HttpClient http_;
};

// AWS Signature Version 4. `time` is like 20260302T040000Z. libcurl's own signing is not used, because its versions
// differ in how they canonicalize paths and queries.
HttpRequest SignS3Request(const S3Settings& settings, const Credentials& keys, const S3Request& request,
                          const std::string& time);

// Returns the settings with which to repeat a request for `key` at `location`. Refuses a redirection from HTTPS to
// HTTP.
absl::StatusOr<S3Settings> Redirected(S3Settings settings, const std::string& key, std::string_view location);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_S3_CLIENT_H_
