// Sources: "Container credential provider" in the AWS SDKs and Tools Reference Guide, and AssumeRoleWithWebIdentity of
// the Security Token Service.
#include "ops/admin/store/credentials.h"

#include <arpa/inet.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <optional>

#include "fmt/format.h"
#include "ops/admin/base/command.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/http/client.h"
#include "ops/admin/store/store_errors.h"
#include "ops/admin/store/xml.h"
#include "storage/base/text_file.h"
#include "storage/base/utf8.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

constexpr int64_t kRenewalMarginMs = 5 * 60 * 1000;
constexpr int64_t kRenewalRetryMs = 10 * 1000;
constexpr size_t kMaxTokenBytes = size_t{1} << 20;

// Whether a token may go to this host without TLS: loopback, or the agent of ECS or EKS.
bool IsLocalAgent(const std::string& host) {
  if (in_addr address{}; inet_pton(AF_INET, host.c_str(), &address) == 1 && host.starts_with("127.")) return true;
  return host == "localhost" || host == "[::1]" || host == "169.254.170.2" || host == "169.254.170.23" ||
         host == "[fd00:ec2::23]";
}

absl::StatusOr<CredentialSource> ContainerSource(const Variables& variable, const std::string& relative,
                                                 const std::string& full) {
  if (!relative.empty() && !relative.starts_with('/')) {
    return absl::InvalidArgumentError("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must start with a slash");
  }
  const std::string url = relative.empty() ? full : "http://169.254.170.2" + relative;
  const std::optional<HttpUrl> parts = HttpUrl::Parse(url);
  if (!parts || (parts->scheme == "http://" && !IsLocalAgent(parts->host_name))) {
    return absl::InvalidArgumentError(
        "AWS_CONTAINER_CREDENTIALS_FULL_URI must be an https:// URL, or an http:// URL of the loopback interface or "
        "the agent of ECS or EKS");
  }
  return CredentialSource{.kind = CredentialSource::Kind::kContainer,
                          .url = url,
                          .token_file = FirstSetting({variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")}),
                          .token = FirstSetting({variable("AWS_CONTAINER_AUTHORIZATION_TOKEN")})};
}

absl::StatusOr<CredentialSource> WebIdentitySource(const Variables& variable, AwsProfile& profile,
                                                   const std::string& region, const std::string& token_file) {
  CredentialSource source{
      .kind = CredentialSource::Kind::kWebIdentity,
      .url = FirstSetting({variable("AWS_ENDPOINT_URL_STS"), variable("AWS_ENDPOINT_URL"), profile["sts.endpoint_url"],
                           profile["endpoint_url"], AmazonEndpoint("sts", region)}),
      .token_file = token_file,
      .role_arn = FirstSetting({variable("AWS_ROLE_ARN"), profile["role_arn"]}),
      .session_name = FirstSetting({variable("AWS_ROLE_SESSION_NAME"), profile["role_session_name"], "skein-admin"})};
  if (source.role_arn.empty()) return absl::FailedPreconditionError("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
  if (HttpUrl::Parse(source.url)) return source;
  return absl::InvalidArgumentError(
      "AWS_ENDPOINT_URL_STS must have the form https://HOST[:PORT] or http://HOST[:PORT]");
}

absl::StatusOr<Credentials> Temporary(Credentials keys, std::string_view expiration) {
  const std::optional<storage::UnixMillis> time = expiration.empty() ? INT64_MAX : ops::ParseTime(expiration);
  if (keys.access_key.empty() || keys.secret_key.empty() || !time) {
    return absl::UnavailableError("the response lacks the keys or a valid expiration time");
  }
  keys.expires_at = *time;
  return keys;
}

absl::StatusOr<std::string> ReadToken(const CredentialSource& source) {
  if (source.token_file.empty()) return source.token;
  const absl::StatusOr<std::string> text = storage::ReadTextFile(source.token_file, "token file", kMaxTokenBytes);
  if (!text.ok()) return absl::FailedPreconditionError(text.status().message());
  std::string token = FirstSetting({*text});
  if (token.empty()) return absl::FailedPreconditionError(source.token_file + " is empty");
  return token;
}

absl::Status ServiceRefusal(const HttpResponse& response) {
  const XmlElement root = XmlElement::Parse(response.body);
  const XmlElement& error = root.Child("Error");
  const std::string code = error.Field("Code");
  const std::string text = code.empty() ? fmt::format("HTTP status {}", response.status)
                                        : fmt::format("{} ({})", code, error.Field("Message"));
  if (StoreErrorOf(response, code) == StoreError::kTemporary) return absl::UnavailableError(text);
  return absl::AbortedError(text + "; check the token, and that the role trusts it");
}

}  // namespace

absl::StatusOr<CredentialSource> CredentialSource::Choose(const Variables& variable, AwsProfile profile,
                                                          const std::string& region) {
  Credentials keys{FirstSetting({variable("AWS_ACCESS_KEY_ID")}), FirstSetting({variable("AWS_SECRET_ACCESS_KEY")}),
                   FirstSetting({variable("AWS_SESSION_TOKEN")})};
  if (keys.access_key.empty() && keys.secret_key.empty()) {
    keys = {profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["aws_session_token"]};
  }
  if (!keys.access_key.empty() && !keys.secret_key.empty()) return CredentialSource{.fixed = std::move(keys)};
  if (!keys.access_key.empty() || !keys.secret_key.empty()) {
    return absl::FailedPreconditionError(
        fmt::format("no S3 credentials: the variables or the profile have one key, but lack {}",
                    keys.access_key.empty() ? "AWS_ACCESS_KEY_ID" : "AWS_SECRET_ACCESS_KEY"));
  }
  const std::string token_file =
      FirstSetting({variable("AWS_WEB_IDENTITY_TOKEN_FILE"), profile["web_identity_token_file"]});
  if (!token_file.empty()) return WebIdentitySource(variable, profile, region, token_file);
  // The container's role is another identity than the one that the profile asks for.
  if (!profile["role_arn"].empty()) {
    return absl::FailedPreconditionError(
        "no S3 credentials: the profile's role_arn needs web_identity_token_file; otherwise export the role's keys");
  }
  const std::string relative = FirstSetting({variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")});
  const std::string full = FirstSetting({variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")});
  if (!relative.empty() || !full.empty()) return ContainerSource(variable, relative, full);
  return absl::FailedPreconditionError(
      "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, put both keys below [default] in "
      "~/.aws/credentials, or give the pod or container a role");
}

absl::StatusOr<Credentials> ParseWebIdentityResponse(std::string_view xml) {
  const XmlElement root = XmlElement::Parse(xml);
  const XmlElement& keys = root.Child("AssumeRoleWithWebIdentityResult").Child("Credentials");
  const auto field = [&](std::string_view name) { return FirstSetting({keys.Field(name)}); };
  return Temporary({field("AccessKeyId"), field("SecretAccessKey"), field("SessionToken")}, field("Expiration"));
}

absl::StatusOr<Credentials> ParseContainerResponse(std::string_view json) {
  google::protobuf::Struct object;
  if (!google::protobuf::util::JsonStringToMessage(std::string(json), &object).ok()) object.Clear();
  const auto field = [&](const std::string& name) { return (*object.mutable_fields())[name].string_value(); };
  return Temporary({field("AccessKeyId"), field("SecretAccessKey"), field("Token")}, field("Expiration"));
}

absl::StatusOr<Credentials> CredentialCache::Fetch() const {
  const bool web_identity = source_.kind == CredentialSource::Kind::kWebIdentity;
  ASSIGN_OR_RETURN(const std::string token, ReadToken(source_));
  HttpRequest request{.url = source_.url};
  std::string form;
  if (web_identity) {
    form = fmt::format(
        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}&WebIdentityToken={}",
        PercentEncoded(source_.role_arn), PercentEncoded(source_.session_name), PercentEncoded(token));
    request.method = "POST";
    request.headers = {"Content-Type: application/x-www-form-urlencoded"};
    request.body = form;
  } else if (!token.empty()) {
    request.headers = {"Authorization: " + token};
  }
  // A container's agent is local, and its token must not go to a proxy.
  HttpClient http({.ca_file = ca_file_,
                   .use_proxy = web_identity,
                   .timeout = std::chrono::seconds(10),
                   .max_response_bytes = kMaxTokenBytes});
  ASSIGN_OR_RETURN(const HttpResponse response, http.Send(request));
  if (!response.ok()) {
    const absl::Status refusal = ServiceRefusal(response);
    const std::string cause = storage::StrayCharacterWarning("The token", token);
    return cause.empty() ? refusal : absl::Status(refusal.code(), Message(refusal) + ". " + cause);
  }
  return web_identity ? ParseWebIdentityResponse(response.body) : ParseContainerResponse(response.body);
}

absl::StatusOr<Credentials> CredentialCache::Get() {
  if (source_.kind == CredentialSource::Kind::kFixed) return source_.fixed;
  const storage::MutexLock lock(&mutex_);
  if (storage::WallClock() < renew_at_) return current_;
  absl::StatusOr<Credentials> renewed = Fetch();
  const storage::UnixMillis now = storage::WallClock();
  if (renewed.ok()) {
    current_ = *std::move(renewed);
    // Keys that seem expired already come from a wrong clock, so the store decides.
    const int64_t left = current_.expires_at - now;
    renew_at_ = left > 0 ? current_.expires_at - std::min(kRenewalMarginMs, left / 2) : now + kRenewalRetryMs;
    return current_;
  }
  const std::string text = fmt::format("cannot get credentials from {}: {}",
                                       HttpUrl::Parse(source_.url).value_or(HttpUrl()).host, Message(renewed.status()));
  if (current_.access_key.empty() || now >= current_.expires_at || absl::IsCancelled(renewed.status())) {
    return absl::Status(renewed.status().code(), text);
  }
  output_->Warn("warning: " + text + "; using the current ones until they expire");
  renew_at_ = std::min(now + kRenewalRetryMs, current_.expires_at);
  return current_;
}

bool CredentialCache::Reject(const Credentials& expired) {
  const storage::MutexLock lock(&mutex_);
  if (expired.access_key == current_.access_key && expired.session_token == current_.session_token) {
    current_ = {};
    renew_at_ = 0;
  }
  return source_.kind != CredentialSource::Kind::kFixed;
}

}  // namespace skein::admin
