#include "ops/admin/store/s3_settings.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <string_view>

#include "absl/strings/ascii.h"
#include "fmt/format.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/reply.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/http/client.h"
#include "storage/base/file.h"

namespace skein::admin {
namespace {

using Profile = std::map<std::string, std::string>;

std::string Trimmed(std::string_view text) {
  return std::string(absl::StripAsciiWhitespace({text.data(), text.size()}));
}

std::string FirstOf(std::initializer_list<std::string> values) {
  for (const std::string& value : values) {
    if (std::string trimmed = Trimmed(value); !trimmed.empty()) return trimmed;
  }
  return "";
}

// Adds the settings of one section of an INI file, which need not exist. Those that are indented below "s3 =" are named
// "s3.NAME".
absl::Status ReadSection(const std::string& path, const std::string& section, Profile& profile) {
  const absl::StatusOr<std::string> text = storage::RealFileSystem()->ReadFile(path, uint64_t{1} << 20);
  if (absl::IsNotFound(text.status())) return absl::OkStatus();
  if (!text.ok()) return absl::FailedPreconditionError(text.status().message());
  bool inside = false;
  std::string group;
  for (const std::string_view raw : Split(*text, "\r\n")) {
    const std::string line = Trimmed(raw);
    if (line.starts_with('[')) inside = Trimmed(line.substr(1, line.find(']') - 1)) == section;
    const size_t equals = line.find('=');
    if (!inside || equals == std::string::npos || line[0] == '#' || line[0] == ';') continue;
    const std::string name = absl::AsciiStrToLower(Trimmed(line.substr(0, equals)));
    const std::string value = Trimmed(line.substr(equals + 1));
    if (!absl::ascii_isblank(raw[0])) group = value.empty() ? name + "." : "";
    profile[group + name] = value;
  }
  return absl::OkStatus();
}

absl::StatusOr<Profile> ReadProfile(const std::function<std::string(const char*)>& variable) {
  const std::string name = FirstOf({variable("AWS_PROFILE"), "default"});
  const std::string folder = variable("HOME") + "/.aws/";
  const std::string config = FirstOf({variable("AWS_CONFIG_FILE"), folder + "config"});
  const std::string credentials = FirstOf({variable("AWS_SHARED_CREDENTIALS_FILE"), folder + "credentials"});
  Profile profile;
  if (name == "default") RETURN_IF_ERROR(ReadSection(config, name, profile));
  RETURN_IF_ERROR(ReadSection(config, "profile " + name, profile));
  RETURN_IF_ERROR(ReadSection(credentials, name, profile));
  if (profile.empty() && name != "default") {
    return absl::FailedPreconditionError(
        fmt::format("AWS_PROFILE is {}, but neither {} nor {} has that profile", Quote(name), config, credentials));
  }
  if (profile.contains("services")) RETURN_IF_ERROR(ReadSection(config, "services " + profile["services"], profile));
  return profile;
}

absl::Status SetAddress(std::string endpoint, const std::string& style, S3Settings& settings) {
  const bool amazon = endpoint.empty();
  if (amazon) {
    endpoint =
        fmt::format("https://s3.{}.amazonaws.com{}", settings.region, settings.region.starts_with("cn-") ? ".cn" : "");
  }
  while (endpoint.ends_with('/')) endpoint.pop_back();
  settings.scheme = endpoint.starts_with("http://") ? "http://" : "https://";
  if (!endpoint.starts_with(settings.scheme) || PercentEncoded(endpoint, ":/[]") != endpoint ||
      endpoint[settings.scheme.size()] == '/') {
    return absl::InvalidArgumentError("AWS_ENDPOINT_URL must have the form https://HOST[:PORT] or http://HOST[:PORT]");
  }
  endpoint.erase(0, settings.scheme.size());
  settings.host = endpoint.substr(0, endpoint.find('/'));
  settings.path = endpoint.substr(settings.host.size());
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

}  // namespace

absl::StatusOr<S3Settings> S3Settings::Read(const std::string& bucket,
                                            const std::function<std::string(const char*)>& variable) {
  ASSIGN_OR_RETURN(Profile profile, ReadProfile(variable));
  S3Settings settings;
  settings.bucket = bucket;
  settings.region = FirstOf({variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), profile["region"], "us-east-1"});
  for (const std::string& name : {bucket, settings.region}) {
    if (name.empty() || !absl::ascii_isalnum(name[0]) || PercentEncoded(name) != name) {
      return absl::InvalidArgumentError(Quote(name) + " is not a valid name of a bucket or region");
    }
  }
  settings.ca_file = FirstOf({variable("AWS_CA_BUNDLE"), profile["ca_bundle"], variable("SSL_CERT_FILE")});
  const bool from_variables = !FirstOf({variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")}).empty();
  const auto credential = [&](const char* name) {
    return from_variables ? Trimmed(variable(name)) : profile[absl::AsciiStrToLower(name)];
  };
  settings.access_key = credential("AWS_ACCESS_KEY_ID");
  settings.secret_key = credential("AWS_SECRET_ACCESS_KEY");
  settings.session_token = credential("AWS_SESSION_TOKEN");
  if (settings.access_key.empty() || settings.secret_key.empty()) {
    return absl::FailedPreconditionError(
        "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put both keys in ~/.aws/credentials");
  }
  RETURN_IF_ERROR(SetAddress(FirstOf({variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL"),
                                      profile["s3.endpoint_url"], profile["endpoint_url"]}),
                             profile["s3.addressing_style"], settings));
  return settings;
}

}  // namespace skein::admin
