#include "ops/admin/store/s3_settings.h"

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/http/client.h"

namespace skein::admin {
namespace {

absl::Status SetAddress(std::string endpoint, const std::string& style, S3Settings& settings) {
  const bool amazon = endpoint.empty();
  if (amazon) endpoint = AmazonEndpoint("s3", settings.region);
  const std::optional<HttpUrl> url = HttpUrl::Parse(endpoint);
  if (!url || PercentEncoded(endpoint, ":/[]") != endpoint) {
    return absl::InvalidArgumentError("AWS_ENDPOINT_URL must have the form https://HOST[:PORT] or http://HOST[:PORT]");
  }
  settings.scheme = url->scheme;
  settings.host = url->host;
  settings.path = url->path;
  while (settings.path.ends_with('/')) settings.path.pop_back();
  // A wildcard certificate does not cover a name with dots.
  const bool is_label = std::ranges::all_of(
      settings.bucket, [](char c) { return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '-'; });
  if (style == "virtual" || (amazon && is_label && style != "path")) {
    settings.host.insert(0, settings.bucket + ".");
  } else {
    settings.path += "/" + settings.bucket;
  }
  return absl::OkStatus();
}

absl::Status SetEncryption(const Variables& variable, S3Settings& settings) {
  settings.kms_key_id = FirstSetting({variable("SKEIN_S3_SSE_KMS_KEY_ID")});
  settings.encryption = FirstSetting({variable("SKEIN_S3_SSE"), settings.kms_key_id.empty() ? "" : "aws:kms"});
  if (settings.encryption == "aws:kms" || settings.encryption == "aws:kms:dsse") return absl::OkStatus();
  if (!settings.encryption.empty() && settings.encryption != "AES256") {
    return absl::InvalidArgumentError("SKEIN_S3_SSE must be AES256, aws:kms or aws:kms:dsse");
  }
  if (settings.kms_key_id.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("SKEIN_S3_SSE_KMS_KEY_ID needs SKEIN_S3_SSE=aws:kms");
}

}  // namespace

absl::StatusOr<S3Settings> S3Settings::Read(const std::string& bucket, const Variables& variable) {
  ASSIGN_OR_RETURN(AwsProfile profile, ReadAwsProfile(variable));
  S3Settings settings;
  settings.bucket = bucket;
  settings.region =
      FirstSetting({variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), profile["region"], "us-east-1"});
  for (const std::string& name : {bucket, settings.region}) {
    if (name.empty() || !absl::ascii_isalnum(name[0]) || PercentEncoded(name) != name) {
      return absl::InvalidArgumentError(Quote(name) + " is not a valid name of a bucket or region");
    }
  }
  settings.ca_file = FirstSetting({variable("AWS_CA_BUNDLE"), profile["ca_bundle"], variable("SSL_CERT_FILE")});
  ASSIGN_OR_RETURN(settings.credentials, CredentialSource::Choose(variable, profile, settings.region));
  RETURN_IF_ERROR(SetEncryption(variable, settings));
  RETURN_IF_ERROR(SetAddress(FirstSetting({variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL"),
                                           profile["s3.endpoint_url"], profile["endpoint_url"]}),
                             profile["s3.addressing_style"], settings));
  return settings;
}

}  // namespace skein::admin
